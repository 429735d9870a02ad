/**
 * One member's campaign for a role: register, wait for the slot that the rules of succession give, challenge, and again
 * until it has won.
 *
 * The rules are in `election/`, and the steps of a challenge in `challenge.ts`. `roles/term/` takes over the won term.
 */

import { isRetriableTransport, retriableError, thrownMessage } from '../../base/errors.js'
import { whenAborted } from '../../base/linked-signal.js'
import { Notifier } from '../../base/notifier.js'
import { instantOf, waitAtMost, wallNow } from '../../base/runtime.js'
import { WarningLimit } from '../../base/warning-limit.js'
import { seemsBraked } from '../../election/exit-notice.js'
import { expiryOf } from '../../election/lease-entry.js'
import { isBeingFinished } from '../../election/lookup.js'
import { type Caller, isHeldByAnother, isTaken, mayBeginAgain, mayWaitOut } from '../../election/one-pass.js'
import type { LeasePolicy } from '../../election/policy.js'
import type { Receipt } from '../../election/receipt.js'
import { needsLookup, registrationOf } from '../../election/role-state.js'
import { type Evaluation, evaluate, type Self } from '../../election/succession.js'
import { maxInt64 } from '../../format/bytes.js'
import { compareIncarnations } from '../../format/headers.js'
import type { Role } from '../../format/names.js'
import { RequestFailure } from '../../kafka/requests/connection.js'
import { type Deadline, pause } from '../../kafka/requests/deadline.js'
import type { TransactionLookup } from '../../kafka/requests/epoch-bump.js'
import { isCoordinatorUnready } from '../../kafka/requests/error-table.js'
import { transportError, Unanswered } from '../../kafka/requests/failures.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import type { ProducedRecord } from '../../kafka/requests/record-types.js'
import { backoffMs, concurrentTransactionsDelayMs, untilAborted } from '../../kafka/requests/retry.js'
import type { CampaignHealth } from '../../services/health.js'
import { nextIncarnation } from '../../services/role-memory.js'
import type { ClientServices } from '../../services/services.js'
import { standbyEvent } from '../../telemetry/diagnostics.js'
import type { CoordinationLog } from '../../topics/coordination-log.js'
import { registrationRecord, registrationTombstone } from '../../topics/coordination-records.js'
import { readLateMarkers } from '../late-markers.js'
import { stuckError } from '../stuck-transaction.js'
import type { WonTerm } from '../term/won-term.js'
import { supersededError } from '../term-errors.js'
import { Challenge, type ChallengeOutcome, type ChallengeReading, failedOrThrow } from './challenge.js'
import { Outage } from './outage.js'
import { findsLiveMember, othersInQueue } from './roll-call.js'

/** The longest time that `acquire` or `close` waits for the tombstone of a registration. */
const withdrawMs = 2_000
/**
 * A former leader backs off for no more than `backoffMs` gives for this attempt, 160 ms, or it would miss its head
 * start.
 */
const maxAttemptOfFormerLeader = 3
/** After a lost race, `tryAcquire` waits this long for the winner's lease before it challenges again. */
const rivalsLeaseMs = 250

/** A campaign ends when the role is won, the signal aborts, or an error is permanent. */
export class Campaign {
  readonly #services: ClientServices
  readonly #role: Role
  readonly #policy: LeasePolicy
  readonly #log: CoordinationLog
  readonly #signal: AbortSignal
  readonly #challenge: Challenge
  readonly #outage: Outage
  readonly #health: Pick<CampaignHealth, 'failed' | 'succeeded' | 'waits'>
  readonly #news = new Notifier()
  #self: Self | undefined
  #isOnePass = false
  #callsRoll = false
  #firstRepeatedAt: number | undefined
  #stepBeganAt = 0
  #failures = 0
  /** The wait for a coordinator that is finishing a transaction. */
  #busy: { since: number; warning: WarningLimit; lookups: number; wedgedIn: string | undefined } | undefined
  #failing: { readonly since: number; readonly firstAt: number } | undefined
  #saidAt: number
  readonly #logsAsStandby: boolean
  #owesStandbyLine: boolean
  /** The last term whose holder's exit was logged. */
  #brakedTerm: bigint | undefined

  constructor(
    services: ClientServices,
    log: CoordinationLog,
    role: Role,
    policy: LeasePolicy,
    signal: AbortSignal,
    health: Pick<CampaignHealth, 'failed' | 'succeeded' | 'waits'>,
    logsAsStandby = false,
  ) {
    this.#logsAsStandby = logsAsStandby
    this.#owesStandbyLine = logsAsStandby
    this.#services = services
    this.#health = health
    this.#log = log
    this.#role = role
    this.#policy = policy
    this.#signal = signal
    this.#outage = new Outage(services, log, role, policy)
    this.#challenge = new Challenge(services, log, role, policy, signal, {
      self: () => this.#me(),
      evaluate: () => this.#evaluate(),
      mustYield: (beganAt) => {
        this.#outage.trackStep(beganAt)
        return this.#isOnePass ? this.#owesRollCall() : this.#outage.mustProbe
      },
    })
    this.#saidAt = services.runtime.monotonicNow()
  }

  /**
   * Campaigns until the role is won. With `onePass`, gives undefined as soon as another member is known to lead or be
   * next. Whoever else is in its way may be dead, so it waits for them as any campaign does. With `callsRoll` too, it
   * overtakes no member of the queue before a roll call has shown that the member is dead.
   *
   * @throws the signal's reason; a permanent error; with `onePass` a timeout, or a failure of the cluster that lasts.
   */
  async run(onePass: boolean, callsRoll = false): Promise<WonTerm | undefined> {
    this.#isOnePass = onePass
    this.#callsRoll = callsRoll
    const unlisten = this.#log.listen(this.#role, {
      changed: () => this.#changed(),
      topicChanged: () => this.#news.notify(),
    })
    const unlink = whenAborted(this.#signal, () => this.#news.notify())
    try {
      const deadline = await this.#begin()
      const state = this.#log.stateOf(this.#role)
      // This lookup shares the deadline of the late markers, because both wait for the same coordinator.
      if (onePass && state !== undefined && needsLookup(state)) await this.#confirmCandidates(deadline)
      for (;;) {
        this.#stepBeganAt = this.#services.runtime.monotonicNow()
        this.#signal.throwIfAborted()
        this.#log.throwIfTopicChanged()
        const won = await this.#step()
        if (won !== 'again') return won
      }
    } finally {
      unlisten()
      unlink()
    }
  }

  /**
   * Removes this campaign's registration if the broker answers in time. It reads to the end first, so as not to remove
   * the registration of a later process with the same id. Never throws.
   */
  async withdraw(): Promise<void> {
    const self = this.#self
    if (self === undefined) return
    const { runtime, settings } = this.#services
    const deadline: Deadline = { expiresAt: runtime.monotonicNow() + Math.min(withdrawMs, settings.requestTimeoutMs) }
    try {
      await this.#log.readToEnd(this.#role, deadline)
      const state = this.#log.stateOf(this.#role)
      const present = state === undefined ? undefined : registrationOf(state, self.memberId)
      if (present?.incarnation === undefined || compareIncarnations(present.incarnation, self.incarnation) !== 0) return
      const tombstone = registrationTombstone(this.#role, self.memberId, runtime)
      await this.#append(`the withdrawal of member '${self.memberId}'`, tombstone, deadline)
    } catch (error) {
      this.#say('withdrawn', thrownMessage(error))
    }
  }

  /** Reads the partition to its end and becomes an incarnation. Returns the deadline of its last step. */
  async #begin(): Promise<Deadline> {
    this.#services.epochBumps.prepare(this.#role, this.#stepDeadline())
    for (;;) {
      this.#stepBeganAt = this.#services.runtime.monotonicNow()
      try {
        const { end } = await this.#watched(this.#log.readToEnd(this.#role, this.#stepDeadline()))
        const deadline = this.#stepDeadline()
        if (this.#isOnePass) await readLateMarkers(this.#services, this.#log, [this.#role], deadline)
        const { memberId } = this.#services.settings
        const incarnation = nextIncarnation(this.#services.memory, this.#services.runtime, this.#role, end)
        this.#self = { memberId, incarnation, ownRegistration: undefined, token: undefined, endedTokens: [] }
        return deadline
      } catch (error) {
        await this.#backOffOrThrow(error)
      }
    }
  }

  /**
   * Does the one thing that the rules of succession ask for now: register, wait or challenge.
   *
   * A `WonTerm` means that the first lease is committed. Undefined means that another member leads or is next, which
   * ends only a `tryAcquire`. `again` asks for a new evaluation, because the log may change during any wait or request.
   */
  async #step(): Promise<WonTerm | undefined | 'again'> {
    const state = this.#log.stateOf(this.#role)
    if (state !== undefined && needsLookup(state)) {
      await this.#confirmCandidates(this.#stepDeadline())
      return 'again'
    }
    const evaluation = this.#evaluate()
    switch (evaluation.decision) {
      case 'superseded':
        throw supersededError(this.#role, this.#services.settings.memberId, evaluation.by)
      case 'register':
        if (this.#isOnePass && state !== undefined && isHeldByAnother(state, this.#caller())) return undefined
        return await this.#watched(this.#join())
      case 'hold':
      case 'wait': {
        if (this.#isOnePass && state !== undefined && isTaken(state, this.#caller())) return undefined
        if (state === undefined) this.#throwIfOverdue('the coordination topic is being reloaded')
        else this.#health.waits()
        if (this.#isLeaseLive()) {
          this.#outage.clear()
          this.#busy = undefined
          this.#logStandbyLine()
          this.#logBrake()
        }
        if (evaluation.reregister) await this.#register().catch((error) => this.#backOffOrThrow(error))
        else await this.#waitUntil(evaluation.decision === 'wait' ? evaluation.until : undefined)
        return 'again'
      }
      case 'challenge': {
        if (this.#owesRollCall()) return (await this.#findsLiveMember()) ? undefined : 'again'
        if (this.#hasSeenLeaseExpire()) this.#outage.trackErrorAt(this.#lastErrorAt())
        const outcome = this.#outage.mustProbe && !this.#isOnePass ? this.#probe() : this.#challenge.attempt()
        return await this.#after(await this.#watched(outcome))
      }
    }
  }

  #owesRollCall(): boolean {
    return this.#callsRoll && othersInQueue(this.#log.stateOf(this.#role), this.#me().memberId).length > 0
  }

  #findsLiveMember(): Promise<boolean> {
    return findsLiveMember(this.#services, this.#log, this.#role, this.#signal, () => this.#news.wait())
  }

  async #probe(): Promise<ChallengeOutcome> {
    try {
      const lookup = await this.#outage.probe(this.#stepDeadline())
      if (lookup !== undefined) return { kind: 'busy', lookup }
      return { kind: 'over', reason: 'Kafka works again after an outage, so the former leader goes first' }
    } catch (error) {
      return failedOrThrow(error, this.#signal)
    }
  }

  #watched<T>(step: Promise<T>): Promise<T> {
    return this.#services.removedBrokers.during(step, this.#busy?.since)
  }

  #isLeaseLive(): boolean {
    return this.#services.runtime.monotonicNow() < (this.#leaseExpiry() ?? Number.NEGATIVE_INFINITY)
  }

  #hasSeenLeaseExpire(): boolean {
    const registeredAt = this.#me().ownRegistration?.receivedAt ?? Number.POSITIVE_INFINITY
    return registeredAt < (this.#leaseExpiry() ?? Number.NEGATIVE_INFINITY)
  }

  #leaseExpiry(): number | undefined {
    return expiryOf(this.#log.stateOf(this.#role)?.lease, this.#me().ownRegistration, this.#policy.leaseMs)
  }

  #lastErrorAt(): number | undefined {
    const errors = [this.#log.lastErrorAt(this.#role), this.#services.failures.lastAt].filter((at) => at !== undefined)
    return errors.length === 0 ? undefined : Math.max(...errors)
  }

  /**
   * Registers, and challenges at the same time where nobody is known to stand in front. That saves a round trip.
   *
   * The results are those of `#step`. A won term is returned whatever became of the registration, because the lease is
   * committed. A challenge that is `over` gives `again` without a pause: it began on a guess about the queue, which the
   * next evaluation replaces.
   */
  async #join(): Promise<WonTerm | undefined | 'again'> {
    const isFirst = this.#wouldChallenge() && !this.#owesRollCall()
    const registering = this.#register()
    const settled = registering.catch(() => undefined)
    let outcome: ChallengeOutcome | undefined
    try {
      if (isFirst) outcome = await this.#challenge.attempt(registering)
    } finally {
      // Otherwise it could reach the log after its withdrawal.
      await settled
    }
    if (outcome?.kind === 'led') return await this.#after(outcome)
    await registering.catch((error) => this.#backOffOrThrow(error))
    return outcome === undefined || outcome.kind === 'over' ? 'again' : await this.#after(outcome)
  }

  /**
   * Returns the term of a challenge that has won. Otherwise it waits as the outcome requires, and returns `again`.
   *
   * After `over`, the rules decide what comes next. If they tell a `tryAcquire` to challenge again, it first waits
   * briefly for the winner's lease, which lets it call the role taken. `wait` does not end a `tryAcquire`, because the
   * rival may have died before its first lease. `busy` has its own short pauses, because a coordinator usually
   * finishes soon. Only `failed` makes the backoff grow.
   */
  async #after(outcome: ChallengeOutcome): Promise<WonTerm | undefined | 'again'> {
    if (outcome.kind !== 'busy') this.#busy = undefined
    // A mint whose answer was lost looks like a rival's, so waiting for that rival is no progress for `tryAcquire`.
    if (outcome.kind !== 'failed' && !(this.#isOnePass && outcome.kind === 'wait')) this.#failures = 0
    if (outcome.kind !== 'failed' && outcome.kind !== 'busy') this.#health.succeeded()
    switch (outcome.kind) {
      case 'led':
        return outcome.won
      case 'over':
        this.#say('over', outcome.reason)
        if (!this.#isOnePass || this.#evaluate().decision !== 'challenge') return 'again'
        this.#throwIfOverdue(outcome.reason)
        await this.#waitUntil(this.#services.runtime.monotonicNow() + rivalsLeaseMs)
        return 'again'
      case 'wait':
        this.#say('waiting', outcome.reason)
        await this.#waitUntil(outcome.until)
        return 'again'
      case 'busy':
        await this.#waitWhileBusy(outcome.lookup)
        return 'again'
      case 'failed':
        await this.#backOffOrThrow(outcome.cause)
        return 'again'
    }
  }

  /**
   * Whether `tryAcquire` may retry after this failure. It also notes when the failures began.
   *
   * True means that the failure may pass and is still recent: even on healthy brokers, coordinators load and move.
   * False makes `tryAcquire` reject. It may resolve with undefined only if another member leads or is next. A failure
   * does not show that.
   *
   * A timeout is not retried, because it has used up the wait already. A permanent failure is not retried either. Other
   * failures are retried for one request timeout. Progress starts that time anew, within a total limit, so that the
   * call always ends.
   */
  #mayWaitOut(failure: unknown): boolean {
    if (isTimeout(failure) || !isRetriableTransport(transportError(failure))) return false
    const { runtime, settings } = this.#services
    const now = runtime.monotonicNow()
    // Any other failure may be the end of a long wait, so the time of its step counts.
    const since = isCoordinatorUnready(failure) ? now : this.#stepBeganAt
    if (!this.#failing || this.#failures === 0) this.#failing = { since, firstAt: this.#failing?.firstAt ?? since }
    const failing = this.#failing
    return mayWaitOut(now - failing.since, now - failing.firstAt, this.#policy.leaseMs, settings.requestTimeoutMs)
  }

  /** Ends a `tryAcquire` that has retried for the length of a lease. It rejects, because no leader is known. */
  #throwIfOverdue(reason: string): void {
    this.#firstRepeatedAt ??= this.#stepBeganAt
    if (!this.#isOnePass || mayBeginAgain(this.#firstRepeatedAt, this.#stepBeganAt, this.#policy.leaseMs)) return
    throw retriableError(`Role '${this.#role}' has no known leader, but could not be acquired: ${reason}; try again`)
  }

  #evaluate(): Evaluation {
    const caller = this.#caller()
    return evaluate(this.#log.stateOf(this.#role), { ...caller, outageAt: this.#outage.at }, caller.now, this.#policy)
  }

  /** Whether the rules would let this member challenge at once if its registration were the next record of the log. */
  #wouldChallenge(): boolean {
    const now = this.#services.runtime.monotonicNow()
    const ownRegistration: Receipt = { offset: maxInt64, receivedAt: now, leaderEpoch: -1, appendTime: undefined }
    const state = this.#log.stateOf(this.#role)
    return evaluate(state, { ...this.#me(), ownRegistration }, now, this.#policy).decision === 'challenge'
  }

  #me(): Self {
    if (this.#self === undefined) throw new Error('the campaign has not begun')
    return this.#self
  }

  #caller(): Caller & Self {
    const { runtime, memory } = this.#services
    const [endedTokens, { leaseMs }] = [memory.endedTokens.get(this.#role) ?? [], this.#policy]
    return { ...this.#me(), endedTokens, leaseMs, now: runtime.monotonicNow(), wallNow: wallNow(runtime) }
  }

  /** Called in the tick in which records of the role were folded. */
  #changed(): void {
    const self = this.#self
    const state = this.#log.stateOf(this.#role)
    if (self !== undefined && self.ownRegistration === undefined && state !== undefined) {
      const present = registrationOf(state, self.memberId)
      if (present?.incarnation !== undefined && compareIncarnations(present.incarnation, self.incarnation) === 0) {
        this.#self = { ...self, ownRegistration: present }
      }
    }
    this.#news.notify()
  }

  /** Writes the registration and reads the log up to it: its offset is an end that was asked for just now. */
  async #register(): Promise<ChallengeReading> {
    const { runtime } = this.#services
    const { memberId, incarnation } = this.#me()
    const record = registrationRecord({ role: this.#role, memberId, incarnation }, runtime)
    const deadline = this.#stepDeadline()
    const begunAt = instantOf(runtime)
    const [offset = 0n] = await this.#append(`the registration of member '${memberId}'`, record, deadline)
    await this.#log.readTo(this.#role, offset, deadline)
    this.#outage.trackStep(begunAt.monotonic)
    return { begunAt, end: { end: offset + 1n, askedAt: begunAt.monotonic }, transactionVersion: undefined }
  }

  /** Registrations are written outside transactions: they grant nothing. */
  #append(what: string, record: ProducedRecord, deadline: Deadline): Promise<readonly bigint[]> {
    const { cluster, settings } = this.#services
    const target = { topic: settings.topic, partition: this.#log.partitionOf(this.#role), records: [record] }
    return appendPlain(cluster, what, [target], deadline)
  }

  /** A lease under a producer id that is new to the role counts only once a lookup names that id (I7, proven lease). */
  async #confirmCandidates(deadline: Deadline): Promise<void> {
    try {
      this.#log.applyLookup(
        this.#role,
        await this.#services.epochBumps.describeTransaction(this.#role, deadline, 'Write'),
      )
      this.#failures = 0
    } catch (error) {
      // The lookup has waited out its failures already, for two request timeouts.
      if (this.#isOnePass) throw transportError(error)
      await this.#backOffOrThrow(error)
    }
  }

  /** The pause before the next lookup: as after CONCURRENT_TRANSACTIONS, or a second once the role is wedged. */
  async #waitWhileBusy(lookup: TransactionLookup): Promise<void> {
    const { runtime } = this.#services
    // A wedged transaction keeps its state, so another state shows that the coordinator works again.
    if (this.#busy === undefined || (this.#busy.wedgedIn ?? lookup.state) !== lookup.state) {
      this.#busy = { since: runtime.monotonicNow(), warning: new WarningLimit(), lookups: 0, wedgedIn: undefined }
    }
    const busy = this.#busy
    this.#outage.trackStep(busy.since)
    const error = stuckError(this.#services, this.#role, isBeingFinished(lookup) ? lookup : undefined, busy.since)
    if (error !== undefined && this.#isOnePass) throw error
    const isWedged = error?.code === 'WEDGED'
    busy.wedgedIn = isWedged ? lookup.state : undefined
    if (isWedged) {
      // The campaign goes on, because a broker's return ends most wedges. The log gets one warning for each wedge.
      if (busy.warning.allows()) this.#services.diagnostics.warn({ role: this.#role, err: error }, error.message)
      this.#say('wedged', error.message)
    }
    if (error !== undefined) this.#health.failed(error)
    const delayMs = isWedged ? 1_000 : concurrentTransactionsDelayMs(busy.lookups++)
    await pause(runtime, delayMs, untilAborted(this.#signal))
  }

  /**
   * Resolves after a backoff if the campaign may retry. The failure then counts as a sign of an outage.
   *
   * @throws what no retry can mend; the signal's reason; for `tryAcquire`, a failure that it may not wait out.
   */
  async #backOffOrThrow(error: unknown): Promise<void> {
    if (this.#isOnePass && !this.#mayWaitOut(error)) throw transportError(error)
    const { runtime } = this.#services
    const outcome = failedOrThrow(error, this.#signal)
    this.#health.failed(outcome.cause)
    this.#say('failed', thrownMessage(outcome.cause))
    this.#outage.trackFailure()
    const lease = this.#log.stateOf(this.#role)?.lease
    const wasLeader = lease?.kind === 'lease' && lease.member === this.#services.settings.memberId
    const attempt = Math.min(this.#failures++, wasLeader ? maxAttemptOfFormerLeader : Number.POSITIVE_INFINITY)
    await pause(runtime, backoffMs(runtime, attempt), untilAborted(this.#signal))
  }

  /**
   * Waits for a record of the role, the instant or the signal, at most one lease; after each whole lease it logs what
   * it waits for.
   */
  #waitUntil(until: number | undefined): Promise<void> {
    this.#health.succeeded()
    const { runtime } = this.#services
    const now = runtime.monotonicNow()
    const holder = this.#log.stateOf(this.#role)?.lease
    if (now - this.#saidAt >= this.#policy.leaseMs) {
      const reason =
        holder?.kind === 'lease' ? `held by '${holder.member}' under ${holder.token}` : 'waiting for its slot'
      this.#say('waiting', reason)
    }
    this.#signal.throwIfAborted()
    const delayMs = Math.min((until ?? Number.POSITIVE_INFINITY) - now, this.#policy.leaseMs)
    return waitAtMost(runtime, delayMs, this.#news.wait())
  }

  /** Without this line, a process that starts behind a dead leader is silent for a whole lease. */
  #logStandbyLine(): void {
    const lease = this.#log.stateOf(this.#role)?.lease
    if (!this.#owesStandbyLine || lease?.kind !== 'lease') return
    this.#owesStandbyLine = false
    const { member: holder, lengthMs: leaseMs } = lease
    this.#services.diagnostics.info(
      { event: standbyEvent, role: this.#role, member: this.#me().memberId, holder, leaseMs },
      `Waiting as a standby for role '${this.#role}': '${holder}' holds a lease of ${leaseMs} ms`,
    )
  }

  /** An exiting process can log nothing, so only a standby can say why its exit did not hand the role over. */
  #logBrake(): void {
    const state = this.#log.stateOf(this.#role)
    if (!this.#logsAsStandby || state?.lease?.kind !== 'lease') return
    const { member: holder, term } = state.lease
    if (term === this.#brakedTerm || !seemsBraked(state.lease, state.registrations)) return
    this.#brakedTerm = term
    const waitMs = Math.round((this.#leaseExpiry() ?? 0) - this.#services.runtime.monotonicNow())
    const fields = { role: this.#role, member: this.#me().memberId, holder, waitMs }
    this.#services.diagnostics.alert(
      fields,
      `'${holder}' has left role '${this.#role}' without resigning, and the standbys wait ${waitMs} ms for its lease to expire. An exit notice does not end a lease within one lease of a takeover from a crash, so that one bad input cannot crash every replica at once; see docs/guides/fail-over.md#hand-over-at-a-crash`,
    )
  }

  #say(outcome: string, reason: string): void {
    this.#saidAt = this.#services.runtime.monotonicNow()
    const { memberId } = this.#services.settings
    this.#services.diagnostics.emit('challenge', { role: this.#role, member: memberId, by: 'rules', outcome, reason })
  }

  /** The deadline of one step that asks the cluster. A step that fails is repeated as long as the campaign goes on. */
  #stepDeadline(): Deadline {
    const { firstReads, settings } = this.#services
    return firstReads.deadline(2 * settings.requestTimeoutMs, { signal: this.#signal })
  }
}

function isTimeout(error: unknown): boolean {
  if (error instanceof RequestFailure) return error.kind === 'timeout'
  return error instanceof Unanswered || (error instanceof Error && isTimeout(error.cause))
}
