/**
 * The transactions of one term: each is filled by its caller, then committed, or aborted where anything failed.
 *
 * A commit is reported only when the broker has confirmed it (I2, confirmed commit), and a response that was lost ends
 * the term (I9, unknown outcome). One transaction at a time: the producer's lane sees to it.
 */
import { coordinationError, isPermanent, withBrokerAdvice } from '../base/errors.js'
import { entryOf } from '../base/maps.js'
import { stateTopicPrefix } from '../format/fleet/state.js'
import { fleetTopic } from '../format/fleet/topic.js'
import { notesPlace, notesTopic } from '../format/notes/topic.js'
import { RequestFailure } from '../kafka/requests/connection.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import { LostMarkers } from '../kafka/requests/lost-markers.js'
import {
  type Appended,
  isFencedFailure,
  type PartitionBuffers,
  type PartitionRecords,
  Transaction,
  TransactionFailure,
} from '../kafka/requests/transaction.js'
import { endTimeoutMs, replicationTimeoutMs, shortEndAdvice } from '../options/timeouts.js'
import type { ClientServices } from '../services/services.js'
import { leaseRecord } from '../topics/coordination-records.js'
import type { Accumulator } from './accumulator.js'
import type { Call } from './call.js'
import { ownTopics } from './own-topics.js'
import { PlacementCheck } from './placement-check.js'
import { refusedError } from './refusals.js'
import type { LeaseTimes, TermIdentity, TermStanding, TermView, WedgeWatch } from './term-view.js'

type WriteDeadline = Required<Pick<Deadline, 'expiresAt' | 'responsesUntil' | 'replicationTimeoutMs'>>

export type Fill<T> = (transaction: Transaction, deadline: WriteDeadline) => Promise<T>

/** Splitting any other call would save no time worth the advice. */
const isLarge = ({ messageCount, bytes }: Call): boolean => messageCount > 1 && bytes > 65_536

/** Whether a connection was refused or reset, which neither a longer lease nor a smaller call would mend. */
function isConnectionFailure(error: unknown): boolean {
  if (error instanceof RequestFailure) return error.kind === 'unreachable' || error.kind === 'closed'
  return error instanceof Error && isConnectionFailure(error.cause)
}

export class Transactions {
  readonly #services: ClientServices
  readonly #won: TermIdentity
  /** For failures that came when the transaction's time was up. */
  readonly #advice = new WeakMap<TransactionFailure, string>()
  readonly #clock: LeaseTimes
  readonly #wedge: WedgeWatch
  readonly #state: TermStanding
  /** The partition of the coordination topic that holds the lease. */
  readonly #partition: number
  readonly #ownTopics: readonly string[]
  readonly #notes: { readonly topic: string; readonly partition: number }
  readonly #lostMarkers: LostMarkers
  readonly #placement: PlacementCheck
  #lastNotesOffset: bigint | undefined
  #hasLargeCall = false
  /** Set once a commit or abort has timed out, which ends the term. */
  #endAdvice = ''

  constructor(services: ClientServices, { won, clock, wedge, state }: TermView) {
    this.#services = services
    this.#won = won
    this.#clock = clock
    this.#wedge = wedge
    this.#state = state
    this.#partition = won.log.partitionOf(won.role)
    this.#ownTopics = ownTopics(services.settings.topic)
    this.#notes = notesPlace(services.settings.topic, won.role)
    this.#lostMarkers = lostMarkersOf(services, won)
    this.#placement = new PlacementCheck(services.cluster, won.role)
  }

  /** The offset of the last record that this term has committed to its role's partition of the notes topic. */
  get lastNotesOffset(): bigint | undefined {
    return this.#lastNotesOffset
  }

  /** The deadline of what the term itself needs: the whole lease, whatever time a caller has. */
  get wholeLease(): Deadline {
    return this.#leaseDeadline(false)
  }

  #leaseDeadline(isRenewal: boolean): Deadline {
    const timeoutMs = replicationTimeoutMs(this.#services.settings, this.#won.policy)
    return { expiresAt: this.#clock.deadline, replicationTimeoutMs: timeoutMs, isRenewal }
  }

  /**
   * Commits the records and offsets of the calls atomically. Their positions are worked out while the broker commits.
   */
  commit(shared: Accumulator): Promise<unknown> {
    const fill: Fill<readonly Appended[]> = (transaction, { expiresAt, responsesUntil, replicationTimeoutMs }) => {
      const entries = this.compressed(shared.entries)
      // The lease goes in the same Produce, which saves a round trip.
      const all = this.#clock.isRenewalHalfDue ? [...entries, this.#leaseEntry()] : entries
      // Group commit waits for an unknown topic outside the lane.
      return this.write(transaction, shared, all, {
        expiresAt,
        responsesUntil,
        replicationTimeoutMs,
        unknownTopicMs: 0,
      })
    }
    return this.run(this.#clock.budgetDeadline, fill, (appended) => shared.appendedAt(appended))
  }

  /** Writes the calls' offsets and `entries`, which begin with those of the calls. @throws TransactionFailure */
  write(
    transaction: Transaction,
    shared: Accumulator,
    entries: readonly (PartitionBuffers | PartitionRecords)[],
    deadline: Deadline,
  ): Promise<readonly Appended[]> {
    this.#hasLargeCall ||= shared.calls.some(isLarge)
    const written = transaction.write(entries, shared.offsets, deadline)
    return shared.layouts.length === 0 ? written : this.#placement.confirm(shared, written, deadline)
  }

  /**
   * Guarded records as the client's option has them. The library's own records are never compressed, so that members of
   * any language can read them.
   */
  compressed(entries: readonly PartitionBuffers[]): readonly PartitionBuffers[] {
    const { compression } = this.#services.settings
    if (compression === undefined) return entries
    return entries.map((entry) => (this.#ownTopics.includes(entry.topic) ? entry : { ...entry, compression }))
  }

  /**
   * Runs one transaction: `fill` writes until the monotonic instant `until`, then it is committed. The transaction also
   * carries the lease where `fill` wrote nothing, so that the broker checks the token in any case (I2, confirmed
   * commit), and where a renewal is more than half due. `meanwhile` is called while the broker commits.
   *
   * @throws what `fill` threw; the reason of the term's end; `COMMIT_UNKNOWN`; a TransactionFailure of records that the
   *   broker refused.
   */
  async run<T>(until: number, fill: Fill<T>, meanwhile?: (result: T) => void): Promise<T> {
    this.#state.throwIfEnded()
    this.#wedge.start(this.#clock.remainingMs)
    try {
      return await this.#runOnce(until, fill, meanwhile)
    } finally {
      this.#wedge.stop()
    }
  }

  /** The error that the caller of a failed send or transaction is given. */
  async explain(error: unknown): Promise<unknown> {
    if (!(error instanceof TransactionFailure)) return error
    if (error.reason.kind === 'fenced') return await this.#state.fence()
    const refusal = error.reason.kind === 'refused' ? error.reason.refusals[0] : undefined
    if (refusal !== undefined) return refusedError(refusal)
    this.#state.endIfExpired()
    if (this.#state.ended !== undefined) return this.#state.ended
    if (isPermanent(error.cause)) return error.cause
    const { role } = this.#won
    const advice = this.#advice.get(error)
    const message = `A transaction of '${role}' was aborted: ${advice === undefined ? withBrokerAdvice(error.message) : error.message + advice}`
    const cause = this.#wedge.error ?? error.cause ?? error
    return coordinationError('TRANSACTION_ABORTED', message, { role }, { cause })
  }

  async #runOnce<T>(until: number, fill: Fill<T>, meanwhile?: (result: T) => void): Promise<T> {
    const { runtime, settings, cluster, diagnostics } = this.#services
    const { epoch } = this.#won
    // Named one by one, because a spread with further fields is slow.
    const { role, member, token, term } = this.#state.fields
    const startedAt = runtime.monotonicNow()
    const transaction = new Transaction(cluster, epoch, this.#lostMarkers)
    const partition = this.#partition
    let outcome = 'aborted'
    this.#hasLargeCall = false
    try {
      const result = await fill(transaction, {
        replicationTimeoutMs: replicationTimeoutMs(settings, this.#won.policy),
        expiresAt: Math.min(until, this.#clock.deadline),
        responsesUntil: this.#clock.responseDeadline,
      })
      const carriesLease = transaction.enlistedAt(settings.topic, partition) !== undefined
      const isRenewal = !transaction.begun
      if (!isRenewal) this.#services.lastWriteAt = startedAt
      if (!carriesLease && (isRenewal || this.#clock.isRenewalHalfDue)) {
        await transaction.send([this.#leaseEntry()], this.#leaseDeadline(isRenewal))
      }
      this.#state.throwIfEnded()
      const committing = transaction.end(true, this.#endDeadline(isRenewal))
      try {
        meanwhile?.(result)
      } finally {
        await committing
      }
      outcome = 'committed'
      this.#lastNotesOffset = transaction.lastOffset(this.#notes.topic, this.#notes.partition) ?? this.#lastNotesOffset
      const leaseSentAt = transaction.enlistedAt(settings.topic, partition)
      const leaseOffset = transaction.lastOffset(settings.topic, partition)
      if (leaseSentAt !== undefined && leaseOffset !== undefined) {
        this.#state.trackLease(leaseOffset, leaseSentAt)
        this.#clock.confirm(leaseSentAt, startedAt)
        const durationMs = runtime.monotonicNow() - startedAt
        const { remainingMs } = this.#clock
        diagnostics.emit('renewed', { role, member, token, term, durationMs, remainingMs })
      }
      return result
    } catch (error) {
      if (error instanceof TransactionFailure && error.reason.kind === 'commit-unknown') outcome = 'unknown'
      const isLate = runtime.monotonicNow() >= this.#clock.budgetDeadline
      if (error instanceof TransactionFailure && isLate && !isConnectionFailure(error)) {
        const limitMs = Math.max(0, Math.round(until - startedAt))
        const check = 'check that the brokers are up and reachable'
        const advice = this.#hasLargeCall
          ? `send less in one call, or raise leaseMs; also ${check}`
          : `${check}, or raise leaseMs`
        this.#advice.set(error, `; it had ${limitMs} ms, so ${advice}`)
      }
      throw await this.#abort(transaction, error)
    } finally {
      const own = this.#ownTopics.reduce((sum, topic) => sum + transaction.recordsIn(topic), 0)
      diagnostics.emit('transaction', {
        role,
        member,
        token,
        term,
        outcome,
        records: transaction.recordCount,
        guardedRecords: transaction.recordCount - own,
        durationMs: runtime.monotonicNow() - startedAt,
      })
      // A tainted epoch begins no further transaction (I9, unknown outcome). The caller gets the true outcome of this
      // one.
      if (epoch.taint !== undefined && !this.#state.isFenced) this.#state.endInDoubt(epoch.taint + this.#endAdvice)
    }
  }

  #leaseEntry(): PartitionRecords {
    const { runtime, settings } = this.#services
    const { role, policy, incarnation, token, term, beganAt } = this.#won
    const author = { role, memberId: settings.memberId, incarnation }
    const record = leaseRecord(author, { token, term, beganAt, leaseMs: policy.leaseMs }, runtime)
    return { topic: settings.topic, partition: this.#partition, records: [record] }
  }

  /** The deadline of EndTxn, which is later than that of other requests: giving up on its response ends the term. */
  #endDeadline(isRenewal: boolean): Deadline {
    const timeoutMs = endTimeoutMs(this.#services.settings)
    return {
      expiresAt: this.#clock.deadline,
      replicationTimeoutMs: timeoutMs,
      onNoResponse: this.#endTimedOut,
      isRenewal,
    }
  }

  readonly #endTimedOut = (): void => {
    const { runtime, settings } = this.#services
    // A request that the lease's end has cut short would have had no more time without the option.
    if (runtime.monotonicNow() < this.#clock.deadline) this.#endAdvice = shortEndAdvice(settings)
  }

  /** Aborts the transaction in which `error` was thrown. Returns the error for its caller. */
  async #abort(transaction: Transaction, error: unknown): Promise<unknown> {
    const state = this.#state
    if (error instanceof TransactionFailure) {
      state.trackFailure(error)
      if (error.reason.kind === 'fenced') return await state.fence()
      if (error.reason.kind === 'commit-unknown') {
        const { role } = this.#won
        const unknown = coordinationError('COMMIT_UNKNOWN', error.message + this.#endAdvice, { role }, { cause: error })
        state.endInDoubt(`the outcome of a commit is unknown${this.#endAdvice}`, unknown)
        return unknown
      }
    }
    state.endIfExpired()
    if (state.isUp) {
      try {
        await transaction.end(false, this.#endDeadline(false))
      } catch (abortError) {
        if (isFencedFailure(abortError)) {
          const fenced = await state.fence()
          return error instanceof TransactionFailure ? fenced : error
        }
        state.endInDoubt(`Kafka did not confirm the abort of a transaction${this.#endAdvice}`, abortError)
      }
    }
    if (!(error instanceof TransactionFailure)) return error
    if (state.isFenced) return await state.fence()
    // Group commit needs the refusal itself, to tell the senders at fault from the others.
    return error.reason.kind === 'refused' ? error : await this.explain(error)
  }
}

/**
 * The check for lost markers covers notes, positions and the state of entities. A lease needs no check, because it
 * replaces an older one that its commit takes along. The rows of a fleet are read back before their commit, and are
 * checked there.
 */
function lostMarkersOf({ cluster, settings, memory, diagnostics }: ClientServices, won: TermIdentity): LostMarkers {
  const { role, epoch } = won
  const notes = notesTopic(settings.topic)
  const fleet = fleetTopic(settings.topic)
  const state = stateTopicPrefix(settings.topic)
  return new LostMarkers({
    cluster,
    idAndEpoch: epoch.idAndEpoch,
    lastCommits: entryOf(memory.lastCommits, role, () => new Map()),
    covers: (topic, isGuarded) => topic === notes || (isGuarded && topic === fleet) || topic.startsWith(state),
    found: ({ topic, partition }, offset) => {
      diagnostics.emit('healed', { transactionalId: role, topic, partition, cause: 'lost-marker' })
      diagnostics.warn(
        { role, topic, partition, offset: String(offset), transactionalId: role },
        `Aborting the transaction of '${role}' at offset ${offset} of ${topic}-${partition}, because Kafka has left it without a marker. Its records may have been acknowledged; the runbook is in docs/operations/runbooks.md#hanging-transactions`,
        'hanging-transaction',
      )
    },
  })
}
