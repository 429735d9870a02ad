/** The deadline that every wait has, and the waits that honour it. */
import type { ClosableRuntime } from '../../base/closable-runtime.js'
import { deferred } from '../../base/deferred.js'
import { linkedSignal, whenAborted } from '../../base/linked-signal.js'
import { type Runtime, sleep, type Timer } from '../../base/runtime.js'
import { OperatingFailure } from './failures.js'

/** When a wait ends: at a monotonic instant, or earlier by a signal. */
export interface Deadline {
  /** Nothing more is sent after this monotonic instant. It moves to a later one in a deadline that uses `growingMs`. */
  readonly expiresAt: number
  /**
   * Until when to wait for the response to a request that was sent before the deadline; default: the deadline. A
   * request that times out can reset its channel, with the requests of other roles on it, so a caller's short timeout
   * must not be the deadline of a request.
   */
  readonly responsesUntil?: number
  /**
   * The time for a request to which the broker responds only after its record was replicated; default: that of any
   * other request.
   */
  readonly replicationTimeoutMs?: number
  /** For how long a coordinator is asked again that does not know a topic; default `metadataLagMs`. */
  readonly unknownTopicMs?: number
  /** Called when a coordinator has not responded to a request within the request's time. */
  readonly onNoResponse?: () => void
  /** Goes into the options of each request. */
  readonly isRenewal?: boolean
  readonly signal?: AbortSignal
}

/** A copy of `deadline` that expires no later than `limit`. */
export function cappedAt(deadline: Deadline, limit: Deadline): Deadline {
  return { ...deadline, expiresAt: Math.min(deadline.expiresAt, limit.expiresAt) }
}

/** A function that returns `ms`, stretched as far as the request timeout has grown since. It never shrinks. */
export function growingMs(timeouts: { readonly requestTimeoutMs: number }, ms: number): () => number {
  const first = timeouts.requestTimeoutMs
  let longest = first
  return () => {
    longest = Math.max(longest, timeouts.requestTimeoutMs)
    return ms * (longest / first)
  }
}

/** The deadline for the response to a request that is sent now. */
export function requestDeadline(runtime: Runtime, requestTimeoutMs: number, deadline: Deadline): number {
  return Math.min(deadline.responsesUntil ?? deadline.expiresAt, runtime.monotonicNow() + requestTimeoutMs)
}

/**
 * Waits `delayMs`, or until the deadline if earlier; rejects with the signal's reason on abort. A delay of 0 waits
 * for nothing.
 *
 * The wait also ends when the client closes, so that it does not keep the process alive. The caller's next request then
 * fails with `CLOSED`.
 */
export async function pause(runtime: ClosableRuntime, delayMs: number, deadline: Deadline): Promise<void> {
  deadline.signal?.throwIfAborted()
  if (delayMs <= 0) return
  const ms = Math.min(delayMs, Math.max(0, deadline.expiresAt - runtime.monotonicNow()))
  // Some time must pass, or a loop that sends no request would never reach its deadline.
  if (runtime.closed?.aborted === true) return await sleep(runtime, Math.min(ms, 1), deadline.signal)
  const { signal, unlink } = linkedSignal([deadline.signal, runtime.closed])
  try {
    await sleep(runtime, ms, signal)
  } catch {
    deadline.signal?.throwIfAborted()
  } finally {
    unlink()
  }
}

/** Calls `expire` at the deadline, also if that has moved meanwhile. */
export function timerAt(runtime: Runtime, deadline: Deadline, expire: () => void): Pick<Timer, 'cancel'> {
  const set = (at: number): Timer =>
    runtime.setTimer(at - runtime.monotonicNow(), () => {
      if (deadline.expiresAt > at) timer = set(deadline.expiresAt)
      else expire()
    })
  let timer = set(deadline.expiresAt)
  return { cancel: () => timer.cancel() }
}

/** The deadline without its signal. Unlike a copy, it moves when the deadline does. */
export function withoutSignal(deadline: Deadline): Deadline {
  const { signal: _, ...rest } = deadline
  return Object.defineProperty(rest, 'expiresAt', { get: () => deadline.expiresAt })
}

/** A promise that its owner settles, unless its deadline passes first. */
export interface Waiting<T> {
  readonly ended: Promise<T>
  resolve(value: T): void
  reject(error: unknown): void
}

/** A wait that rejects with the signal's reason on abort, and with the error of `late` at the deadline. */
export function waitWithin<T>(runtime: Runtime, deadline: Deadline, late: () => unknown): Waiting<T> {
  const { expiresAt, signal } = deadline
  signal?.throwIfAborted()
  const { promise: settled, resolve, reject } = deferred<T>()
  const timer = expiresAt === Number.POSITIVE_INFINITY ? undefined : timerAt(runtime, deadline, () => reject(late()))
  const unlink = signal === undefined ? undefined : whenAborted(signal, () => reject(signal.reason))
  const ended = settled.finally(() => {
    timer?.cancel()
    unlink?.()
  })
  return { ended, resolve, reject }
}

/** The response, unless the deadline comes first. The request keeps its own deadline: others share its channel. */
export async function withinTime<T>(runtime: Runtime, response: Promise<T>, deadline: Deadline): Promise<T> {
  response.catch(() => undefined)
  const wait = waitWithin<T>(runtime, deadline, () => new OperatingFailure('the request timed out'))
  response.then(wait.resolve, wait.reject)
  return await wait.ended
}

export function isPast(runtime: Runtime, deadline: Deadline): boolean {
  return runtime.monotonicNow() >= deadline.expiresAt
}
