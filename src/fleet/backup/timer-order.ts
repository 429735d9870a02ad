/**
 * Gives the messages and timers of one entity their times in a new topic, in their old order. Pure.
 *
 * A message is due at its append plus its delay. So it cannot be due in the past, and its exact time is unknown until
 * it is written. A named timer has an absolute time. It moves to the new time of the last such message that was due
 * before it, and then runs right after that one.
 */
import { longestAfterMs } from '../../format/fleet/message.js'
import { decodeTimers, encodeTimers, type StoredTimer } from '../../format/fleet/timers.js'
import { decoded } from '../../topics/table/rows.js'

/** A message that is due later than it was. */
interface Late {
  readonly id: string
  readonly afterMs: number
  /** Its new time, or less if it has yet to be appended. */
  readonly at: number
}

/** A broker's clock counts whole ms, and a timer may fire early by a fraction of one. */
const tickMs = 2

export class TimerOrder {
  /** Empty if their record cannot be decoded. */
  readonly named: readonly StoredTimer[]
  readonly #stored: string | Uint8Array | undefined
  readonly #brokerNow: () => number
  /** For each named timer that has its place, the id of the late message before it. */
  readonly #follows: (string | undefined)[] = []
  #lastLate: Late | undefined
  /** All delays count from one time, so that a faster write cannot overtake a slower one. */
  #now: number | undefined
  #unnamedNotBefore = 0
  /** How long after the last append the timers since the last undelayed message are due. */
  #timersAfterMs: number | undefined

  /** `named` is the value of the entity's record of named timers. */
  constructor(named: string | Uint8Array | undefined, brokerNow: () => number) {
    this.named = (named !== undefined && decoded(Buffer.from(named), decodeTimers).value) || []
    this.#stored = named
    this.#brokerNow = brokerNow
  }

  /** The delay of the next unnamed timer. With 0 it would be no timer, so an overdue one gets at least 1. */
  delayOf(id: string, dueAt: number): number {
    this.#placeNamed(dueAt)
    this.#now ??= this.#brokerNow()
    const at = Math.max(dueAt, this.#unnamedNotBefore, this.#now + 1)
    const afterMs = Math.min(longestAfterMs, at - this.#now)
    if (at > dueAt) {
      this.#lastLate = { id, afterMs, at }
      this.#timersAfterMs = afterMs
    }
    return afterMs
  }

  /** In place of `delayOf`, for a timer that an earlier run has imported. */
  skip(id: string, dueAt: number, importedDueAt: number): void {
    this.#placeNamed(dueAt)
    this.#unnamedNotBefore = importedDueAt
    if (dueAt <= this.#brokerNow()) this.#lastLate = { id, afterMs: 0, at: importedDueAt }
  }

  /**
   * Places the next undelayed message. If it must not overtake a timer, this returns for how long its write has to wait
   * after the commit of all earlier ones.
   */
  pauseBefore(id: string, sentAt: number): number | undefined {
    this.#placeNamed(sentAt - 1)
    const afterMs = this.#timersAfterMs
    this.#timersAfterMs = undefined
    this.#lastLate = { id, afterMs: 0, at: 0 }
    return afterMs === undefined ? undefined : afterMs + tickMs
  }

  /** Call it after the last message. Returns the ids of the messages whose new times `namedTimers` needs. */
  end(): readonly string[] {
    this.#placeNamed(Number.POSITIVE_INFINITY)
    return [...new Set(this.#follows)].filter((id) => id !== undefined)
  }

  /** The value of the record of named timers. */
  namedTimers(newTimeOf: (id: string) => number): string | Uint8Array | undefined {
    let notBefore = 0
    const moved = this.named.map((timer, index) => {
      const id = this.#follows[index]
      notBefore = Math.max(notBefore, id === undefined ? 0 : newTimeOf(id))
      return timer.dueAt < notBefore ? { ...timer, dueAt: notBefore } : timer
    })
    return moved.some((timer, index) => timer !== this.named[index]) ? encodeTimers(moved) : this.#stored
  }

  #placeNamed(until: number): void {
    const late = this.#lastLate
    for (const { dueAt } of this.named.slice(this.#follows.length)) {
      if (dueAt > until) return
      this.#follows.push(late?.id)
      if (late === undefined) continue
      this.#unnamedNotBefore = Math.max(this.#unnamedNotBefore, late.at + 1)
      this.#timersAfterMs = late.afterMs
    }
  }
}
