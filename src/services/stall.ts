/**
 * Measures for how long Kafka has not served the entities of one client, and decides when their callers are refused.
 *
 * Calls that wait for Kafka keep their inputs. Without a stall they soon end, so nothing is refused here.
 */
import { overloadError } from '../base/errors.js'
import { heapLimitBytes, usedHeapShare } from '../base/heap.js'
import { nextTurnOf, type Runtime } from '../base/runtime.js'

export type KafkaWait = 'commit' | 'load'

/** About the memory of a waiting call or update, without its input. */
export const bytesPerCall = 4_096

/** A slow cluster also needs seconds for a commit. */
const stallMs = 5_000
/** Callers can fill the heap sooner than that. */
const urgentStallMs = 1_000
const fullHeapShare = 0.6
/** Fewer waiting updates are not what fills the heap. */
const manyUpdates = 100
const problemMs = 10_000

export class Stall {
  /** The updates of the `Fleet` API that have not settled, and the calls of `open` that wait. */
  updates = 0
  /** The bytes that waiting calls may take in a stall. */
  readonly maxBytes: number
  readonly #runtime: Runtime
  readonly #heapBytes = heapLimitBytes()
  readonly #waits = { commit: 0, load: 0 }
  /** Since when one wait, and since when two, have seen no progress. In monotonic ms. */
  #since = 0
  #sharedSince = 0
  #progressAt = Number.NEGATIVE_INFINITY
  #refusedAt = Number.NEGATIVE_INFINITY

  constructor(runtime: Runtime, maxBacklogBytes: number) {
    this.#runtime = runtime
    this.maxBytes = Math.min(maxBacklogBytes / 4, this.#heapBytes / 8)
  }

  /** Set from a refusal until Kafka serves the entities again. */
  get refusalProblem(): string | undefined {
    const isOver = this.#progressAt >= this.#refusedAt || this.#runtime.monotonicNow() - this.#refusedAt > problemMs
    if (isOver) return undefined
    return 'Kafka stalls, and the waiting calls have filled their memory, so further calls are refused as overloaded; check the brokers'
  }

  /** Also set if nothing is refused, because callers that give up fail without any error of the library. */
  get waitProblem(): string | undefined {
    const ms = Math.round(this.msFor(false))
    if (ms < problemMs) return undefined
    return `Kafka stalls: the entities have waited ${ms} ms for a commit or a load; check the brokers`
  }

  begin(wait: KafkaWait): void {
    this.#waits[wait] += 1
    if (this.#count === 1) this.#since = this.#runtime.monotonicNow()
    else if (this.#count === 2) this.#sharedSince = this.#runtime.monotonicNow()
  }

  end(wait: KafkaWait, hasSucceeded: boolean): void {
    this.#waits[wait] -= 1
    // While a follower is frozen, loads succeed and commits do not.
    if (!hasSucceeded || (wait === 'load' && this.#waits.commit > 0)) return
    this.#since = this.#sharedSince = this.#progressAt = this.#runtime.monotonicNow()
  }

  /**
   * A single wait may be stuck for a reason of its own, such as a missing topic. So it counts only against an entity
   * that `isCrowded` itself.
   */
  msFor(isCrowded: boolean): number {
    if (this.#count < (isCrowded ? 1 : 2)) return 0
    return this.#runtime.monotonicNow() - (isCrowded ? this.#since : this.#sharedSince)
  }

  /** For a call beyond `maxBytes`. `bytes` is the size of all waiting calls. */
  refusesCall(stalledMs: number, bytes: number): boolean {
    return stalledMs >= (bytes >= this.#heapBytes / 3 ? urgentStallMs : stallMs)
  }

  /** Whether waiting calls of this size leave the heap little room, with or without a stall. */
  isHeapFilledBy(bytes: number): boolean {
    return bytes >= this.#heapBytes / 8 && usedHeapShare() >= 0.5
  }

  /** `own` of the waiting updates are of this entity. Only the heap shows how much their functions keep alive. */
  refusesUpdate(own: number, member: { readonly leaselessMs: number }): boolean {
    if (this.updates < manyUpdates) return false
    const stalledMs = Math.max(member.leaselessMs, this.msFor(own >= manyUpdates))
    if (stalledMs >= stallMs && this.updates * bytesPerCall >= this.maxBytes) return true
    return stalledMs >= urgentStallMs && usedHeapShare() >= fullHeapShare
  }

  /** Records a refusal for `refusalProblem`, and returns the message of its error. */
  refusalOf(subject: string): string {
    this.#refusedAt = this.#runtime.monotonicNow()
    return `${subject} was refused, because Kafka stalls and too many calls wait for it; retry later`
  }

  /** Rejects in the next turn, so that a caller that repeats at once does not block the event loop. */
  async refuse(subject: string): Promise<never> {
    const message = this.refusalOf(subject)
    await nextTurnOf(this.#runtime)
    throw overloadError(message)
  }

  get #count(): number {
    return this.#waits.commit + this.#waits.load
  }
}
