/**
 * The steps of which a campaign is made: read the log, register, wait, challenge, back off.
 *
 * Two loops choose among them: `campaign.ts` for `acquire`, and `one-pass-campaign.ts` for `tryAcquire`.
 */
import { isCoordinationError, thrownMessage } from '../../base/errors.js'
import { whenAborted } from '../../base/linked-signal.js'
import { Notifier } from '../../base/notifier.js'
import { waitAtMost, wallNow } from '../../base/runtime.js'
import { expiryOf } from '../../election/lease-entry.js'
import type { Caller } from '../../election/one-pass.js'
import type { Receipt } from '../../election/receipt.js'
import { needsLookup, type RoleState } from '../../election/role-state.js'
import { type Evaluation, evaluate, type Self } from '../../election/succession.js'
import { maxInt64 } from '../../format/bytes.js'
import { type Deadline, pause } from '../../kafka/requests/deadline.js'
import { backoffMs, untilAborted } from '../../kafka/requests/retry.js'
import type { WonTerm } from '../term/won-term.js'
import { BusyCoordinator } from './busy-coordinator.js'
import { type CampaignContext, stepDeadline } from './campaign-context.js'
import { CampaignReport } from './campaign-report.js'
import { Challenge, type ChallengeOutcome, failedOrThrow } from './challenge.js'
import { Outage } from './outage.js'
import { OwnRegistration } from './own-registration.js'

/** A former leader's backoff stops growing at this attempt, at 160 ms. A longer pause would miss its head start. */
const maxAttemptOfFormerLeader = 3

/** A `WonTerm` has its first lease committed. `again` asks for a new evaluation, because the log may have changed. */
export type StepResult = WonTerm | 'again'

/** What the steps ask the loop that runs them. */
export interface CampaignLoop {
  /** Whether a challenge in progress must stop, so that another member can go first. */
  mustYield(): boolean
  /** Acts on the outcome of a challenge. */
  after(outcome: ChallengeOutcome): Promise<StepResult>
  /** Throws if the campaign must not retry after this failure. Default: it retries all but permanent failures. */
  checkRetry?(failure: unknown): void
}

export class CampaignSteps {
  readonly report: CampaignReport
  readonly outage: Outage
  readonly registration: OwnRegistration
  readonly busyCoordinator: BusyCoordinator
  readonly challenge: Challenge
  /** Notified at each record of the role, at a change of the topic, and when the signal aborts. */
  readonly news: Notifier = new Notifier()
  readonly #context: CampaignContext
  readonly #loop: CampaignLoop
  #stepBeganAt = 0
  #failures = 0
  /** Whether a missing permission keeps this member from returning to the queue. */
  #isLockedOut = false

  constructor(context: CampaignContext, loop: CampaignLoop) {
    const { services, log, role, policy, signal } = context
    this.#context = context
    this.#loop = loop
    this.report = new CampaignReport(context)
    this.outage = new Outage(services, log, role, policy)
    this.registration = new OwnRegistration(context, this.report, this.outage)
    this.busyCoordinator = new BusyCoordinator(context, this.report, this.outage)
    this.challenge = new Challenge(services, log, role, policy, signal, {
      self: () => this.registration.self,
      evaluate: () => this.evaluate(),
      mustYield: (beganAt) => {
        this.outage.trackStep(beganAt)
        return loop.mustYield()
      },
    })
  }

  /** When the current step began, in monotonic ms. */
  get stepBeganAt(): number {
    return this.#stepBeganAt
  }

  /** Whether a step has failed since the last `resetBackoff`. */
  get isBackingOff(): boolean {
    return this.#failures > 0
  }

  /** Undefined while the role's partition is read again from its earliest offset. */
  get state(): RoleState | undefined {
    return this.#context.log.stateOf(this.#context.role)
  }

  /** Whether `lookUpProducer` must run before the state can be evaluated. */
  get needsLookup(): boolean {
    const { state } = this
    return state !== undefined && needsLookup(state)
  }

  /** When the current lease expires for this member, in monotonic ms. */
  get leaseExpiry(): number | undefined {
    return expiryOf(this.state?.lease, this.registration.self.ownRegistration, this.#context.policy.leaseMs)
  }

  caller(): Caller & Self {
    const { services, role, policy } = this.#context
    const { runtime, memory } = services
    const [endedTokens, { leaseMs }] = [memory.endedTokens.get(role) ?? [], policy]
    return { ...this.registration.self, endedTokens, leaseMs, now: runtime.monotonicNow(), wallNow: wallNow(runtime) }
  }

  /** What the rules of succession ask of this member now. */
  evaluate(): Evaluation {
    const caller = this.caller()
    return evaluate(this.state, { ...caller, outageAt: this.outage.at }, caller.now, this.#context.policy)
  }

  /** Subscribes to the role's records and to the signal. Returns the function that unsubscribes. */
  listen(): () => void {
    const { log, role, signal } = this.#context
    const unlisten = log.listen(role, {
      changed: () => {
        this.registration.trackChange()
        this.news.notify()
      },
      topicChanged: () => this.news.notify(),
    })
    const unlink = whenAborted(signal, () => this.news.notify())
    return () => {
      unlisten()
      unlink()
    }
  }

  /**
   * Reads the role's partition to its end, runs `readMore`, and chooses the incarnation. It repeats all that after a
   * failure. Returns the deadline that `readMore` got.
   */
  async begin(readMore?: (deadline: Deadline) => Promise<unknown>): Promise<Deadline> {
    const { services, log, role } = this.#context
    services.epochBumps.prepare(role, stepDeadline(this.#context))
    for (;;) {
      this.#stepBeganAt = services.runtime.monotonicNow()
      try {
        const { end } = await this.watched(log.readToEnd(role, stepDeadline(this.#context)))
        const deadline = stepDeadline(this.#context)
        if (readMore !== undefined) await readMore(deadline)
        this.registration.chooseIncarnation(end)
        return deadline
      } catch (error) {
        await this.backOffOrThrow(error)
      }
    }
  }

  /** Call it before each step. @throws the signal's reason; `TOPIC` if the topic has changed. */
  startStep(): void {
    const { services, log, signal } = this.#context
    this.#stepBeganAt = services.runtime.monotonicNow()
    signal.throwIfAborted()
    log.throwIfTopicChanged()
  }

  /** Lets the client check for removed brokers while a step is held up. */
  watched<T>(step: Promise<T>): Promise<T> {
    return this.#context.services.removedBrokers.during(step, this.busyCoordinator.since)
  }

  /**
   * Asks the coordinator for the role's producer id. A lease under a producer id that is new to the role counts only
   * once the coordinator has named that id (I7, proven lease).
   */
  async lookUpProducer(deadline: Deadline, onFailure: (error: unknown) => Promise<void>): Promise<void> {
    const { services, log, role } = this.#context
    try {
      log.applyLookup(role, await services.epochBumps.describeTransaction(role, deadline, 'Write'))
      this.resetBackoff()
    } catch (error) {
      await onFailure(error)
    }
  }

  /**
   * Registers. If `mayChallenge` and nobody is known to be ahead, it challenges at the same time to save a round trip.
   *
   * A won term is returned even if the registration failed, because the lease is committed. A challenge that is `over`
   * gives `again` without a pause: it began on a guess about the queue, which the next evaluation replaces.
   */
  async join(mayChallenge: boolean): Promise<StepResult> {
    const isFirst = mayChallenge && this.#wouldChallenge()
    const registering = this.registration.write()
    const settled = registering.catch(() => undefined)
    let outcome: ChallengeOutcome | undefined
    try {
      if (isFirst) outcome = await this.challenge.attempt(registering)
    } finally {
      // Wait for the registration even after a failure, or it could reach the log after its withdrawal.
      await settled
    }
    if (outcome?.kind === 'led') return await this.#loop.after(outcome)
    await registering.catch((error) => this.backOffOrThrow(error))
    return outcome === undefined || outcome.kind === 'over' ? 'again' : await this.#loop.after(outcome)
  }

  /** Records that the rules tell this member to wait. Returns whether a lease is live, which shows that Kafka works. */
  trackWait(): boolean {
    const { services, health } = this.#context
    if (this.state !== undefined) health.waits()
    const isLeaseLive = services.runtime.monotonicNow() < (this.leaseExpiry ?? Number.NEGATIVE_INFINITY)
    if (isLeaseLive) {
      this.outage.clear()
      this.busyCoordinator.clear()
    }
    return isLeaseLive
  }

  /** Waits for the challenge time or for news. If the rules ask for a new registration, it writes that instead. */
  waitInQueue(evaluation: Extract<Evaluation, { decision: 'hold' | 'wait' }>): Promise<unknown> {
    if (evaluation.reregister) return this.rejoin()
    return this.waitUntil(evaluation.decision === 'wait' ? evaluation.until : undefined)
  }

  get isLockedOut(): boolean {
    return this.#isLockedOut
  }

  /**
   * Registers again after a leader has removed this member. A missing permission does not end the campaign: the same
   * fault has kept back its signs of life, and a standby that has left for good is missed only at the next fail-over.
   */
  async rejoin(): Promise<void> {
    try {
      await this.registration.write()
    } catch (error) {
      if (!isCoordinationError(error, 'UNAUTHORIZED')) return await this.backOffOrThrow(error)
      this.#loop.checkRetry?.(error)
      this.#isLockedOut = true
      return await this.#backOff(error)
    }
    this.#isLockedOut = false
    this.resetBackoff()
  }

  /** Waits for news or for the monotonic instant `until`, and for one lease at most. */
  waitUntil(until: number | undefined): Promise<void> {
    const { services, policy, signal, health } = this.#context
    health.succeeded()
    const now = services.runtime.monotonicNow()
    this.report.emitIfSilent(now)
    signal.throwIfAborted()
    const delayMs = Math.min((until ?? Number.POSITIVE_INFINITY) - now, policy.leaseMs)
    return waitAtMost(services.runtime, delayMs, this.news.wait())
  }

  /**
   * Call it before a challenge. If the lease expired while this member waited, an outage of Kafka may be the cause, so
   * `outage` gets the time of the client's last error.
   */
  trackExpiry(): void {
    const { services, log, role } = this.#context
    const registeredAt = this.registration.self.ownRegistration?.receivedAt ?? Number.POSITIVE_INFINITY
    if (registeredAt >= (this.leaseExpiry ?? Number.NEGATIVE_INFINITY)) return
    const errors = [log.lastErrorAt(role), services.failures.lastAt].filter((at) => at !== undefined)
    this.outage.trackErrorAt(errors.length === 0 ? undefined : Math.max(...errors))
  }

  /** Passes the outcome of a challenge on to health and to the `challenge` event. */
  trackOutcome(outcome: ChallengeOutcome): void {
    if (outcome.kind !== 'busy') this.busyCoordinator.clear()
    if (outcome.kind !== 'failed' && outcome.kind !== 'busy') this.#context.health.succeeded()
    if (outcome.kind === 'over') this.report.emit('over', outcome.reason)
    if (outcome.kind === 'wait') this.report.emit('waiting', outcome.reason)
  }

  /**
   * Resolves after a backoff if the campaign may retry. The failure then counts as a sign of an outage.
   *
   * @throws a permanent failure; the signal's reason; what the loop's `checkRetry` throws.
   */
  async backOffOrThrow(error: unknown): Promise<void> {
    this.#loop.checkRetry?.(error)
    await this.#backOff(failedOrThrow(error, this.#context.signal).cause)
  }

  async #backOff(cause: unknown): Promise<void> {
    const { services, signal, health } = this.#context
    health.failed(cause)
    this.report.emit('failed', thrownMessage(cause))
    this.outage.trackFailure()
    const lease = this.state?.lease
    const wasLeader = lease?.kind === 'lease' && lease.member === services.settings.memberId
    const attempt = Math.min(this.#failures++, wasLeader ? maxAttemptOfFormerLeader : Number.POSITIVE_INFINITY)
    await pause(services.runtime, backoffMs(services.runtime, attempt), untilAborted(signal))
  }

  resetBackoff(): void {
    this.#failures = 0
  }

  /** Whether the rules would let this member challenge at once if its registration were the next record of the log. */
  #wouldChallenge(): boolean {
    const { services, policy } = this.#context
    const now = services.runtime.monotonicNow()
    const ownRegistration: Receipt = { offset: maxInt64, receivedAt: now, leaderEpoch: -1, appendTime: undefined }
    return evaluate(this.state, { ...this.registration.self, ownRegistration }, now, policy).decision === 'challenge'
  }
}
