/**
 * Gives the timers of one entity their times in a new topic, in their old order. Pure.
 *
 * An unnamed timer is due at its append plus its delay. So it cannot be due in the past, and its exact time is unknown
 * until it is written. A named timer has an absolute time, which changes only if it would overtake an overdue timer.
 */
import { longestAfterMs } from '../../format/fleet/message.js'
import { decodeTimers, encodeTimers, type StoredTimer } from '../../format/fleet/timers.js'
import { decoded } from '../../topics/table/rows.js'

/** How long a record waits for its append, unless Kafka is in trouble. */
const appendMs = 2_000

export class TimerOrder {
  readonly #stored: string | Uint8Array | undefined
  readonly #brokerNow: () => number
  #named: StoredTimer[] | undefined
  /** How many named timers have their new time. */
  #placed = 0
  #hasMoved = false
  /** All delays count from one time, so that a faster write cannot overtake a slower one. */
  #now: number | undefined
  #unnamedNotBefore = 0
  #namedNotBefore = 0

  /** `named` is the value of the entity's record of named timers. */
  constructor(named: string | Uint8Array | undefined, brokerNow: () => number) {
    this.#stored = named
    this.#brokerNow = brokerNow
  }

  /** The delay of the next unnamed timer. With 0 it would be no timer, so an overdue one gets at least 1. */
  delayOf(dueAt: number): number {
    this.#placeNamed(dueAt)
    this.#now ??= this.#brokerNow()
    const at = Math.max(dueAt, this.#unnamedNotBefore, this.#now + 1)
    if (at > dueAt) this.#namedNotBefore = at + appendMs
    return Math.min(longestAfterMs, at - this.#now)
  }

  /** In place of `delayOf`, for a timer that an earlier run has imported. */
  skip(dueAt: number, importedDueAt: number): void {
    this.#placeNamed(dueAt)
    this.#unnamedNotBefore = importedDueAt
    if (dueAt <= this.#brokerNow()) this.#namedNotBefore = importedDueAt + 1
  }

  /** The value of the record of named timers. Call it after the last unnamed timer. */
  namedTimers(): string | Uint8Array | undefined {
    if (this.#namedNotBefore > 0) this.#placeNamed(Number.POSITIVE_INFINITY)
    return this.#hasMoved ? encodeTimers(this.#named ?? []) : this.#stored
  }

  #placeNamed(until: number): void {
    const stored = this.#stored
    if (stored === undefined) return
    this.#named ??= [...(decoded(Buffer.from(stored), decodeTimers).value ?? [])]
    for (let next = this.#named[this.#placed]; next && next.dueAt <= until; next = this.#named[++this.#placed]) {
      if (next.dueAt >= this.#namedNotBefore) continue
      this.#named[this.#placed] = { ...next, dueAt: this.#namedNotBefore }
      this.#unnamedNotBefore = this.#namedNotBefore + 1
      this.#hasMoved = true
    }
  }
}
