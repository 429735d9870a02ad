/**
 * Questions that any broker of the list can answer. When an answer takes long, the next broker is asked too: the first one may be silent,
 * as after a crash of its machine, and would cost a whole request timeout.
 */
import type { Runtime, Timer } from '../../base/runtime.js'
import type { ApiName, ApiRequest, ApiResponse } from './api-table.js'
import type { ClusterConnection, RequestOptions } from './connection.js'

/** Doubles with each broker, so that a slow cluster is not asked again and again. */
const firstPatienceMs = 500
/** How long a slow answer counts. A broker that crashes later must cost only the first patience. */
const slowForMs = 10_000

/** The fastest answer to the last question of each connection, if even that one was slow. */
const slowAnswers = new WeakMap<ClusterConnection, { readonly tookMs: number; readonly at: number }>()

/** While all brokers are slow, a repetition only costs a new connection and delays the questions behind it. */
function patienceOf(connection: ClusterConnection, now: number): number {
  const slow = slowAnswers.get(connection)
  return slow !== undefined && now - slow.at < slowForMs ? 2 * slow.tookMs : firstPatienceMs
}

function noteAnswer(connection: ClusterConnection, askedAt: number, at: number): void {
  if (at - askedAt > firstPatienceMs) slowAnswers.set(connection, { tookMs: at - askedAt, at })
  else slowAnswers.delete(connection)
}

/** The first answer. Only for requests that change nothing. Rejects with a `RequestFailure` when no request is in flight any more. */
export function askAnyBroker<A extends ApiName>(
  connection: ClusterConnection,
  runtime: Runtime,
  request: ApiRequest<A> & { readonly api: A },
  options: RequestOptions,
): Promise<ApiResponse<A>> {
  return new Promise((resolve, reject) => {
    let inFlight = 0
    let isAnswered = false
    let patienceMs = patienceOf(connection, runtime.monotonicNow())
    let timer: Timer | undefined
    const ask = (): void => {
      const askedAt = runtime.monotonicNow()
      inFlight += 1
      connection.request<A>('seed', 'work', request, options).then(
        (response) => {
          if (!isAnswered) noteAnswer(connection, askedAt, runtime.monotonicNow())
          isAnswered = true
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
