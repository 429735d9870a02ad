/**
 * The engine of a term that this process leads. Users get its handle, `leadership.ts`.
 *
 * It decides the order: all transactions of the term go through one lane, and a due renewal goes first.
 * `term-transactions.ts` runs them, `renewals.ts` renews the lease, and `term-state.ts` knows whether the term goes on.
 */

import { withCallerLines } from '../../base/caller-lines.js'
import { type CoordinationError, coordinationError, isCoordinationError } from '../../base/errors.js'
import { type FailingCalls, isCallersDoing } from '../../base/failing-calls.js'
import { checkWork } from '../../base/option-checks.js'
import { isCalledWithin, trackCallback } from '../../base/reentrancy.js'
import { workTimeoutMs } from '../../base/work-timeout.js'
import { Stalls } from '../../consumer/stalls.js'
import type { MemberId, Role } from '../../format/names.js'
import { notesTopic } from '../../format/notes/topic.js'
import { stampHeaders } from '../../format/stamp.js'
import type { FencingToken } from '../../format/token.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { metadataLagMs } from '../../kafka/requests/metadata.js'
import type { ProducerPair } from '../../kafka/requests/mint.js'
import { maxBatchBytes, missingPermissionIn, type Transaction } from '../../kafka/requests/transaction.js'
import { type EncodedStamp, encodeStamp, noStamp } from '../../kafka/wire/bytes/record-buffer.js'
import { checkCallOptions } from '../../options/call-options.js'
import type { Sendable } from '../../producer/codec.js'
import { GroupCommit, type GroupCommitter } from '../../producer/group-commit.js'
import { GuardedTransaction, type TransactionScope } from '../../producer/guarded-transaction.js'
import { Lane } from '../../producer/lane.js'
import { checkNotOwn, ownTopics } from '../../producer/own-topics.js'
import { ParkedCalls } from '../../producer/parked-calls.js'
import { type GuardedRecord, type PreparedSend, prepareSend, type RecordPosition } from '../../producer/records.js'
import { type Caller, type PreparedCall, prepareCall, rejectCall, type SendOptions } from '../../producer/send-call.js'
import { SendQueue } from '../../producer/send-queue.js'
import { TopicWaits } from '../../producer/topic-waits.js'
import { tracedSend } from '../../producer/traced-send.js'
import { TransactionSize } from '../../producer/transaction-size.js'
import { UserCall } from '../../producer/user-call.js'
import type { TermHealth } from '../../services/health.js'
import { rememberEndedToken } from '../../services/role-memory.js'
import type { ClientServices, Services } from '../../services/services.js'
import { isTraced, traced } from '../../telemetry/tracing.js'
import { resignedError } from '../term-errors.js'
import { lossError } from './fence-inquiry.js'
import { LeaseClock } from './lease-clock.js'
import { Renewals } from './renewals.js'
import { seal, vacateSealed } from './resignation.js'
import { type TermNotes, termNotes, withNote } from './term-notes.js'
import { TermState } from './term-state.js'
import { TermTransactions } from './term-transactions.js'
import { WedgeDetector } from './wedge-detector.js'
import type { WonTerm } from './won-term.js'

/**
 * The result of `resign`: `resigned` if this call invalidated the token, `already-ended` if the term had ended before.
 */
export type ResignOutcome = 'resigned' | 'already-ended'

export class Term {
  readonly role: Role
  readonly memberId: MemberId
  readonly token: FencingToken
  /** The ordered fencing number. */
  readonly number: bigint
  /** The waits of the term's read loops. */
  readonly stalls: Stalls

  readonly #services: ClientServices
  readonly #won: WonTerm
  readonly #lane: Lane
  readonly #clock: LeaseClock
  readonly #wedge: WedgeDetector
  readonly #state: TermState
  readonly #transactions: TermTransactions
  readonly #renewals: Renewals
  readonly #parked = new ParkedCalls()
  readonly #topicWaits: TopicWaits
  readonly #sends: SendQueue
  readonly #writes: FailingCalls
  readonly #transactionSize: TransactionSize
  /** The headers that name this term in each guarded record. */
  readonly #stamp: EncodedStamp
  readonly #ownTopics: readonly string[]
  /** Behind `signal`: it aborts when the term ends, and before that when the caller of `lead` aborts. */
  readonly #work = new AbortController()
  readonly #over = new AbortController()
  readonly #unlisten: readonly (() => void)[]
  readonly #onEnd: () => void
  #lastSendWithNote: Promise<unknown> | undefined
  #isLookupInFlight = false
  #resigning: Promise<ResignOutcome> | undefined
  /** Of the next call. It begins at random, so that terms spread their messages without a key over the partitions. */
  #nextNumber: number

  /** Made by the client from a term that was won. `onEnd` is called once, when the term has ended. */
  constructor(services: ClientServices, won: WonTerm, onEnd: () => void) {
    const { runtime, settings } = services
    this.role = won.role
    this.memberId = settings.memberId
    this.token = won.token
    this.number = won.term
    this.#services = services
    this.#won = won
    this.#onEnd = onEnd
    this.stalls = new Stalls({ role: won.role }, runtime, services.diagnostics)
    this.#writes = services.health.writesOf(won.role, won.policy.leaseMs)
    this.#nextNumber = Math.floor(runtime.random() * 2 ** 16)
    this.#transactionSize = new TransactionSize(runtime, won.policy.renewIntervalMs)
    this.#stamp = settings.stampRecords ? encodeStamp(stampHeaders(won)) : noStamp
    this.#ownTopics = ownTopics(settings.topic)
    this.#lane = new Lane(() => this.#renewals.job())
    this.#sends = new SendQueue({
      runtime,
      lane: this.#lane,
      maxBytesInLane: settings.maxQueuedBytes,
      backlog: services.backlog,
      writes: this.#writes,
      newGroup: () => this.#newGroup(),
      nextNumber: () => this.#nextNumber++,
    })
    this.#topicWaits = new TopicWaits({
      metadata: services.metadata,
      runtime,
      requestTimeoutMs: settings.requestTimeoutMs,
      notesTopic: notesTopic(settings.topic),
      openNotes: () => services.notes.open(won.role, this.#over.signal),
      signal: this.#over.signal,
      ended: () => this.#lane.add(this.#parked.release(this.#newGroup())),
    })
    this.#clock = new LeaseClock(runtime, won.policy, won.leaseSentAt, {
      renewalDue: () => this.#lane.wake(),
      late: (sinceConfirmedMs) =>
        services.diagnostics.emit('renewal-late', { ...this.#state.fields, sinceConfirmedMs }),
      expired: () => this.#state.endIfExpired(),
    })
    this.#wedge = new WedgeDetector(services, won.role, this.#over.signal, (error) =>
      services.diagnostics.warn({ ...this.#state.fields, err: error }, error.message),
    )
    this.#state = new TermState(services, won, this.#clock, this.#wedge, (error) => this.#windUp(error))
    this.#transactions = new TermTransactions(services, won, this.#clock, this.#wedge, this.#state)
    this.#renewals = new Renewals(services, this.#clock, this.#state, this.#transactions)
    const unlistenLog = won.log.listen(won.role, {
      isPatient: true,
      changed: () => this.#changed(),
      topicChanged: (error) => this.#state.end(error),
    })
    this.#unlisten = [unlistenLog, services.clockJumps.listen(() => this.#renewNow())]
  }

  /** Starts the renewals; called once, when the client knows of the handle. */
  begin(): void {
    this.#services.diagnostics.emit('acquired', { ...this.#state.fields, ...this.#won.split })
    this.#clock.start()
    this.#changed()
  }

  get services(): Services {
    return this.#services
  }

  get signal(): AbortSignal {
    return this.#work.signal
  }

  remainingMs(): number {
    if (!this.#state.isUp) return 0
    const { remainingMs } = this.#clock
    if (remainingMs === 0) this.#renewNow()
    return remainingMs
  }

  send<Value>(records: Sendable<Value>, options: SendOptions): Promise<readonly RecordPosition[]> {
    const { diagnostics } = this.#services
    if (!isTraced(diagnostics, 'write')) return this.#send(records, options)
    return tracedSend(diagnostics, this.#state.fields, records, (given) => this.#send(given, options))
  }

  #send(records: Sendable, options: SendOptions): Promise<readonly RecordPosition[]> {
    let prepared: PreparedCall
    try {
      this.throwIfClosed('send')
      prepared = this.#prepareCall(records, options)
    } catch (error) {
      return Promise.reject(error)
    }
    const { backlog } = this.#services
    if (!this.#sends.isEmpty && backlog.isFullFor(prepared)) return backlog.refuse()
    const sent = new Promise<readonly RecordPosition[]>((resolve, reject) =>
      this.#sends.add(prepared, new UserCall(this.#state, resolve, reject)),
    )
    if (!prepared.hasNote) return sent
    this.#lastSendWithNote = sent.catch(() => undefined)
    // A promise of its own, so that a rejection which the caller ignores is still reported as unhandled.
    return sent.then()
  }

  /** As `send`, for a call with any stamp, such as an entity's. The caller may be told before this returns. */
  sendPrepared(prepared: PreparedCall, caller: Caller): void {
    try {
      this.throwIfClosed('send')
    } catch (error) {
      rejectCall({ prepared, caller }, error)
      return
    }
    this.#sends.add(prepared, caller)
  }

  transact<T>(
    work: (transaction: TransactionScope) => Promise<T>,
    options: { timeoutMs?: number | undefined },
  ): Promise<T> {
    return this.#traced('transact', () => this.#transact(work, options))
  }

  async #transact<T>(
    work: (transaction: TransactionScope) => Promise<T>,
    options: { timeoutMs?: number | undefined },
  ): Promise<T> {
    this.throwIfClosed('transact')
    checkWork(work)
    checkCallOptions('transact', options)
    const { timeoutMs } = options
    // The lane runs in the async context of whoever woke it. The callback must run in the context of this call.
    const { run, end } = trackCallback(this, work)
    let thrown: unknown
    const runAndNote = async (transaction: TransactionScope): Promise<T> => {
      try {
        return await run(transaction)
      } catch (error) {
        thrown = error
        throw error
      }
    }
    try {
      const transaction = new Promise<T>((resolve, reject) => {
        this.#lane.add({
          run: () =>
            this.#runWork(runAndNote, timeoutMs ?? Number.POSITIVE_INFINITY)
              .finally(end)
              .then(resolve, reject),
          refuse: reject,
        })
      })
      return await this.#noted('transactions', transaction)
    } catch (error) {
      throw error === thrown ? error : withCallerLines(error, this.ended)
    }
  }

  renew(): Promise<void> {
    return this.#traced('renew', async () => {
      this.throwIfClosed('renew')
      try {
        const renewed = this.#renewals.next()
        this.#lane.wake()
        await renewed
      } catch (error) {
        throw withCallerLines(error, this.ended)
      }
    })
  }

  /** The role's rows in the notes topic. */
  get notes(): TermNotes {
    return termNotes(
      this.#services,
      this.#won,
      {
        transact: (fill) => this.runTransaction(fill),
        lastOffset: () => this.#transactions.lastNotesOffset,
        lastSend: this.#lastSendWithNote,
      },
      this.#over.signal,
    )
  }

  resign(): Promise<ResignOutcome> {
    // Once the term has ended nothing would wait, and listeners of `signal` may run within `transact`.
    if (isCalledWithin(this) && this.ended === undefined) {
      return Promise.reject(
        coordinationError('TRANSACTION_ABORTED', 'resign() was called inside transact(); call it after', {
          role: this.role,
        }),
      )
    }
    this.#resigning ??= this.#traced('resign', () => this.#resign())
    return this.#resigning
  }

  /**
   * Runs `fill` in a transaction of its own when its turn comes. The transaction is committed when `fill` returns and aborted when it
   * throws, and `fill` may read what it wrote before it decides.
   *
   * @throws as `transact`; what `fill` threw.
   */
  async runTransaction<T>(fill: (transaction: Transaction, deadline: Deadline) => Promise<T>): Promise<T> {
    this.throwIfClosed('runTransaction')
    return await this.#noted(
      "writes to the library's topics",
      new Promise<T>((resolve, reject) => {
        const run = (): Promise<void> =>
          this.#transactions
            .run(this.#clock.budgetDeadline, fill)
            .catch(async (error: unknown) => {
              throw missingPermissionIn(error) ?? (await this.#transactions.explain(error))
            })
            .then(resolve, reject)
        this.#lane.add({ run, refuse: reject })
      }),
    )
  }

  /** Notes the end of a transaction for `health`. A callback's own error is no failure: it may throw to abort. */
  async #noted<T>(subject: string, transaction: Promise<T>): Promise<T> {
    const beganAt = this.#services.runtime.monotonicNow()
    try {
      const result = await transaction
      this.#writes.succeeded(() => subject)
      return result
    } catch (error) {
      if (isCoordinationError(error) && !isCallersDoing(error)) this.#writes.failed(subject, error, beganAt)
      throw error
    }
  }

  /** Aborts `signal` while the term goes on, because the caller of `lead` wants the work to stop. */
  abortWork(reason: unknown): void {
    this.#work.abort(reason)
  }

  throwIfEnded(): void {
    this.#state.throwIfEnded()
  }

  /** Why the term ended, or undefined while it goes on. */
  get ended(): CoordinationError | undefined {
    return this.#state.ended
  }

  get isResigning(): boolean {
    return this.#resigning !== undefined
  }

  get health(): TermHealth {
    const { remainingMs, confirmedMsAgo } = this.#clock
    const { isUp, lastFailure } = this.#state
    const now = this.#services.runtime.monotonicNow()
    return {
      memberId: this.memberId,
      token: this.token,
      term: this.number,
      remainingMs: isUp ? remainingMs : 0,
      confirmedMsAgo,
      lastFailure: lastFailure === undefined ? undefined : { error: lastFailure.error, msAgo: now - lastFailure.at },
      problem: this.#writes.problem ?? this.#backlogProblem ?? this.stalls.problem,
    }
  }

  /** One slow transaction is no backlog. */
  get #backlogProblem(): string | undefined {
    const { bytes, waitedMs } = this.#sends.backlog
    const patienceMs = workTimeoutMs(this.leaseMs)
    const isLong = waitedMs > patienceMs / 2 && bytes > this.#transactionSize.bytes
    return (
      this.#services.backlog.problemWithin(patienceMs) ??
      (isLong
        ? `its sends have a backlog of ${bytes} bytes, and the oldest has waited ${Math.round(waitedMs)} ms`
        : undefined)
    )
  }

  /** For how long others still hold back by the last confirmed lease, in ms, also after the term has ended. */
  get leaseRestMs(): number {
    return this.#clock.remainingMs
  }

  /** Length of a lease of this term, in ms. */
  get leaseMs(): number {
    return this.#won.policy.leaseMs
  }

  /** Ends the term without a request to the cluster, because the client is closed. */
  abandon(error: CoordinationError): void {
    this.#state.end(error)
  }

  /** Ends the term because something that it wrote is in doubt; the next mint decides. */
  abandonInDoubt(why: string, cause: unknown): void {
    this.#state.endInDoubt(why, cause)
  }

  #traced<T>(name: 'transact' | 'renew' | 'resign', operation: () => Promise<T>): Promise<T> {
    return traced(this.#services.diagnostics, name, this.#state.fields, operation)
  }

  /** @throws if the term has ended or is being resigned, and within `transact`, where `call` would wait for itself. */
  throwIfClosed(call: string): void {
    if (isCalledWithin(this)) {
      throw coordinationError(
        'TRANSACTION_ABORTED',
        `${call}() was called inside transact() of '${this.role}'; use the transaction it was given`,
        { role: this.role },
      )
    }
    this.#state.throwIfEnded()
    if (this.#resigning !== undefined) throw resignedError(this.#state.details)
  }

  #prepareCall(records: Sendable, options: SendOptions): PreparedCall {
    const call = prepareCall(records, options, this.#stamp, this.#prepare)
    return options.note === undefined ? call : withNote(this.#services, this.#won, call, options.note)
  }

  /** A transaction can neither wait for a parked call, which needs the lane, nor overtake it. */
  #prepareInTransact(records: Sendable, options: SendOptions): PreparedCall {
    const call = this.#prepareCall(records, options)
    if (!this.#parked.blocks(call)) return call
    const { role } = this
    const message = `A transaction of '${role}' was aborted: it would overtake an earlier send() that waits for its topic; await that send first`
    throw coordinationError('TRANSACTION_ABORTED', message, { role })
  }

  readonly #prepare = (record: GuardedRecord, stamp: EncodedStamp): PreparedSend => {
    const prepared = prepareSend(record, stamp, this.#services.runtime)
    checkNotOwn(prepared.topic, this.#ownTopics)
    return prepared
  }

  #newGroup(): GroupCommit {
    const committer: GroupCommitter = {
      commit: (entries, offsets, appended) => this.#transactions.commit(entries, offsets, appended),
      partitionCount: (topic, atLeast) => this.#partitionCount(topic, atLeast),
      knownPartitionCount: (topic) => this.#topicWaits.knownPartitionCount(topic),
      maxBatchBytes: (topic) => maxBatchBytes(this.#won.epoch, topic),
      parking: this.#parked,
      waits: this.#topicWaits,
    }
    return new GroupCommit(committer, this.#transactionSize)
  }

  #partitionCount(topic: string, atLeast: number): Promise<number> {
    const { runtime, settings } = this.#services
    const expiresAt = Math.min(runtime.monotonicNow() + settings.requestTimeoutMs, this.#clock.deadline)
    return this.#topicWaits.partitionCount(topic, atLeast, expiresAt)
  }

  async #runWork<T>(work: (transaction: TransactionScope) => Promise<T>, timeoutMs: number): Promise<T> {
    const { runtime, diagnostics } = this.#services
    const until = Math.min(this.#clock.budgetDeadline, runtime.monotonicNow() + timeoutMs)
    const run = this.#transactions.run(until, async (transaction, deadline) => {
      // A wait for a topic takes half of the time that is left, so that a missing one is reported before the time is up.
      const halfOfRestMs = (): number => (until - runtime.monotonicNow()) / 2
      const unknownTopicMs = Math.min(metadataLagMs, halfOfRestMs())
      const scope = new GuardedTransaction(
        this.role,
        transaction,
        { ...deadline, unknownTopicMs },
        {
          trace: (records, send) =>
            tracedSend(diagnostics, { ...this.#state.fields, isInTransact: true }, records, send),
          prepare: (records, options) => this.#prepareInTransact(records, options),
          maxBatchBytes: (topic) => maxBatchBytes(this.#won.epoch, topic),
          partitionCount: (topic, atLeast) =>
            this.#topicWaits.within(topic, runtime.monotonicNow() + halfOfRestMs(), () =>
              this.#partitionCount(topic, atLeast),
            ),
          nextNumber: () => this.#nextNumber++,
          compressed: (entries) => this.#transactions.compressed(entries),
          explain: (error) => this.#transactions.explain(error),
        },
      )
      const halfway = runtime.setTimer(halfOfRestMs(), () =>
        diagnostics.warn(this.#state.fields, 'a transact() callback has used half of its time'),
      )
      try {
        return await scope.run(() => work(scope), runtime, this.#over.signal)
      } finally {
        halfway.cancel()
      }
    })
    return await run.catch(async (error: unknown) => {
      throw await this.#transactions.explain(error)
    })
  }

  #renewNow(): void {
    if (this.ended !== undefined || this.#resigning !== undefined) return
    if (!this.#clock.isRenewalDue) this.#clock.renewIn(0)
    this.#lane.wake()
  }

  /** Called in the tick in which records of the role were folded. */
  #changed(): void {
    if (!this.#state.isUp) return
    const seen = this.#state.seenInLog()
    switch (seen?.kind) {
      case 'superseded':
      case 'fenced': {
        // During a resignation, the answer to the seal shows whether somebody minted first.
        const error = lossError(this.#state.details, seen)
        if (error !== undefined && this.#resigning === undefined) this.#state.end(error)
        break
      }
      case 'lookup':
        void this.#confirmCandidates()
        break
      case 'renew':
        this.#renewNow()
        break
      case undefined:
        break
    }
  }

  /** Asks the coordinator which producer id is the role's, since a lease under a new id counts only then (I7). */
  async #confirmCandidates(): Promise<void> {
    if (this.#isLookupInFlight) return
    this.#isLookupInFlight = true
    try {
      const lookup = await this.#services.minting.describeTransaction(this.role, {
        expiresAt: this.#clock.deadline,
        signal: this.#over.signal,
      })
      this.#won.log.applyLookup(this.role, lookup)
    } catch {
      // A renewal makes the broker decide instead.
      this.#isLookupInFlight = false
      this.#renewNow()
      return
    }
    this.#isLookupInFlight = false
    // Records that arrived meanwhile may need another lookup.
    this.#changed()
  }

  #windUp(error: CoordinationError): void {
    this.#clock.stop()
    for (const unlisten of this.#unlisten) unlisten()
    this.#lane.stop(error)
    this.#sends.refuseWaiting()
    this.#renewals.refuse(error)
    if (error.code !== 'RESIGNED') {
      const { memory, diagnostics } = this.#services
      rememberEndedToken(memory, this.role, this.token)
      diagnostics.emit('lost', { ...this.#state.fields, code: error.code, error })
      // Before the signals abort: their listeners may call `acquire` for the role in the same tick.
      this.#onEnd()
    }
    this.#over.abort(error)
    this.#work.abort(error)
  }

  async #resign(): Promise<ResignOutcome> {
    const { runtime, diagnostics } = this.#services
    const startedAt = runtime.monotonicNow()
    // `resign` sets `#resigning` in this tick, which stops the intake of writes. Only then is the rest waited for.
    await Promise.resolve()
    if (this.ended !== undefined) return 'already-ended'
    // A parked call may wait for longer than the lease, so renewals go on until all calls have settled.
    await this.#sends.drained()
    this.#clock.stopRenewals()
    const outcome = await this.#sealAndVacate()
    if (outcome === 'resigned') this.#onEnd()
    diagnostics.emit('resigned', { ...this.#state.fields, durationMs: runtime.monotonicNow() - startedAt, outcome })
    return outcome
  }

  async #sealAndVacate(): Promise<ResignOutcome> {
    await this.#lane.drained()
    if (this.ended !== undefined) return 'already-ended'
    const deadline = this.#transactions.wholeLease
    let sealed: ProducerPair | undefined
    try {
      const sealing = (): Promise<ProducerPair | undefined> => seal(this.#services, this.#won, deadline)
      sealed = await this.#wedge.during(this.#clock.remainingMs, sealing)
    } catch (error) {
      this.#state.noteFailure(error)
      this.#state.endInDoubt('the seal of its resignation was not answered', error)
      return 'already-ended'
    }
    if (sealed === undefined) {
      await this.#state.fence()
      return 'already-ended'
    }
    this.#state.end(resignedError(this.#state.details))
    await vacateSealed(this.#services, this.#won, sealed, deadline).catch((error: unknown) => {
      // The token is dead all the same. The next member waits until the lease has expired.
      const message = 'the tombstone of a resignation was not confirmed'
      this.#services.diagnostics.warn({ ...this.#state.fields, err: error }, message)
    })
    return 'resigned'
  }
}
