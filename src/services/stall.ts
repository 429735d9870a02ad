/**
 * Measures for how long Kafka has not served the entities of one client, and decides when their callers are refused.
 *
 * Calls that wait for Kafka hold their inputs in memory. They are refused here only during a stall, because otherwise
 * they soon end and free it.
 */
import { AwakeClock } from '../base/awake-clock.js'
import { overloadError } from '../base/errors.js'
import { heapLimitBytes, usedHeapShare } from '../base/heap.js'
import { type Runtime, yieldToEventLoop } from '../base/runtime.js'

export type KafkaWait = 'commit' | 'load'

/** The approximate memory of a waiting call or update, without its input. */
export const bytesPerCall = 4_096

/** A wait counts as a stall only after this time, because a slow cluster also needs seconds for a commit. */
const stallMs = 5_000
/** The shortest wait that counts as a stall when the heap is filling up, which can happen before `stallMs`. */
const urgentStallMs = 1_000
/** It leaves room for the requests in flight, and for the young generation, which the heap's limit includes. */
const fullHeapShare = 0.5
/** No update is refused while fewer than this many wait, because so few cannot be what fills the heap. */
const manyUpdates = 100
const problemMs = 10_000

export class Stall {
  /** The updates of the `Fleet` API that have not settled, and the calls of `open` that wait. */
  updates = 0
  /** The bytes that waiting calls may take in a stall. */
  readonly maxBytes: number
  readonly #runtime: Runtime
  readonly #clock: AwakeClock
  readonly #heapBytes = heapLimitBytes()
  readonly #waits = { commit: 0, load: 0 }
  /**
   * Since when at least one wait (`#since`), or at least two (`#sharedSince`), have been pending without progress.
   * These and the following times are on `#clock`.
   */
  #since = 0
  #sharedSince = 0
  #progressAt = Number.NEGATIVE_INFINITY
  #refusedAt = Number.NEGATIVE_INFINITY
  /** When a body's wait last expired. On the runtime's monotonic clock, because that can happen without a stall. */
  #bodyExpiredAt = Number.NEGATIVE_INFINITY
  /** How long Kafka has recently needed for progress, and when that was measured. */
  #usualMs = 0
  #usualAt = Number.NEGATIVE_INFINITY
  /** When a call first found the fleet's log overdue. */
  #overdue = { monotonicAt: Number.NEGATIVE_INFINITY, at: 0 }

  constructor(runtime: Runtime, maxBacklogBytes: number) {
    this.#runtime = runtime
    this.#clock = new AwakeClock(runtime, () => this.#count > 0)
    this.maxBytes = Math.min(maxBacklogBytes / 4, this.#heapBytes / 8)
  }

  /**
   * The problem for health after a refused call. It ends when Kafka serves the entities again, or after `problemMs`.
   */
  get refusalProblem(): string | undefined {
    const isOver = this.#progressAt >= this.#refusedAt || this.#clock.now - this.#refusedAt > problemMs
    if (isOver) return undefined
    return 'Kafka stalls, and the waiting calls have filled their memory, so further calls are refused as overloaded; check the brokers'
  }

  /** The problem for health after `recordExpiredBody`. It ends after `problemMs`. */
  get bodyProblem(): string | undefined {
    if (this.#runtime.monotonicNow() - this.#bodyExpiredAt > problemMs) return undefined
    return 'request bodies fill the heap, so forward refuses some requests as overloaded; add members or memory'
  }

  /**
   * The problem for health during a long stall, even if no call was refused. Callers that time out on their own get no
   * error from the library, so nothing else would show the stall.
   */
  get waitProblem(): string | undefined {
    const ms = Math.round(this.msFor(false))
    if (ms < problemMs) return undefined
    return `Kafka stalls: the entities have waited ${ms} ms for a commit or a load; check the brokers`
  }

  begin(wait: KafkaWait): void {
    this.#waits[wait] += 1
    this.#clock.watch()
    if (this.#count === 1) this.#since = this.#clock.now
    else if (this.#count === 2) this.#sharedSince = this.#clock.now
  }

  end(wait: KafkaWait, hasSucceeded: boolean): void {
    this.#waits[wait] -= 1
    // A load is no progress while a commit waits: with a frozen follower replica, loads succeed and commits do not.
    if (!hasSucceeded || (wait === 'load' && this.#waits.commit > 0)) return
    const { now } = this.#clock
    const ms = now - this.#since
    // Keep the longest recent duration: waits that share a commit end together, and all but the first measure 0 ms.
    if (ms < stallMs && (ms > this.#usualMs || now - this.#usualAt > urgentStallMs)) {
      this.#usualMs = ms
      this.#usualAt = now
    }
    this.#since = this.#sharedSince = this.#progressAt = now
  }

  /**
   * For how long Kafka has stalled. It takes two waits to show a stall, because one may be stuck for its own reason,
   * such as a missing topic. One wait is enough if `isCrowded`: the caller's entity has a large backlog itself.
   */
  msFor(isCrowded: boolean): number {
    if (this.#count < (isCrowded ? 1 : 2)) return 0
    return this.#clock.now - (isCrowded ? this.#since : this.#sharedSince)
  }

  /**
   * For how long a response for the fleet's log has been overdue while the entities made no progress. The view's age
   * `staleMs` would overstate that, because it includes a long poll and any block of the event loop.
   */
  overdueMs(staleMs: number): number {
    if (staleMs === 0) return 0
    const monotonicAt = this.#runtime.monotonicNow()
    this.#clock.watch()
    if (monotonicAt - staleMs > this.#overdue.monotonicAt) this.#overdue = { monotonicAt, at: this.#clock.now }
    return this.#clock.now - Math.max(this.#overdue.at, this.#progressAt)
  }

  /** Whether to refuse a call once the waiting calls have reached `maxBytes`. `bytes` is their total size. */
  refusesCall(stalledMs: number, bytes: number): boolean {
    return stalledMs >= (bytes >= this.#heapBytes / 3 ? this.#urgentMs : stallMs)
  }

  /**
   * Whether waiting calls of this size leave the heap little room, with or without a stall. `comingBytes` is the part
   * that is not in the heap yet.
   */
  isHeapFilledBy(bytes: number, comingBytes = 0): boolean {
    return bytes >= this.#heapBytes / 8 && usedHeapShare() + comingBytes / this.#heapBytes >= fullHeapShare
  }

  /**
   * Whether to refuse an update of an entity that has `own` updates waiting. It also checks the heap, because nothing
   * else shows how much memory the closures of the updates hold.
   */
  refusesUpdate(own: number, member: { readonly leaselessMs: number }): boolean {
    if (this.updates < manyUpdates) return false
    const stalledMs = Math.max(member.leaselessMs, this.msFor(own >= manyUpdates))
    if (stalledMs >= stallMs && this.updates * bytesPerCall >= this.maxBytes) return true
    return stalledMs >= this.#urgentMs && usedHeapShare() >= fullHeapShare
  }

  /** As `refusesUpdate`, for a request whose body has not been read. It records the refusal for `refusalProblem`. */
  refusesBody(member: { readonly leaselessMs: number }): boolean {
    if (!this.refusesUpdate(0, member)) return false
    this.#refusedAt = this.#clock.now
    return true
  }

  /** Records that a request has waited too long for room for its body. */
  recordExpiredBody(): void {
    this.#bodyExpiredAt = this.#runtime.monotonicNow()
  }

  /** Records a refusal for `refusalProblem`, and returns the message of its error. */
  refusalOf(subject: string): string {
    this.#refusedAt = this.#clock.now
    return `${subject} was refused, because Kafka stalls and too many calls wait for it; retry later`
  }

  /**
   * Rejects in the next iteration of the event loop, so that a caller that repeats at once does not block the event
   * loop.
   */
  async refuse(subject: string): Promise<never> {
    const message = this.refusalOf(subject)
    await yieldToEventLoop(this.#runtime)
    throw overloadError(message)
  }

  /** The stall limit when the heap is filling up. It is twice the usual wait, so that a slow cluster is no stall. */
  get #urgentMs(): number {
    return Math.min(stallMs, Math.max(urgentStallMs, 2 * this.#usualMs))
  }

  get #count(): number {
    return this.#waits.commit + this.#waits.load
  }
}
