/**
 * Detects that the machine was suspended, or its wall clock set: once a second it compares the wall clock with the
 * monotonic clock, which stands still while a machine is suspended.
 *
 * All leaderships of a client share one timer. Its delays also show a blocked event loop.
 */
import { Peaks } from '../base/peaks.js'
import type { Runtime, Timer } from '../base/runtime.js'

/** A difference between both clocks that is taken for a jump, in ms. */
const clockJumpMs = 1_000

const intervalMs = 1_000

/** How far the wall clock is ahead of the monotonic one, in ms. */
function clockOffset(runtime: Runtime): number {
  return runtime.wallNow() - runtime.monotonicNow()
}

export class ClockJumpDetector {
  readonly #runtime: Runtime
  readonly #listeners = new Set<() => void>()
  readonly #delays = new Peaks()
  #timer: Timer | undefined
  #offset = 0
  #dueAt = 0
  #lateMs = 0

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  /** The sum of the timer's delays so far, in ms. */
  get lateMs(): number {
    return this.#lateMs + this.#delayMs
  }

  /** For how long the event loop may have been blocked at once, after a monotonic time. */
  longestBlockMsAfter(at: number): number {
    const delayMs = Math.max(this.#delays.after(at), this.#delayMs)
    // A block can begin before the timer is due. A slight delay is no sign of that.
    return delayMs + Math.min(delayMs, intervalMs)
  }

  get #delayMs(): number {
    return this.#timer === undefined ? 0 : Math.max(0, this.#runtime.monotonicNow() - this.#dueAt)
  }

  listen(jumped: () => void): () => void {
    this.#listeners.add(jumped)
    if (this.#timer === undefined) {
      this.#offset = clockOffset(this.#runtime)
      this.#arm()
    }
    return () => {
      this.#listeners.delete(jumped)
      if (this.#listeners.size > 0) return
      this.#timer?.cancel()
      this.#timer = undefined
    }
  }

  #arm(): void {
    this.#lateMs = this.lateMs
    this.#delays.track(this.#runtime.monotonicNow(), this.#delayMs)
    this.#dueAt = this.#runtime.monotonicNow() + intervalMs
    this.#timer = this.#runtime.setTimer(intervalMs, () => {
      const offset = clockOffset(this.#runtime)
      const jumped = Math.abs(offset - this.#offset) > clockJumpMs
      this.#offset = offset
      this.#arm()
      if (jumped) for (const listener of [...this.#listeners]) listener()
    })
  }
}
