/**
 * Questions that any broker of the list can answer. When an answer takes long, the next broker is asked too: the first one may be silent,
 * as after a crash of its machine, and would cost a whole request timeout.
 */
import type { Runtime, Timer } from '../../base/runtime.js'
import type { ApiName, ApiRequest, ApiResponse } from './api-table.js'
import type { ClusterConnection, RequestOptions } from './connection.js'

/** Doubles with each broker, so that a slow cluster is not asked again and again. */
const firstPatienceMs = 500

/** The first answer. Only for requests that change nothing. Rejects with a `RequestFailure` when no request is in flight any more. */
export function askAnyBroker<A extends ApiName>(
  connection: ClusterConnection,
  runtime: Runtime,
  request: ApiRequest<A> & { readonly api: A },
  options: RequestOptions,
): Promise<ApiResponse<A>> {
  return new Promise((resolve, reject) => {
    let inFlight = 0
    let patienceMs = firstPatienceMs
    let timer: Timer | undefined
    const ask = (): void => {
      inFlight += 1
      connection.request<A>('seed', 'work', request, options).then(
        (response) => {
          timer?.cancel()
          resolve(response)
        },
        (error: unknown) => {
          inFlight -= 1
          if (inFlight > 0) return
          timer?.cancel()
          reject(error)
        },
      )
      timer = runtime.setTimer(patienceMs, () => {
        if (runtime.monotonicNow() >= options.expiresAt) return
        connection.leaveSeed()
        patienceMs *= 2
        ask()
      })
    }
    ask()
  })
}
