/**
 * Whether a term goes on, and why it ended: it ends once, for one reason, and never goes on again (I8, no revival).
 *
 * It finds the reason where the broker gives none, and sends nothing under the token. `term.ts` handles the end.
 */

import type { CoordinationError, TermDetails } from '../../base/errors.js'
import type { Instant } from '../../base/runtime.js'
import { type LossSeen, lossSeen } from '../../election/loss.js'
import type { Services } from '../../services/services.js'
import type { TermFields } from '../../telemetry/diagnostics.js'
import { leaseExpiredError, termEndedError } from '../term-errors.js'
import { inquireFence } from './fence-inquiry.js'
import type { LeaseClock } from './lease-clock.js'
import type { WedgeDetector } from './wedge-detector.js'
import type { WonTerm } from './won-term.js'

/** Bounds the list of leases while the log cannot be read. */
const maxUnreadLeases = 32

export class TermState {
  readonly details: TermDetails
  readonly fields: TermFields
  readonly #services: Services
  readonly #won: WonTerm
  readonly #clock: LeaseClock
  readonly #wedge: WedgeDetector
  readonly #onEnd: (error: CoordinationError) => void
  #lastLeaseOffset: bigint
  /** The committed leases, from the newest that was read on. */
  #leases: readonly { readonly offset: bigint; readonly sentAt: Instant }[]
  #lastFailure: { readonly error: unknown; readonly at: number } | undefined
  #fencing: Promise<CoordinationError> | undefined
  #ended: CoordinationError | undefined

  /** `onEnd` is called once. */
  constructor(
    services: Services,
    won: WonTerm,
    clock: LeaseClock,
    wedge: WedgeDetector,
    onEnd: (error: CoordinationError) => void,
  ) {
    const { role, token, term } = won
    this.details = { role, member: services.settings.memberId, token: token.toString(), term }
    this.fields = { ...this.details, term: term.toString() }
    this.#services = services
    this.#won = won
    this.#clock = clock
    this.#wedge = wedge
    this.#onEnd = onEnd
    this.#lastLeaseOffset = won.term
    this.#leases = [{ offset: won.term, sentAt: won.leaseSentAt }]
  }

  /** Why the term ended, or undefined while it goes on. */
  get ended(): CoordinationError | undefined {
    return this.#ended
  }

  /** The broker has refused the token; the reason may still be asked for. */
  get isFenced(): boolean {
    return this.#fencing !== undefined
  }

  /** The term has neither ended nor been refused by the broker, as far as this process knows. */
  get isUp(): boolean {
    return this.#ended === undefined && this.#fencing === undefined
  }

  /** Why the last transaction failed, and when (monotonic ms); undefined after a renewal that succeeded. */
  get lastFailure(): { readonly error: unknown; readonly at: number } | undefined {
    return this.#lastFailure
  }

  trackFailure(error: unknown): void {
    this.#lastFailure = { error, at: this.#services.runtime.monotonicNow() }
  }

  trackSuccess(): void {
    this.#lastFailure = undefined
  }

  /** A lease of this term was committed at that offset. It was sent no earlier than `sentAt`. */
  trackLease(offset: bigint, sentAt: Instant): void {
    if (offset > this.#lastLeaseOffset) this.#lastLeaseOffset = offset
    const read = this.#won.log.stateOf(this.#won.role)?.lease?.offset ?? -1n
    const first = this.#leases.findLastIndex((lease) => lease.offset <= read)
    this.#leases = [...this.#leases.slice(Math.max(first, 0)), { offset, sentAt }].slice(-maxUnreadLeases)
  }

  /** An instant before the append of the lease at this offset, which is the newest that was read. */
  leaseSentAt(offset: bigint): Instant | undefined {
    return this.#leases.findLast((lease) => lease.offset <= offset)?.sentAt
  }

  /** What the log shows above the last lease of this term. */
  seenInLog(): LossSeen | undefined {
    const { role, log, token, incarnation } = this.#won
    const state = log.stateOf(role)
    if (state === undefined) return undefined
    const { memberId } = this.#services.settings
    return lossSeen(state, { token, lastLeaseOffset: this.#lastLeaseOffset, memberId, incarnation })
  }

  /** @throws the reason, once the term has ended. */
  throwIfEnded(): void {
    this.endIfExpired()
    if (this.#ended !== undefined) throw this.#ended
  }

  endIfExpired(): void {
    if (!this.isUp || !this.#clock.isExpired) return
    this.end(leaseExpiredError(this.details, this.#wedge.error ?? this.#lastFailure?.error))
  }

  /**
   * Ends a term in which a response was lost (I9, unknown outcome). If the lease expired before that was known, that is
   * the reason.
   */
  endInDoubt(why: string, cause?: unknown): void {
    this.endIfExpired()
    this.end(termEndedError(this.details, why, this.#wedge.error ?? cause))
  }

  /**
   * The broker refused the token: finds out why within a second, then ends the term. Resolves with the reason of the
   * end.
   */
  fence(): Promise<CoordinationError> {
    if (this.#ended !== undefined) return Promise.resolve(this.#ended)
    const known = { seenInLog: () => this.seenInLog(), confirmedMsAgo: this.#clock.confirmedMsAgo }
    this.#fencing ??= inquireFence(this.#services, this.#won, this.details, known).then((error) => {
      this.end(error)
      return this.#ended ?? error
    })
    return this.#fencing
  }

  /** Ends the term, unless it has ended before for another reason. */
  end(error: CoordinationError): void {
    if (this.#ended !== undefined) return
    this.#ended = error
    this.#onEnd(error)
  }
}
