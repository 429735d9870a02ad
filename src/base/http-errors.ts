/** Turns an error into the status and headers of an HTTP response, by whether the call took effect. */
import { type CoordinationErrorOf, type ErrorCode, isCoordinationError } from './errors.js'

/** The status and headers with which a service responds to an error. */
export interface HttpError {
  /**
   * The HTTP status to respond with.
   *
   * - 400: the request has an invalid entity name or `id`.
   * - 422: the request's `id` was used before by a different request.
   * - 500: a retry will not help, or the error is not the library's. Log the error.
   * - 502: it is unknown whether the call took effect. Retry with the same `id`.
   * - 503: the call had no effect. Retry it.
   */
  readonly status: 400 | 422 | 500 | 502 | 503
  /**
   * The headers to respond with: `retry-after` in seconds for status 503, and otherwise none. You may change the
   * object.
   */
  readonly headers: Record<string, string>
}

type Status = HttpError['status']

const statuses: { readonly [Code in ErrorCode]: Status | ((error: CoordinationErrorOf<Code>) => Status) } = {
  // These end a term or a process, and not the service: the retry reaches the successor.
  FENCED: 503,
  LEASE_EXPIRED: 503,
  TERM_ENDED: 503,
  RESIGNED: 503,
  SUPERSEDED: 503,
  DECOMMISSIONED: 503,
  NOT_OWNER: 503,
  CLOSED: ({ retriable }) => (retriable === false ? 500 : 503),
  TRANSACTION_ABORTED: ({ retriable }) => (retriable === false ? 500 : 503),
  REGISTRY: ({ retriable }) => (retriable ? 503 : 500),
  COMMIT_UNKNOWN: 502,
  TRANSPORT: ({ retriable, kafkaCode, cause }) => {
    // The lease store retries a commit in doubt, and reports its deadline as a retriable error.
    if (retriable) return isCoordinationError(cause, 'COMMIT_UNKNOWN') ? 502 : 503
    // With a code, a broker has refused for good. Without one, the request of `fleet.fetch` broke off.
    return kafkaCode === undefined ? 502 : 500
  },
  CONFIG: ({ option, badInput }) => {
    if (option === 'fingerprint') return 422
    return badInput === true ? 400 : 500
  },
  REFUSED: 500,
  SCHEMA: 500,
  FORMAT: 500,
  TOPIC: 500,
  UNAUTHORIZED: 500,
  WEDGED: 500,
  UNSUPPORTED: 500,
}

/** By the reason of a signal that has timed out: whether all calls that it has cancelled certainly had no effect. */
const cancellations = new WeakMap<object, boolean>()

/** If the signal has aborted, records that it has cancelled a call before that took effect. */
export function trackNoEffect(signal: AbortSignal | undefined): void {
  if (signal?.aborted && isTimeout(signal.reason) && !cancellations.has(signal.reason))
    cancellations.set(signal.reason, true)
}

/**
 * If the signal has aborted, records that it has cancelled a call that may take effect. Several calls may share a
 * signal.
 */
export function trackUnknownEffect(signal: AbortSignal | null | undefined): void {
  if (signal?.aborted && isTimeout(signal.reason)) cancellations.set(signal.reason, false)
}

/**
 * Whether it is the reason of `AbortSignal.timeout`. `instanceof` would miss one from outside a sandbox such as Jest's.
 */
function isTimeout(error: unknown): error is object {
  return Object(error)[Symbol.toStringTag] === 'DOMException' && Object(error).name === 'TimeoutError'
}

/**
 * Returns the HTTP status and headers for any thrown value. The status tells the caller whether the failed call took
 * effect.
 *
 * The `TimeoutError` of `AbortSignal.timeout` gives 503 if the cancelled call certainly had no effect, and
 * otherwise 502.
 *
 * Any other error that is not the library's gives 500, even if its `cause` is an error of the library. The reason is
 * that the code that wrapped the error may have had effects of its own. Pass such errors on to your framework, so that
 * the 400 and 413 of its body parser are kept.
 *
 * @example
 * ```ts
 * import express, { type ErrorRequestHandler } from 'express'
 * import { httpErrorOf, isCoordinationError } from 'mandate'
 *
 * const onError: ErrorRequestHandler = (error: unknown, _request, response, next) => {
 *   if (!isCoordinationError(error)) return next(error)
 *   const { status, headers } = httpErrorOf(error)
 *   if (status === 500) console.error(error)
 *   response.set(headers).sendStatus(status)
 * }
 * express().use(onError)
 * ```
 */
export function httpErrorOf(error: unknown): HttpError {
  if (isTimeout(error)) {
    return cancellations.get(error) === true
      ? { status: 503, headers: { 'retry-after': '1' } }
      : { status: 502, headers: {} }
  }
  // A newer copy of the package may have codes that this one lacks.
  if (!isCoordinationError(error) || !Object.hasOwn(statuses, error.code)) return { status: 500, headers: {} }
  const status = statusOf(error.code, error)
  if (status !== 503) return { status, headers: {} }
  // A retry would repeat the calls that the failed method has made.
  if ('innerCallsStand' in error) return { status: 500, headers: {} }
  const waitMs = error.code === 'NOT_OWNER' ? error.retryAfterMs : 0
  return { status, headers: { 'retry-after': String(waitMs > 1_000 ? Math.ceil(waitMs / 1_000) : 1) } }
}

function statusOf<Code extends ErrorCode>(code: Code, error: CoordinationErrorOf<Code>): Status {
  const status = statuses[code]
  return typeof status === 'number' ? status : status(error)
}
