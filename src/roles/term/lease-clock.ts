/**
 * The times of one term on its holder's monotonic clock: until when the lease lasts, when the next renewal is due, and
 * how long a transaction may take. The terms of one client renew in small groups.
 *
 * It says when to renew and when to stop, and does neither. Clocks never decide whether a write counts (I6, clocks
 * never fence).
 */
import { type Instant, longestSince, type Runtime, type Timer } from '../../base/runtime.js'
import type { LeasePolicy } from '../../election/policy.js'
import { behindMs, groupToJoin, type RenewalGroup, waveDelayMs } from '../../election/renewal-group.js'
import { renewalReserveMs } from '../../options/timeouts.js'
import type { ClientServices } from '../../services/services.js'
import { BlockedTime } from './blocked-time.js'

/** Each may be called more than once. */
export interface LeaseClockEvents {
  renewalDue(): void
  /** Half a lease has passed since the last confirmed renewal. */
  late(sinceConfirmedMs: number): void
  expired(): void
}

export class LeaseClock {
  /**
   * If set, renewals drift to this long after each multiple of the interval on the wall clock. Terms with the same
   * phase then renew together, even in different processes.
   */
  phaseMs: number | undefined
  readonly #services: Pick<ClientServices, 'lastWriteAt'>
  readonly #runtime: Runtime
  readonly #policy: LeasePolicy
  readonly #events: LeaseClockEvents
  readonly #group: RenewalGroup
  readonly #blocked: BlockedTime
  /** The instant just before the newest confirmed lease was sent. No other member can have seen that lease earlier. */
  #sentAt: Instant
  #confirmedAt: number
  #renewAt: number
  #isLate = false
  #isRescheduled = false
  #renewTimer: Timer | undefined
  #deadlineTimer: Timer | undefined
  #deadlineTimerAt = Number.POSITIVE_INFINITY
  #state: 'ready' | 'renewing' | 'ending' | 'stopped' = 'ready'

  constructor(services: ClientServices, policy: LeasePolicy, sentAt: Instant, events: LeaseClockEvents) {
    const { runtime, renewalGroups: groups } = services
    const intervalMs = policy.renewIntervalMs
    this.#services = services
    this.#runtime = runtime
    this.#policy = policy
    this.#events = events
    this.#blocked = new BlockedTime(services)
    this.#sentAt = sentAt
    this.#confirmedAt = runtime.monotonicNow()
    const latest = sentAt.monotonic + intervalMs
    for (const group of groups) if (group.clocks.size === 0) groups.delete(group)
    this.#group = groupToJoin(groups, latest, policy, () => runtime.random())
    this.#group.clocks.add(this)
    groups.add(this.#group)
    this.#renewAt = latest - behindMs(latest - this.#group.at, intervalMs)
  }

  /** Monotonic instant until which the lease lasts. */
  get deadline(): number {
    return this.#sentAt.monotonic + this.#policy.leaseMs
  }

  get isExpired(): boolean {
    return this.#runtime.monotonicNow() >= this.deadline
  }

  /**
   * For how many more ms other members respect the lease. It counts the time in which the machine was suspended, which
   * `deadline` does not.
   */
  get remainingMs(): number {
    return Math.max(0, this.#policy.leaseMs - longestSince(this.#runtime, this.#sentAt))
  }

  /** Ms since a renewal was confirmed, or the first lease. */
  get confirmedMsAgo(): number {
    return this.#runtime.monotonicNow() - this.#confirmedAt
  }

  /** For how long the event loop was blocked during this lease. It is complete once the clock has stopped. */
  get blockedMs(): number {
    return this.#blocked.ms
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

  /** How long a caller's transaction may write at least, if it follows another. That one carries a half-due renewal. */
  get usualBudgetMs(): number {
    return this.#policy.leaseMs - this.#policy.renewIntervalMs / 2 - renewalReserveMs(this.#policy)
  }

  /** Until when a caller's write may wait for its response. That leaves time to abort the transaction and renew. */
  get responseDeadline(): number {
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
    this.#group.clocks.delete(this)
    this.#arm()
  }

  /**
   * Records a lease that was committed by a transaction that began at `startedAt`. The next renewal is due one interval
   * after that, less the time by which this one was late. So each role returns to its own schedule after a stall has
   * made all renewals due at once.
   */
  confirm(sentAt: Instant, startedAt: number): void {
    const lateMs = this.#lateMs(startedAt, sentAt.wall - (sentAt.monotonic - startedAt))
    this.#sentAt = sentAt
    this.#confirmedAt = this.#runtime.monotonicNow()
    this.#renewAt = startedAt + this.#policy.renewIntervalMs - lateMs
    this.#isLate = false
    this.#isRescheduled = false
    this.#arm()
    // Keep the blocked time if half of the new lease is gone already, because the same block may make it expire.
    if (this.remainingMs > this.#policy.leaseMs / 2) this.#blocked.restart()
  }

  renewIn(delayMs: number): void {
    this.#renewAt = this.#runtime.monotonicNow() + delayMs
    this.#isRescheduled = true
    this.#arm()
  }

  /** By how much to bring the next renewal forward. Never negative, so the wall clock cannot delay a renewal. */
  #lateMs(startedAt: number, wallStartedAt: number): number {
    const { at, intervalMs, clocks } = this.#group
    // The lease was renewed early, as with a write. A holder that writes gains nothing from a fixed schedule.
    if (startedAt < this.#renewAt) return 0
    if (this.phaseMs !== undefined) return Math.min(behindMs(wallStartedAt - this.phaseMs, intervalMs), intervalMs / 4)
    const lateMs = (startedAt - this.#renewAt) % intervalMs
    if (clocks.size < 2) return lateMs
    // An outage or a jump of the wall clock makes all terms renew at once. Return to the group's time in one step.
    if (this.#isRescheduled) return Math.max(lateMs, behindMs(startedAt - at, intervalMs))
    // After a write, return to the group's time in small steps: each step shortens an interval, and the next write
    // undoes it.
    return lateMs + Math.min(behindMs(this.#renewAt - at, intervalMs), intervalMs / 100)
  }

  #arm(): void {
    this.#renewTimer?.cancel()
    this.#deadlineTimer?.cancel()
    const now = this.#runtime.monotonicNow()
    this.#blocked.trackDelay(now - this.#deadlineTimerAt)
    if (this.#state === 'ready' || this.#state === 'stopped') return
    if (this.#state === 'renewing') {
      this.#renewTimer = this.#runtime.setTimer(this.#renewAt - now, () => this.#renewInWave())
    }
    const lateAt = this.#confirmedAt + this.#policy.leaseMs / 2
    const next = this.#isLate ? this.deadline : Math.min(this.deadline, lateAt)
    this.#deadlineTimerAt = Math.max(next, now)
    this.#deadlineTimer = this.#runtime.setTimer(next - now, () => this.#deadlineIsNear())
  }

  /** Delays a due renewal until its wave. A rescheduled renewal does not wait, nor does one whose wave has passed. */
  #renewInWave(): void {
    const now = this.#runtime.monotonicNow()
    const delayMs = this.#isRescheduled ? 0 : waveDelayMs(this.#group, this, now - this.#services.lastWriteAt)
    const restMs = this.#renewAt + delayMs - now
    if (delayMs > 0 && restMs > 0) this.#renewTimer = this.#runtime.setTimer(restMs, () => this.#events.renewalDue())
    else this.#events.renewalDue()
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
