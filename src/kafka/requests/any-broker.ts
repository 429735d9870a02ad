/**
 * Sends requests that any broker of the list can serve. When a response takes long, the next broker is asked too: the
 * first one may be silent, as after a crash of its machine, and would cost a whole request timeout.
 */
import type { Runtime, Timer } from '../../base/runtime.js'
import type { ApiName, ApiRequest, ApiResponse } from './api-table.js'
import type { ClusterConnection, RequestOptions } from './connection.js'

/**
 * The wait before the next broker is asked too. Doubles with each broker, so that a slow cluster is not asked again and
 * again.
 */
const firstDelayMs = 500
/** How long a slow response counts. A broker that crashes later must cost only the first delay. */
const slowForMs = 10_000
/** A dial with SCRAM takes four responses and the question one. One more is the margin. */
const responsesWithDial = 6

/** For each connection, the time of the fastest response to its last request, if even that one was slow. */
const slowResponses = new WeakMap<ClusterConnection, { readonly tookMs: number; readonly at: number }>()

/** While all brokers are slow, a repetition only costs a new connection and delays the questions behind it. */
function delayOf(connection: ClusterConnection, now: number, expiresAt: number): number {
  const slow = slowResponses.get(connection)
  const tookMs = slow === undefined || now - slow.at >= slowForMs ? 0 : slow.tookMs
  const wantedMs = Math.max(2 * tookMs, responsesWithDial * (connection.responseMs?.() ?? 0))
  // The broker may have frozen since, so a healthy one must still have time to respond.
  return Math.max(firstDelayMs, Math.min(wantedMs, expiresAt - now - 2 * firstDelayMs))
}

/** A slow response of the only broker that was asked says nothing about the others. */
function trackResponse(connection: ClusterConnection, tookMs: number, at: number, asked: number): void {
  if (tookMs <= firstDelayMs) slowResponses.delete(connection)
  else if (asked > 1) slowResponses.set(connection, { tookMs, at })
}

/**
 * The first response. Only for requests that change nothing. Rejects with a `RequestFailure` when no request is in
 * flight any more.
 */
export function askAnyBroker<A extends ApiName>(
  connection: ClusterConnection,
  runtime: Runtime,
  request: ApiRequest<A> & { readonly api: A },
  options: RequestOptions,
): Promise<ApiResponse<A>> {
  return new Promise((resolve, reject) => {
    let asked = 0
    let inFlight = 0
    let hasResponse = false
    let delayMs = delayOf(connection, runtime.monotonicNow(), options.expiresAt)
    let timer: Timer | undefined
    const ask = (): void => {
      const askedAt = runtime.monotonicNow()
      asked += 1
      inFlight += 1
      connection.request<A>('seed', 'work', request, options).then(
        (response) => {
          const now = runtime.monotonicNow()
          if (!hasResponse) trackResponse(connection, now - askedAt, now, asked)
          hasResponse = true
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
      timer = runtime.setTimer(delayMs, () => {
        if (runtime.monotonicNow() >= options.expiresAt) return
        connection.leaveSeed()
        delayMs *= 2
        ask()
      })
    }
    ask()
  })
}
