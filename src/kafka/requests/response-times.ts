/**
 * Tells a slow cluster from a silent one, by how long its responses take.
 *
 * The default timeouts grow with the result, and a long timeout delays the takeover from a silent broker. So the result
 * is quick to fall and hard to raise:
 * - Only a response counts, and never a timeout.
 * - It takes two slow responses, of which the second was requested after the first had arrived. One stall or one slow
 *   dial cannot cause both.
 * - Both must be responses that wait for no replica, on a connection without writes.
 * - The time in which this process was blocked does not count.
 * - One quick response of any broker ends it.
 */
import type { Runtime, Timer } from '../../base/runtime.js'

/** Ends the timing of a request. Only the first call counts. */
export type EndTiming = (hasResponse: boolean) => void

const slowMs = 500
const tickMs = 100
/** An idle client forgets, because the cluster may have recovered. */
const memoryMs = 60_000

export class ResponseTimes {
  readonly #runtime: Runtime
  readonly #onSlow: (responseMs: number) => void
  /** The last slow response that may raise the result. `ms` is that of the quickest response since. */
  #sample: { readonly at: number; ms: number } | undefined
  #responseMs = 0
  #lastSlowAt = Number.NEGATIVE_INFINITY
  #timings = 0
  #ticker: Timer | undefined
  /** Counts only the ticks that came on time. */
  #unblockedMs = 0

  /** `onSlow` is called whenever a response confirms that the cluster is slow. */
  constructor(runtime: Runtime, onSlow: (responseMs: number) => void) {
    this.#runtime = runtime
    this.#onSlow = onSlow
  }

  /** How long even the quickest response takes while the cluster is slow. Otherwise 0. */
  get responseMs(): number {
    return this.#responseMs > 0 && this.#remembers() ? this.#responseMs : 0
  }

  /** How long the last response took, if it was slow and the next may still be on its way. It needs no confirmation. */
  get lastSlowMs(): number | undefined {
    const ms = this.#sample?.ms
    // A dial with SASL and its first request take up to five responses, of which only some are timed.
    const isRecent = ms !== undefined && this.#runtime.monotonicNow() - this.#lastSlowAt < Math.max(15_000, 6 * ms)
    return isRecent ? ms : undefined
  }

  /** Times the first request of a dial. A quick response proves nothing, because SASL's bypass the broker's queue. */
  timeDial(): EndTiming {
    return this.#time(() => undefined)
  }

  /** Times a request to a bootstrap broker. Those ask only for what a broker has in memory. */
  timeLookup(): EndTiming {
    return this.#time((ms) => this.#lower(ms))
  }

  /** Times a request that may be held up for other reasons. It can only lower the result, so mostly it is not timed. */
  timeOther(): EndTiming | undefined {
    return this.#sample === undefined ? undefined : this.#timeToLower(this.#runtime.monotonicNow())
  }

  #timeToLower(startedAt: number): EndTiming {
    return (hasResponse) => {
      if (hasResponse) this.#lower(this.#runtime.monotonicNow() - startedAt)
    }
  }

  #time(onResponse: (ms: number) => void): EndTiming {
    const startedAt = this.#runtime.monotonicNow()
    const unblockedBefore = this.#unblockedMs
    let isOver = false
    if (this.#timings++ === 0) this.#tick()
    return (hasResponse) => {
      if (isOver) return
      isOver = true
      if (--this.#timings === 0) this.#ticker?.cancel()
      if (!hasResponse) return
      const ms = this.#runtime.monotonicNow() - startedAt
      onResponse(ms)
      // The last tick is still under way.
      const unblockedMs = Math.min(ms, this.#unblockedMs - unblockedBefore + tickMs)
      if (unblockedMs >= slowMs) this.#trackSlow(startedAt, unblockedMs)
    }
  }

  #tick(): void {
    const dueAt = this.#runtime.monotonicNow() + tickMs
    this.#ticker = this.#runtime.setTimer(tickMs, () => {
      const lateMs = this.#runtime.monotonicNow() - dueAt
      if (lateMs < tickMs / 2) this.#unblockedMs += tickMs + lateMs
      this.#tick()
    })
  }

  #trackSlow(startedAt: number, ms: number): void {
    this.#lower(ms)
    const before = this.#sample
    if (before !== undefined && startedAt < before.at) return
    this.#lastSlowAt = this.#runtime.monotonicNow()
    this.#sample = { at: this.#lastSlowAt, ms }
    if (before === undefined) return
    this.#responseMs = Math.min(before.ms, ms)
    this.#onSlow(this.#responseMs)
  }

  #lower(ms: number): void {
    if (this.#sample === undefined || ms < slowMs || !this.#remembers()) {
      this.#sample = undefined
      this.#responseMs = 0
      return
    }
    this.#sample.ms = Math.min(this.#sample.ms, ms)
    this.#responseMs = Math.min(this.#responseMs, ms)
    this.#lastSlowAt = this.#runtime.monotonicNow()
  }

  #remembers(): boolean {
    return this.#runtime.monotonicNow() - this.#lastSlowAt < memoryMs
  }
}
