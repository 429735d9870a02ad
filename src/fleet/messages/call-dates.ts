/**
 * Estimates when the inner calls of messages were first made, for the warning that a call may have taken effect twice.
 * No record dates the calls of an earlier owner, because that would cost each message a commit.
 */
import type { Attempts } from '../../format/fleet/attempts.js'
import type { PendingMessage } from '../durable/store/due-messages.js'
import type { CallKind } from '../durable/turns/update.js'
import type { Membership } from '../member/membership.js'

/** As in `Delivery`. */
export interface FirstRun {
  readonly attempt: number
  readonly round: number
}

/** When an earlier owner may have made a message's calls, on the brokers' clock. Undefined if it has made none. */
interface EarlierRun extends Readonly<Record<CallKind, number | undefined>> {
  /** Set if that run may have ended without storing its outcomes. The dates then hold for all attempts of this term. */
  readonly mayBeUnstored: boolean
}

const maxDatedCalls = 100
/** A named timer that runs later than this after a takeover was probably set since, for a time in the past. */
const takeoverMs = 60_000

export class CallDates {
  readonly #clock: Pick<Membership, 'brokerNow'>
  readonly #isAfterDeath: boolean
  readonly #beganAt: number
  /** By message. An attempt may fail before it reaches a call, so an entry stays until its message ends. */
  readonly #earlierRuns = new Map<string, EarlierRun>()
  /** By message and by the id of an inner call, when that call may first have been made. */
  readonly #dates = new Map<string, Map<string, number>>()

  /** `isAfterDeath` says that the term before this one had no clean end. */
  constructor(clock: Pick<Membership, 'brokerNow'>, isAfterDeath: boolean) {
    this.#clock = clock
    this.#isAfterDeath = isAfterDeath
    this.#beganAt = clock.brokerNow()
  }

  /** The calls of an earlier owner get the message's due time, or that of the takeover if it was clean. */
  trackFirstRun({ id, ref, isNamed }: PendingMessage, { attempt, round }: FirstRun, before: Attempts): void {
    if (ref.dueAt >= this.#beganAt || this.#earlierRuns.has(id)) return
    const hasFailed = before.failures > 0
    const followsDeath = this.#isAfterDeath && this.#clock.brokerNow() < this.#beganAt + takeoverMs
    if (isNamed && !hasFailed && !followsDeath && before.journal === undefined) return
    const mayBeUnstored = hasFailed || this.#isAfterDeath
    const ranAt = mayBeUnstored ? ref.dueAt : this.#beganAt
    const { until = Number.POSITIVE_INFINITY } = before.postponed ?? {}
    // A later round has new derived ids. A dead owner can have used them only if the round's pause had ended.
    const resumedAt = this.#isAfterDeath && until < this.#beganAt ? until : undefined
    this.#earlierRuns.set(id, {
      derived: round === 0 ? ranAt : resumedAt,
      own: round === 0 || attempt > 1 ? ranAt : resumedAt,
      // A handover may have cut the call off long before this term began.
      open: ref.dueAt,
      mayBeUnstored,
    })
  }

  ageOf(messageId: string, callId: string, kind: CallKind, isFirstRun: boolean): number {
    const [now, earlier] = [this.#clock.brokerNow(), this.#earlierRuns.get(messageId)]
    const inherited = isFirstRun || kind === 'open' || earlier?.mayBeUnstored ? earlier : undefined
    const dates = this.#dates.get(messageId) ?? new Map<string, number>()
    const date = dates.get(callId) ?? inherited?.[kind] ?? now
    if (dates.size < maxDatedCalls) this.#dates.set(messageId, dates.set(callId, date))
    return now - date
  }

  forget(messageId: string): void {
    this.#earlierRuns.delete(messageId)
    this.#dates.delete(messageId)
  }
}
