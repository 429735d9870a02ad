/**
 * The coordination topic as this process knows it: the state of each role, kept up to date, and listeners to its
 * changes.
 *
 * The tailer delivers the records, and `election/role-state.ts` folds them into a role's state. Nothing is decided
 * here.
 */
import { type CoordinationError, coordinationError } from '../base/errors.js'
import { withSignal } from '../base/linked-signal.js'
import { entryOf } from '../base/maps.js'
import type { Runtime } from '../base/runtime.js'
import { readRecord } from '../election/record.js'
import {
  applyLookup,
  applyRecord,
  emptyRoleState,
  type Finding,
  forgetBelow,
  isErased,
  nameProducer,
  newestLeaseOffset,
  type RoleState,
  withKnownReceipts,
} from '../election/role-state.js'
import { applyRuns } from '../election/skipped-renewals.js'
import { foreignAdvice, isSameBytes } from '../format/bytes.js'
import { encodeKey } from '../format/key.js'
import type { Role } from '../format/names.js'
import { rolePartition } from '../format/partition.js'
import { type Deadline, withoutSignal } from '../kafka/requests/deadline.js'
import type { TransactionLookup } from '../kafka/requests/epoch-bump.js'
import type { Diagnostics } from '../telemetry/diagnostics.js'
import { formerCountOf } from './former-partition-count.js'
import type { SettledRecord } from './read/markers.js'
import type { EndReached, PartitionReader } from './read/partition-reader.js'
import type { Tailer } from './read/tailer.js'

interface PartitionFold {
  roles: Map<Role, RoleState>
  /** While the partition is read from the start: the states from before. Undefined otherwise. */
  before: ReadonlyMap<Role, RoleState> | undefined
  /**
   * Monotonic instant since which records are seen as they are written: when the newest read from the start reached the
   * end.
   */
  liveSince: number | undefined
  /**
   * Leases that had been seen as they were written before the partition was read again, and the `liveSince` of then.
   */
  watched: ReadonlyMap<Role, { readonly offset: bigint; readonly since: number }>
  /** The states that the last search for erased roles found, and its monotonic instant. */
  erased: { readonly states: ReadonlySet<RoleState>; readonly at: number }
}

/** Each process of a fleet has a role of a new name. So the log drops roles of which only tombstones are left. */
export interface Forgetting {
  /** For how long such a role must have been unchanged. */
  readonly afterMs: number
  keeps(role: Role): boolean
  forgotten(role: Role): void
}

interface RoleListener {
  /** Whether `changed` may be called some milliseconds later. Default false. */
  readonly mayLag?: boolean
  readonly changed: () => void
  /** The topic was deleted, made again or given partitions: no state is known any more. `error` is `TOPIC`. */
  readonly topicChanged: (error: CoordinationError) => void
}

export interface LogListener extends Pick<RoleListener, 'mayLag'> {
  /** Records of the role were folded, or its state became unknown or known. */
  changed(role: Role): void
  /** The role has long been vacant, and its state was dropped. */
  forgotten?(role: Role): void
  topicChanged(error: CoordinationError): void
}

export class CoordinationLog {
  readonly partitions: number
  readonly #tailer: Tailer
  readonly #runtime: Runtime
  readonly #diagnostics: Diagnostics
  readonly #forgetting: Forgetting | undefined
  readonly #folds = new Map<number, PartitionFold>()
  readonly #listeners = new Map<Role, Set<RoleListener>>()
  readonly #listenersToAll = new Set<LogListener>()
  /** How many listeners must hear of each record at once. */
  #urgentCount = 0
  /** A member reads the brokers' time from its own lease, for each message. */
  #lastPlaced: { readonly role: Role; readonly partition: number } | undefined
  #topicChange: CoordinationError | undefined

  constructor(tailer: Tailer, runtime: Runtime, diagnostics: Diagnostics, forgetting?: Forgetting) {
    this.#forgetting = forgetting
    this.#tailer = tailer
    this.partitions = tailer.partitionCount
    this.#runtime = runtime
    this.#diagnostics = diagnostics
  }

  /**
   * The role's state; an empty state if the topic has no record of the role. Undefined = not known: its partition is
   * being read from the start, or the topic has changed.
   */
  stateOf(role: Role): RoleState | undefined {
    if (this.#topicChange !== undefined) return undefined
    const fold = this.#folds.get(this.partitionOf(role))
    if (fold === undefined || fold.before !== undefined) return undefined
    return fold.roles.get(role) ?? emptyRoleState(role)
  }

  /**
   * Offset of the newest record that was read under the role's lease key, whether it counts, does not count, or still
   * awaits its marker; -1 if there is none. Undefined while the role's state is not known.
   */
  newestLeaseOffset(role: Role): bigint | undefined {
    const state = this.stateOf(role)
    if (state === undefined) return undefined
    let newest = newestLeaseOffset(state)
    for (const offset of this.leaseOffsetsWithoutMarker(role)) if (offset > newest) newest = offset
    return newest
  }

  leaseOffsetsWithoutMarker(role: Role): readonly bigint[] {
    return this.leasesWithoutMarker(role).map(({ offset }) => offset)
  }

  /** The records under the role's lease key whose markers were not read yet. */
  leasesWithoutMarker(role: Role): readonly SettledRecord[] {
    const leaseKey = encodeKey({ kind: 'lease', role })
    return [...this.#tailer.openTransactions(this.partitionOf(role)).values()]
      .flatMap((batches) => batches.flatMap(({ records }) => records))
      .filter(({ key }) => key !== null && isSameBytes(key, leaseKey))
  }

  partitionOf(role: Role): number {
    if (this.#lastPlaced?.role !== role) this.#lastPlaced = { role, partition: rolePartition(role, this.partitions) }
    return this.#lastPlaced.partition
  }

  /** Monotonic instant since which this process sees the role's records as they are written; undefined before that. */
  liveSince(role: Role): number | undefined {
    const fold = this.#folds.get(this.partitionOf(role))
    const watched = fold?.watched.get(role)
    return watched !== undefined && watched.offset === fold?.roles.get(role)?.lease?.offset
      ? watched.since
      : fold?.liveSince
  }

  /** Monotonic instant of the last error of the role's partition. */
  lastErrorAt(role: Role): number | undefined {
    return this.#tailer.lastErrorAt(this.partitionOf(role))
  }

  /** Monotonic instant of the last good response of the role's partition. */
  lastResponseAt(role: Role): number | undefined {
    return this.#tailer.lastResponseAt(this.partitionOf(role))
  }

  /** @throws `TOPIC` once the topic was deleted, made again or given partitions. */
  throwIfTopicChanged(): void {
    if (this.#topicChange !== undefined) throw this.#topicChange
  }

  /** Tails the role's partition, asks for its end now, and resolves when that was read. */
  async readToEnd(role: Role, deadline: Deadline): Promise<EndReached> {
    this.throwIfTopicChanged()
    return await this.#readToEnd(this.partitionOf(role), deadline)
  }

  /**
   * Resolves when the tailer has read the role's partition up to the record at `offset`, whether or not that
   * is committed.
   */
  async readTo(role: Role, offset: bigint, deadline: Deadline): Promise<void> {
    this.throwIfTopicChanged()
    await this.#tailer.readTo(this.partitionOf(role), offset, deadline)
    this.throwIfTopicChanged()
  }

  /**
   * Tails the partitions of the roles, or all (undefined), asks for their ends now, and resolves when all were read.
   */
  async readAllToEnd(roles: Iterable<Role> | undefined, deadline: Deadline): Promise<void> {
    this.throwIfTopicChanged()
    const partitions =
      roles === undefined ? Array(this.partitions).keys() : new Set([...roles].map((role) => this.partitionOf(role)))
    await this.#readEachToEnd([...partitions], deadline)
  }

  /**
   * Reads every partition that was never read to its end. For a role that the coordinator knows and whose own partition
   * is empty: it may lie elsewhere, because the partition count was changed.
   *
   * @throws `TOPIC` where that is so.
   */
  async readElsewhere(deadline: Deadline): Promise<void> {
    const isUnread = (partition: number): boolean => this.#folds.get(partition)?.liveSince === undefined
    await this.#readEachToEnd([...Array(this.partitions).keys()].filter(isUnread), deadline)
  }

  /** The roles that have any record in the tailed partitions. */
  knownRoles(): readonly Role[] {
    return [...this.#folds.values()].flatMap(({ roles, before }) => [...(before ?? roles).keys()])
  }

  async #readEachToEnd(partitions: readonly number[], deadline: Deadline): Promise<void> {
    // The signal goes to the wait for all, so that it gets one listener and not one for each partition.
    const ofEach = withoutSignal(deadline)
    await withSignal(Promise.all(partitions.map((partition) => this.#readToEnd(partition, ofEach))), deadline.signal)
  }

  async #readToEnd(partition: number, deadline: Deadline): Promise<EndReached> {
    if (!this.#folds.has(partition)) {
      const erased = { states: new Set<RoleState>(), at: this.#runtime.monotonicNow() }
      const fold: PartitionFold = {
        roles: new Map(),
        before: undefined,
        liveSince: undefined,
        watched: new Map(),
        erased,
      }
      this.#folds.set(partition, fold)
      this.#tailer.tail(partition, this.#reader(partition, fold))
    }
    const reached = await this.#tailer.readToEnd(partition, deadline)
    this.throwIfTopicChanged()
    return reached
  }

  /**
   * Ends everything that rests on the log where the roles of the partition were written with another partition count.
   */
  #checkPlacement(partition: number, { roles }: PartitionFold): void {
    const written = [...roles].filter(
      ([, { lease, registrations, candidates }]) =>
        lease !== undefined || registrations.length > 0 || candidates.length > 0,
    )
    const former = formerCountOf(
      written.map(([role]) => role),
      partition,
      this.partitions,
    )
    if (former === undefined) return
    const { topic } = this.#tailer
    const before = former.partitions === undefined ? 'a different count' : `${former.partitions} partitions`
    const wanted = former.partitions === undefined ? 'the count that it had before' : String(former.partitions)
    this.#endForTopic(
      coordinationError(
        'TOPIC',
        `Topic '${topic}' has ${this.partitions} partitions, but role '${former.role}' was written to partition ${partition} when it had ${before}. After such a change, roles would look free and term numbers would restart. Stop every process, and set the topic option to a new topic`,
        { topic, setting: 'partitions', found: String(this.partitions), wanted },
      ),
    )
  }

  #endForTopic(error: CoordinationError): void {
    if (this.#topicChange !== undefined) return
    this.#topicChange = error
    for (const listener of [...this.#listenersToAll]) listener.topicChanged(error)
    for (const listeners of this.#listeners.values()) {
      for (const listener of [...listeners]) listener.topicChanged(error)
    }
  }

  /** Calls `changed` in the tick in which records of the role were folded, or its state became unknown or known. */
  listen(role: Role, listener: RoleListener): () => void {
    const listeners = entryOf(this.#listeners, role, () => new Set()).add(listener)
    if (listener.mayLag !== true) this.#urgentCount += 1
    return () => {
      if (!listeners.delete(listener)) return
      if (listener.mayLag !== true) this.#urgentCount -= 1
      if (listeners.size === 0) this.#listeners.delete(role)
    }
  }

  /** Calls `listener` as `listen` does, for every role of the tailed partitions. */
  listenToAll(listener: LogListener): () => void {
    this.#listenersToAll.add(listener)
    if (listener.mayLag !== true) this.#urgentCount += 1
    return () => {
      if (this.#listenersToAll.delete(listener) && listener.mayLag !== true) this.#urgentCount -= 1
    }
  }

  /** Says that `producerId` is the role's own, because this process's epoch bump returned it. */
  nameProducer(role: Role, producerId: bigint): void {
    this.#update(role, (state) => nameProducer(state, producerId))
  }

  /** Takes what a lookup showed into the role's state (I7, proven lease). */
  applyLookup(role: Role, lookup: TransactionLookup): void {
    const fold = this.#folds.get(this.partitionOf(role))
    this.#update(role, (state) => {
      const { state: next, findings } = applyLookup(state, lookup)
      if (fold?.before === undefined) for (const finding of findings) this.#report(this.partitionOf(role), finding)
      return next
    })
  }

  #update(role: Role, change: (state: RoleState) => RoleState): void {
    const fold = this.#folds.get(this.partitionOf(role))
    if (fold === undefined) return
    const before = fold.roles.get(role) ?? emptyRoleState(role)
    const after = change(before)
    if (after === before) return
    fold.roles.set(role, after)
    if (fold.before === undefined) this.#notify(role)
  }

  /**
   * The leases among `known` that were seen as they were written, so that the time of their receipt proves their age.
   */
  #watchedOf(known: ReadonlyMap<Role, RoleState>): PartitionFold['watched'] {
    const watched = new Map<Role, { readonly offset: bigint; readonly since: number }>()
    for (const [role, { lease }] of known) {
      const since = this.liveSince(role)
      if (lease !== undefined && since !== undefined && lease.receivedAt > since) {
        watched.set(role, { offset: lease.offset, since })
      }
    }
    return watched
  }

  #reader(partition: number, fold: PartitionFold): PartitionReader {
    return {
      started: () => {
        const known = fold.before ?? fold.roles
        // Otherwise the read before this one never reached the end, and `watched` still holds.
        if (fold.liveSince !== undefined) fold.watched = this.#watchedOf(known)
        fold.before = known
        fold.roles = new Map()
        fold.liveSince = undefined
        for (const [role, { named }] of known) fold.roles.set(role, emptyRoleState(role, { named }))
        this.#diagnostics.emit('reread', { partition, state: 'started' })
        this.#notifyAll(partition, known.keys())
      },
      records: (records, settledBelow) => this.#fold(partition, fold, records, settledBelow),
      caughtUp: () => {
        const known = fold.before
        fold.before = undefined
        fold.liveSince = this.#runtime.monotonicNow()
        for (const [role, state] of fold.roles) {
          const earlier = known?.get(role)
          if (earlier !== undefined) fold.roles.set(role, withKnownReceipts(state, earlier))
        }
        this.#checkPlacement(partition, fold)
        this.#diagnostics.emit('reread', { partition, state: 'caught-up' })
        this.#notifyAll(partition, known?.keys())
      },
      topicChanged: (error) => this.#endForTopic(error),
      mayLag: () => this.#urgentCount === 0,
      undecodable: (offset, reason) =>
        this.#diagnostics.emit('unreadable-record', { partition, offset: offset.toString(), reason }),
    }
  }

  #fold(partition: number, fold: PartitionFold, records: readonly SettledRecord[], settledBelow: bigint): void {
    const touched = new Set<Role>()
    applyRuns(records, (record) => {
      const read = readRecord(record)
      if (read.kind === 'unreadable-key') {
        const { offset, reason } = read
        this.#report(partition, { kind: 'unreadable-record', role: undefined, offset, reason })
        return false
      }
      const before = fold.roles.get(read.role) ?? emptyRoleState(read.role)
      const { state, finding } = applyRecord(before, read)
      if (finding !== undefined) this.#report(partition, finding)
      fold.roles.set(read.role, state)
      touched.add(read.role)
      return read.kind === 'lease' && finding === undefined
    })
    for (const role of touched) {
      const state = fold.roles.get(role)
      if (state !== undefined) fold.roles.set(role, forgetBelow(state, settledBelow))
    }
    if (fold.before !== undefined) return
    for (const role of touched) this.#notify(role)
    this.#forgetErased(fold, settledBelow)
  }

  /** A change makes a new state, so one that two searches find was unchanged between them. */
  #forgetErased(fold: PartitionFold, settledBelow: bigint): void {
    const forgetting = this.#forgetting
    const now = this.#runtime.monotonicNow()
    if (forgetting === undefined || now < fold.erased.at + forgetting.afterMs) return
    const states = new Set<RoleState>()
    for (const [role, state] of fold.roles) {
      if (!isErased(state, settledBelow) || this.#listeners.has(role) || forgetting.keeps(role)) continue
      if (!fold.erased.states.has(state)) states.add(state)
      else {
        fold.roles.delete(role)
        forgetting.forgotten(role)
        for (const listener of this.#listenersToAll) listener.forgotten?.(role)
      }
    }
    fold.erased = { states, at: now }
  }

  #report(partition: number, { kind, role, offset, reason }: Finding): void {
    this.#diagnostics.emit(kind, {
      ...(role === undefined ? {} : { role }),
      partition,
      offset: offset.toString(),
      reason: kind === 'foreign-record' ? `${reason}; ${foreignAdvice}` : reason,
    })
  }

  #notify(role: Role): void {
    for (const listener of [...(this.#listeners.get(role) ?? [])]) listener.changed()
    for (const listener of [...this.#listenersToAll]) listener.changed(role)
  }

  /**
   * Notifies for every role of the partition: those with records, those that had some before the partition was read
   * again, those with listeners.
   */
  #notifyAll(partition: number, held: Iterable<Role> = []): void {
    const roles = new Set(held)
    for (const role of this.#folds.get(partition)?.roles.keys() ?? []) roles.add(role)
    for (const role of this.#listeners.keys()) if (this.partitionOf(role) === partition) roles.add(role)
    for (const role of roles) this.#notify(role)
  }
}
