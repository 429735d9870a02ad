/**
 * The times of one term on its holder's monotonic clock: until when the lease lasts, when the next renewal is due, and how long a transaction
 * may take.
 *
 * It says when to renew and when to stop, and does neither. Clocks never decide whether a write counts (I6).
 */
import { type Instant, longestSince, type Runtime, type Timer } from '../../base/runtime.js'
import type { LeasePolicy } from '../../election/policy.js'
import { renewalReserveMs } from '../../options/timeouts.js'

/** Each may be called more than once. */
export interface LeaseClockEvents {
  renewalDue(): void
  /** Half a lease has passed since the last confirmed renewal. */
  late(sinceConfirmedMs: number): void
  expired(): void
}

/** The wall clock counts whole ms, so a renewal that is on time can seem a little early. */
const roundingMs = 2

export class LeaseClock {
  /** If set, renewals move to the times of the wall clock that lie this far behind a multiple of the interval. */
  phaseMs: number | undefined
  readonly #runtime: Runtime
  readonly #policy: LeasePolicy
  readonly #events: LeaseClockEvents
  /** Just before the newest confirmed lease was sent, which is earlier than anybody else saw it. */
  #sentAt: Instant
  #confirmedAt: number
  #renewAt: number
  #isLate = false
  #renewTimer: Timer | undefined
  #deadlineTimer: Timer | undefined
  #state: 'ready' | 'renewing' | 'ending' | 'stopped' = 'ready'

  constructor(runtime: Runtime, policy: LeasePolicy, sentAt: Instant, events: LeaseClockEvents) {
    this.#runtime = runtime
    this.#policy = policy
    this.#events = events
    this.#sentAt = sentAt
    this.#confirmedAt = runtime.monotonicNow()
    // Roles that are won together must not be renewed together. A first lease that was confirmed late leaves no time for that.
    const spreadAt = this.#confirmedAt + policy.renewIntervalMs * (0.5 + runtime.random() / 2)
    this.#renewAt = Math.min(spreadAt, sentAt.monotonic + policy.renewIntervalMs)
  }

  /** Monotonic instant until which the lease lasts. */
  get deadline(): number {
    return this.#sentAt.monotonic + this.#policy.leaseMs
  }

  get isExpired(): boolean {
    return this.#runtime.monotonicNow() >= this.deadline
  }

  /** For how long others hold back, in ms. After the machine was suspended this is less than what is left until `deadline`. */
  get remainingMs(): number {
    return Math.max(0, this.#policy.leaseMs - longestSince(this.#runtime, this.#sentAt))
  }

  /** Ms since a renewal was confirmed, or the first lease. */
  get confirmedMsAgo(): number {
    return this.#runtime.monotonicNow() - this.#confirmedAt
  }

  get isRenewalDue(): boolean {
    return this.#runtime.monotonicNow() >= this.#renewAt
  }

  get isRenewalHalfDue(): boolean {
    return this.#runtime.monotonicNow() >= this.#renewAt - this.#policy.renewIntervalMs / 2
  }

  /** Until when a caller's transaction may write. The rest of the lease is left for a renewal. */
  get budgetDeadline(): number {
    return this.deadline - renewalReserveMs(this.#policy)
  }

  /** Until when an answer to such a write is waited for. The transaction can then still be aborted and the lease renewed. */
  get answersDeadline(): number {
    return (this.budgetDeadline + this.deadline) / 2
  }

  start(): void {
    this.#state = 'renewing'
    this.#arm()
  }

  /** No more renewals fall due, because the term is being given up. The deadline still counts. */
  stopRenewals(): void {
    if (this.#state !== 'stopped') this.#state = 'ending'
    this.#arm()
  }

  stop(): void {
    this.#state = 'stopped'
    this.#renewTimer?.cancel()
    this.#deadlineTimer?.cancel()
  }

  /**
   * A lease was committed, in a transaction that began at `startedAt`. The next renewal is due one interval after that, and earlier by as much as
   * this one was late. So the renewals of many roles spread out again after a standstill that made all of them due at once.
   */
  confirm(sentAt: Instant, startedAt: number): void {
    const { renewIntervalMs } = this.#policy
    const lateMs = this.#lateMs(startedAt, sentAt.wall - (sentAt.monotonic - startedAt))
    this.#sentAt = sentAt
    this.#confirmedAt = this.#runtime.monotonicNow()
    this.#renewAt = startedAt + renewIntervalMs - lateMs
    this.#isLate = false
    this.#arm()
  }

  renewIn(delayMs: number): void {
    this.#renewAt = this.#runtime.monotonicNow() + delayMs
    this.#arm()
  }

  /** Never negative, so the wall clock cannot delay a renewal. */
  #lateMs(startedAt: number, wallStartedAt: number): number {
    const { renewIntervalMs } = this.#policy
    // This lease went with a write. A holder that writes gains nothing from a phase.
    if (startedAt < this.#renewAt) return 0
    if (this.phaseMs === undefined) return (startedAt - this.#renewAt) % renewIntervalMs
    const behindMs = ((wallStartedAt - this.phaseMs + roundingMs) % renewIntervalMs) - roundingMs
    return Math.min(Math.max(0, behindMs), renewIntervalMs / 4)
  }

  #arm(): void {
    this.#renewTimer?.cancel()
    this.#deadlineTimer?.cancel()
    if (this.#state === 'ready' || this.#state === 'stopped') return
    const now = this.#runtime.monotonicNow()
    if (this.#state === 'renewing') {
      this.#renewTimer = this.#runtime.setTimer(this.#renewAt - now, () => this.#events.renewalDue())
    }
    const lateAt = this.#confirmedAt + this.#policy.leaseMs / 2
    const next = this.#isLate ? this.deadline : Math.min(this.deadline, lateAt)
    this.#deadlineTimer = this.#runtime.setTimer(next - now, () => this.#deadlineIsNear())
  }

  #deadlineIsNear(): void {
    if (this.isExpired) {
      this.#events.expired()
      return
    }
    this.#isLate = true
    this.#arm()
    this.#events.late(this.#runtime.monotonicNow() - this.#confirmedAt)
  }
}
