/**
 * Wakes everybody who waits for a change, like a condition variable. It does not remember a notification that nobody
 * waited for. So a caller checks its condition and calls `wait` in the same tick.
 */
import { type Deferred, deferred } from './deferred.js'

export class Notifier {
  /** Exists only while somebody waits, so that `notify` allocates nothing on hot paths. */
  #next: Deferred<void> | undefined

  /** Resolves at the next `notify`. */
  wait(): Promise<void> {
    this.#next ??= deferred()
    return this.#next.promise
  }

  notify(): void {
    this.#next?.resolve()
    this.#next = undefined
  }
}
