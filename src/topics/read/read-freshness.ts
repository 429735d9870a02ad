/**
 * Tracks how old a tailer's view of a partition is.
 *
 * The time of the last response does not tell that. A tailer that gets responses can still fall so far behind that the
 * log cleaner removes tombstones ahead of it.
 */
import { type Instant, instantOf, longestSince, type Runtime } from '../../base/runtime.js'
import { unseenAfterMs } from '../../kafka/requests/log-landmark.js'

export class ReadFreshness {
  readonly #runtime: Runtime
  /** The tailer has read all records that the log had at this instant. */
  #readAsOf: Instant
  /** A high watermark that the read has not reached yet. Once it has, `at` becomes `#readAsOf`. */
  #milestone: { readonly highWatermark: bigint; readonly at: Instant } | undefined
  #lastResponseAt: Instant
  /** The tailer has not watched the log without a break since its last batch, so the log may have been replaced. */
  #isAfterBreak = false

  constructor(runtime: Runtime) {
    this.#runtime = runtime
    this.#readAsOf = instantOf(runtime)
    this.#lastResponseAt = instantOf(runtime)
  }

  get lastResponseAt(): Instant {
    return this.#lastResponseAt
  }

  /** The greatest age that an unread record can have. */
  get lagMs(): number {
    return longestSince(this.#runtime, this.#readAsOf)
  }

  /** Call it for each response without an error. */
  trackResponse(): void {
    this.#lastResponseAt = instantOf(this.#runtime)
  }

  /** Call it when the read has reached the end of the log as of the last response. */
  trackEnd(): void {
    this.#readAsOf = this.#lastResponseAt
    this.#milestone = undefined
  }

  /** Call it when the read is still below the high watermark of the last response. */
  trackLag(position: bigint, highWatermark: bigint): void {
    const milestone = this.#milestone
    if (milestone !== undefined && position < milestone.highWatermark) return
    this.#readAsOf = milestone?.at ?? this.#readAsOf
    this.#milestone = { highWatermark, at: this.#lastResponseAt }
  }

  /** Call it when the partition was in no Fetch for a while. */
  trackBreak(): void {
    this.#isAfterBreak = true
  }

  /**
   * Whether a response brings the first batches after a break. A long gap between two responses is a break too. Call it
   * once for each response, before `trackResponse`.
   */
  endsBreak(hasBatches: boolean): boolean {
    this.#isAfterBreak ||= longestSince(this.#runtime, this.#lastResponseAt) > unseenAfterMs
    if (!hasBatches || !this.#isAfterBreak) return false
    this.#isAfterBreak = false
    return true
  }
}
