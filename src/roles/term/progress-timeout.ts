/** The option `progressTimeoutMs`: gives up a leader's function that makes no progress. */
import type { ClosableRuntime } from '../../base/closable-runtime.js'
import { isAbortOf, whenAborted } from '../../base/linked-signal.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import { type Leadership, termOf } from './leadership.js'
import { ProgressClock } from './progress-clock.js'

type Work<A extends unknown[], T> = (leadership: Leadership, ...more: A) => Promise<T>

/**
 * Returns a function that settles as `work` does, or rejects with a `TimeoutError` once `work` has made no progress for
 * `timeoutMs`. The term then has that error as its `hang`, and the caller must resign.
 */
export function withProgressTimeout<A extends unknown[], T>(
  { runtime, diagnostics }: { readonly runtime: ClosableRuntime; readonly diagnostics: Diagnostics },
  timeoutMs: number | undefined,
  work: Work<A, T>,
): Work<A, T> {
  if (typeof timeoutMs !== 'number') return work
  return (leadership, ...more) =>
    new Promise((resolve, reject) => {
      const term = termOf(leadership)
      const { role, signal } = term
      term.progressClock ??= new ProgressClock(runtime, timeoutMs)
      const clock = term.progressClock
      const stop = (): void => {
        clock.stop()
        unlink?.()
      }
      // The clock's timer must not keep the process alive once the client has closed.
      const unlink = runtime.closed && whenAborted(runtime.closed, stop)
      clock.start(() => {
        stop()
        const error = timeoutError(role, timeoutMs)
        reject(error)
        term.giveUpWork(error)
      })
      const fail = (error: unknown): void => {
        if (term.hang === undefined) reject(error)
        else if (error !== term.hang && !isAbortOf(error, signal)) {
          const message = `The leader's function for role '${role}' threw after its progressTimeoutMs had passed; the error is only logged`
          diagnostics.warn({ role, err: error }, message)
        }
      }
      void (async () => await work(leadership, ...more))().finally(stop).then(resolve, fail)
    })
}

function timeoutError(role: string, timeoutMs: number): Error {
  const message = `The leader of '${role}' made no progress for ${timeoutMs} ms (progressTimeoutMs). Find the call that hangs, call leadership.progress() more often, or raise the option`
  return new DOMException(message, 'TimeoutError')
}
