/**
 * The transaction coordinators of all brokers: they persist states, write markers, and handle timeouts and expiry.
 *
 * `transactional-id.ts` computes each next state; this file has the delays and the changes of coordinator.
 */
import type { Runtime, Timer } from '../../base/runtime.js'
import { code } from './codes.js'
import type { GroupOffsetStore } from './group-offsets.js'
import { noLeader, type Partition } from './partition.js'
import type { ProducerIds } from './producer-ids.js'
import { undescribed } from './refusal.js'
import type { ServedRequest, ServedResponse } from './served.js'
import { hashedPartition } from './string-hash.js'
import type { ClusterTimings } from './timings.js'
import { consumerOffsetsTopic, type MemoryTopics, transactionStateTopic } from './topics.js'
import {
  type CoordinatorDecision,
  completedState,
  decideBump,
  decideEnd,
  decideEnlist,
  type EnlistedPartition,
  fencedState,
  freshState,
  idAndEpochAfter,
  isPrepared,
  isUnfinished,
  lastEpoch,
  type ProducerIdAndEpoch,
  partitionKey,
  type TransactionalState,
} from './transactional-id.js'

/** Kafka's defaults of `transaction.max.timeout.ms` and `transactional.id.expiration.ms`. */
export const maxTransactionTimeoutMs = 900_000
export const transactionalIdExpiryMs: number = 7 * 24 * 60 * 60_000

interface CoordinatedId {
  readonly transactionalId: string
  state: TransactionalState
  /** How far the clock of the coordinator that began the last transaction was ahead of the runtime's. */
  startAheadMs: number
  /** Set while a new state is being persisted; other requests for the id get error 51 meanwhile. */
  writing: { settle(isKept: boolean, errorCode: number): void } | undefined
  /**
   * Number of the current attempt to write markers. Callbacks of an earlier attempt, or of an earlier coordinator, are
   * ignored.
   */
  markerRound: number
  timeoutTimer: Timer | undefined
}

export interface CoordinatorsOptions {
  readonly runtime: Runtime
  readonly timings: ClusterTimings
  readonly topics: MemoryTopics
  readonly groupOffsets: GroupOffsetStore
  readonly producerIds: ProducerIds
  readonly transactionVersion: number
}

/**
 * Up to these versions a fenced client gets error 47 (INVALID_PRODUCER_EPOCH), from the next version on 90
 * (PRODUCER_FENCED).
 */
const lastVersionOfOldFence = { InitProducerId: 3, AddPartitionsToTxn: 1, EndTxn: 1 } as const

const noIdAndEpoch: ProducerIdAndEpoch = { producerId: -1n, producerEpoch: -1 }

export class TransactionCoordinators {
  readonly #options: CoordinatorsOptions
  readonly #entries = new Map<string, CoordinatedId>()
  /** For each partition of the state topic, the monotonic instant at which its leader has loaded it. */
  readonly #loadedAt = new Map<number, number>()

  constructor(options: CoordinatorsOptions) {
    this.#options = options
  }

  partitionOf(transactionalId: string): Partition {
    const partitions = this.#options.topics.find(transactionStateTopic)?.partitions ?? []
    const partition = partitions[hashedPartition(transactionalId, partitions.length)]
    if (partition === undefined) throw new Error('the cluster has no transaction state topic')
    return partition
  }

  /** The state of an id, for tests; undefined if the coordinator does not know the id. */
  stateOf(transactionalId: string): TransactionalState | undefined {
    return this.#find(transactionalId)?.state
  }

  /** The error code for a broker that does not coordinate the id, or not yet; 0 if it does. */
  refusal(nodeId: number, transactionalId: string): number {
    const partition = this.partitionOf(transactionalId)
    if (partition.leaderId !== nodeId) return code.notCoordinator
    const loadedAt = this.#loadedAt.get(partition.partition) ?? Number.NEGATIVE_INFINITY
    return this.#options.runtime.monotonicNow() < loadedAt ? code.coordinatorLoadInProgress : code.none
  }

  async initProducerId(
    nodeId: number,
    request: ServedRequest<'InitProducerId'>,
    version: number,
  ): Promise<ServedResponse<'InitProducerId'>> {
    const { transactionalId, transactionTimeoutMs, producerId, producerEpoch } = request
    const { producerIds } = this.#options
    if (transactionalId === null) {
      return { errorCode: code.none, producerId: producerIds.allocate(nodeId), producerEpoch: 0 }
    }
    const refuse = (errorCode: number): ServedResponse<'InitProducerId'> => ({
      errorCode: codeOfFence(errorCode, version, lastVersionOfOldFence.InitProducerId),
      ...noIdAndEpoch,
    })
    if (transactionalId === '' || producerId < 0n !== producerEpoch < 0) return refuse(code.invalidRequest)
    const refusal = this.refusal(nodeId, transactionalId)
    if (refusal !== code.none) return refuse(refusal)
    if (transactionTimeoutMs <= 0 || transactionTimeoutMs > maxTransactionTimeoutMs) {
      return refuse(code.invalidTransactionTimeout)
    }
    const entry = this.#find(transactionalId) ?? this.#make(nodeId, transactionalId, transactionTimeoutMs)
    if (entry.writing !== undefined) return refuse(code.concurrentTransactions)
    const decision = decideBump(entry.state, producerId < 0n ? undefined : { producerId, producerEpoch }, {
      timeoutMs: transactionTimeoutMs,
      nowMs: this.#wallNow(),
      transactionVersion: this.#options.transactionVersion,
      allocate: () => producerIds.allocate(nodeId),
    })
    if (decision.kind === 'refuse') return refuse(decision.errorCode)
    if (decision.kind === 'fence') {
      const errorCode = await this.#prepare(entry, decision.next)
      return refuse(errorCode === code.none ? code.concurrentTransactions : errorCode)
    }
    if (decision.kind === 'response') return { errorCode: code.none, ...decision.idAndEpoch }
    const errorCode = await this.#write(entry, decision.next)
    if (errorCode !== code.none) return refuse(errorCode)
    const { producerId: bumpedId, producerEpoch: bumpedEpoch } = decision.next
    return { errorCode: code.none, producerId: bumpedId, producerEpoch: bumpedEpoch }
  }

  /**
   * AddPartitionsToTxn and AddOffsetsToTxn, which give a fenced client the same error. The caller has checked that the
   * partitions exist.
   */
  async addPartitions(
    nodeId: number,
    request: ProducerIdAndEpoch & { readonly transactionalId: string },
    added: readonly EnlistedPartition[],
    version: number,
  ): Promise<number> {
    const refusal = this.refusal(nodeId, request.transactionalId)
    if (refusal !== code.none) return refusal
    const entry = this.#find(request.transactionalId)
    if (entry === undefined) return code.invalidProducerIdMapping
    const decision = decideEnlist(entry.state, request, added, this.#wallNow())
    const errorCode = await this.#carryOut(entry, decision, (next) => this.#begin(entry, next))
    return codeOfFence(errorCode, version, lastVersionOfOldFence.AddPartitionsToTxn)
  }

  async endTransaction(
    nodeId: number,
    request: ServedRequest<'EndTxn'>,
    version: number,
  ): Promise<ServedResponse<'EndTxn'>> {
    const { transactionalId, committed } = request
    if (transactionalId === '') return { errorCode: code.invalidRequest, ...noIdAndEpoch }
    const refusal = this.refusal(nodeId, transactionalId)
    if (refusal !== code.none) return { errorCode: refusal, ...noIdAndEpoch }
    const entry = this.#find(transactionalId)
    if (entry === undefined) return { errorCode: code.invalidProducerIdMapping, ...noIdAndEpoch }
    const decision = decideEnd(entry.state, request, {
      committed,
      version,
      transactionVersion: this.#options.transactionVersion,
      nowMs: this.#wallNow(),
      allocate: () => this.#options.producerIds.allocate(nodeId),
    })
    const errorCode = await this.#carryOut(entry, decision, (next) => this.#prepare(entry, next))
    if (errorCode !== code.none) {
      return { errorCode: codeOfFence(errorCode, version, lastVersionOfOldFence.EndTxn), ...noIdAndEpoch }
    }
    if (decision.kind === 'response') return { errorCode, ...decision.idAndEpoch }
    return { errorCode, ...(decision.kind === 'write' ? idAndEpochAfter(decision.next) : noIdAndEpoch) }
  }

  describe(nodeId: number, transactionalId: string): ServedResponse<'DescribeTransactions'>['transactions'][number] {
    const entry = this.#find(transactionalId)
    const refusal = transactionalId === '' ? code.invalidRequest : this.refusal(nodeId, transactionalId)
    if (refusal !== code.none || entry === undefined) {
      return undescribed(transactionalId, refusal === code.none ? code.transactionalIdNotFound : refusal)
    }
    const { state, timeoutMs, producerId, producerEpoch, partitions } = entry.state
    const byTopic = new Map<string, number[]>()
    for (const { topic, partition } of partitions.values()) {
      byTopic.set(topic, [...(byTopic.get(topic) ?? []), partition])
    }
    return {
      errorCode: code.none,
      transactionalId,
      state,
      timeoutMs,
      startTimeMs: BigInt(startTimeOf(entry)),
      producerId,
      producerEpoch,
      topics: [...byTopic].map(([topic, named]) => ({ topic, partitions: named })),
    }
  }

  /**
   * The transactions that the broker coordinates, filtered by state, by producer and by the age of their start, also if
   * they have ended.
   */
  list(
    nodeId: number,
    { states, producerIds = [], longerThanMs }: ServedRequest<'ListTransactions'>,
  ): ServedResponse<'ListTransactions'> {
    const { runtime, topics } = this.#options
    const isLoading = [...this.#loadedAt].some(
      ([partition, at]) =>
        runtime.monotonicNow() < at && topics.partition(transactionStateTopic, partition)?.leaderId === nodeId,
    )
    if (isLoading) return { errorCode: code.coordinatorLoadInProgress, transactions: [] }
    const nowMs = Math.trunc(this.#wallNow() + topics.clockAheadMs(nodeId))
    const transactions = [...this.#entries.values()]
      .filter(({ state }) => states.length === 0 || states.includes(state.state))
      .filter(({ state }) => producerIds.length === 0 || producerIds.includes(state.producerId))
      .filter(({ transactionalId }) => this.partitionOf(transactionalId).leaderId === nodeId)
      // Kafka takes the start -1 for a time, so it lists an id without a transaction as very old.
      .filter((entry) => longerThanMs < 0 || nowMs - startTimeOf(entry) > longerThanMs)
      .map(({ transactionalId, state }) => ({ transactionalId, producerId: state.producerId, state: state.state }))
    return { errorCode: code.none, transactions }
  }

  /** Tells a partition's leader whether the producer has an open transaction that includes the partition; 0 if so. */
  verify(transactionalId: string, idAndEpoch: ProducerIdAndEpoch, at: EnlistedPartition): number {
    const entry = this.#find(transactionalId)
    if (entry === undefined) return code.invalidProducerIdMapping
    const { state } = entry
    if (idAndEpoch.producerId !== state.producerId) return code.invalidProducerIdMapping
    if (idAndEpoch.producerEpoch !== state.producerEpoch) return code.invalidProducerEpoch
    if (isPrepared(state) || entry.writing !== undefined) return code.notEnoughReplicas
    return state.partitions.has(partitionKey(at)) ? code.none : code.invalidTransactionState
  }

  /** Forgets the id, as after its expiry. An id with an open transaction is kept. */
  forget(transactionalId: string): void {
    const entry = this.#entries.get(transactionalId)
    if (entry === undefined || isUnfinished(entry.state)) return
    this.#entries.delete(transactionalId)
  }

  /** Adds a transactional id whose last epoch bump returned this producer id and epoch. */
  assume(transactionalId: string, { producerId, producerEpoch }: ProducerIdAndEpoch): void {
    if (this.#find(transactionalId) !== undefined) throw new Error(`'${transactionalId}' is known already`)
    const state = { ...freshState(producerId, maxTransactionTimeoutMs, this.#wallNow()), producerEpoch }
    this.#entries.set(transactionalId, entryOf(transactionalId, state))
  }

  /** Raises the epoch of an id, as many epoch bumps would. */
  ageTo(transactionalId: string, producerEpoch: number): void {
    const entry = this.#find(transactionalId)
    if (entry === undefined) throw new Error(`No transactional id '${transactionalId}' is known`)
    if (isUnfinished(entry.state)) {
      throw new Error(`'${transactionalId}' has a transaction that is not finished`)
    }
    if (producerEpoch < entry.state.producerEpoch || producerEpoch > lastEpoch) {
      throw new Error(
        `The epoch of '${transactionalId}' can rise from ${entry.state.producerEpoch} to ${lastEpoch}, not to ${producerEpoch}`,
      )
    }
    entry.state = { ...entry.state, producerEpoch, lastProducerEpoch: -1 }
  }

  /**
   * A partition of the state topic has a new leader, or none. A state that was being persisted is kept or lost at
   * random.
   */
  leaderChanged(partition: Partition): void {
    const { runtime, timings } = this.#options
    const loadMs = timings.loadMs()
    this.#loadedAt.set(partition.partition, runtime.monotonicNow() + loadMs)
    for (const entry of this.#entries.values()) {
      if (this.partitionOf(entry.transactionalId) !== partition) continue
      entry.writing?.settle(runtime.random() < 0.5, code.notCoordinator)
      if (partition.leaderId !== noLeader && isPrepared(entry.state)) this.#writeMarkers(entry)
    }
  }

  #find(transactionalId: string): CoordinatedId | undefined {
    const entry = this.#entries.get(transactionalId)
    if (entry === undefined) return undefined
    const isIdle = !isUnfinished(entry.state) && entry.writing === undefined
    if (isIdle && this.#wallNow() - entry.state.updatedAtMs > transactionalIdExpiryMs) {
      this.#entries.delete(transactionalId)
      return undefined
    }
    return entry
  }

  #make(nodeId: number, transactionalId: string, timeoutMs: number): CoordinatedId {
    const state = freshState(this.#options.producerIds.allocate(nodeId), timeoutMs, this.#wallNow())
    const entry = entryOf(transactionalId, state)
    this.#entries.set(transactionalId, entry)
    return entry
  }

  async #carryOut(
    entry: CoordinatedId,
    decision: CoordinatorDecision,
    write: (next: TransactionalState) => Promise<number>,
  ): Promise<number> {
    if (decision.kind === 'refuse') {
      const isFence = decision.errorCode !== code.invalidTransactionState
      // Kafka checks in this order: the producer id and epoch, whether a state is being persisted, the state itself.
      if (!isFence && entry.writing !== undefined) return code.concurrentTransactions
      return decision.errorCode
    }
    if (entry.writing !== undefined) return code.concurrentTransactions
    return decision.kind === 'response' ? code.none : await write(decision.next)
  }

  async #begin(entry: CoordinatedId, next: TransactionalState): Promise<number> {
    const errorCode = await this.#write(entry, next)
    if (entry.state.state === 'Ongoing') this.#watchTimeout(entry)
    return errorCode
  }

  async #prepare(entry: CoordinatedId, next: TransactionalState): Promise<number> {
    const errorCode = await this.#write(entry, next)
    if (errorCode === code.none) this.#writeMarkers(entry)
    return errorCode
  }

  /** Persists a state. Resolves with 0, or with the error code when the coordinator changed meanwhile. */
  #write(entry: CoordinatedId, next: TransactionalState): Promise<number> {
    const { timings, topics } = this.#options
    const { leaderId } = this.partitionOf(entry.transactionalId)
    const startAheadMs = isUnfinished(entry.state) ? entry.startAheadMs : topics.clockAheadMs(leaderId)
    const keep = (): void => void Object.assign(entry, { state: next, startAheadMs })
    const delayMs = timings.stateWriteMs()
    if (delayMs <= 0) {
      keep()
      return Promise.resolve(code.none)
    }
    return new Promise((resolve) => {
      const timer = this.#options.runtime.setTimer(delayMs, () => writing.settle(true, code.none))
      const writing = {
        settle: (isKept: boolean, errorCode: number) => {
          timer.cancel()
          entry.writing = undefined
          if (isKept) keep()
          resolve(errorCode)
        },
      }
      entry.writing = writing
    })
  }

  #watchTimeout(entry: CoordinatedId): void {
    const { runtime, timings } = this.#options
    const { startedAtMs, timeoutMs } = entry.state
    const scanMs = Math.max(1, timings.timeoutScanMs())
    const overdueInMs = Math.max(0, startedAtMs + timeoutMs - this.#wallNow())
    const now = runtime.monotonicNow()
    const nextScan = Math.ceil((now + overdueInMs + 1) / scanMs) * scanMs
    entry.timeoutTimer?.cancel()
    entry.timeoutTimer = runtime.setTimer(nextScan - now, () => {
      entry.timeoutTimer = undefined
      if (entry.state.state !== 'Ongoing' || this.#entries.get(entry.transactionalId) !== entry) return
      const isOverdue = this.#wallNow() - entry.state.startedAtMs > entry.state.timeoutMs
      const isServed =
        this.refusal(this.partitionOf(entry.transactionalId).leaderId, entry.transactionalId) === code.none
      if (!isOverdue || !isServed || entry.writing !== undefined) {
        this.#watchTimeout(entry)
        return
      }
      const next = fencedState(entry.state, this.#options.transactionVersion, this.#wallNow())
      void this.#prepare(entry, next)
    })
  }

  #writeMarkers(entry: CoordinatedId): void {
    const { runtime, timings } = this.#options
    entry.timeoutTimer?.cancel()
    entry.markerRound += 1
    const round = entry.markerRound
    const missing = new Set(entry.state.partitions.keys())
    const isCurrent = (): boolean => entry.markerRound === round && isPrepared(entry.state)
    const done = (key: string): void => {
      missing.delete(key)
      if (missing.size === 0) after(timings.completeMs(), () => this.#complete(entry, isCurrent))
    }
    const after = (delayMs: number, step: () => void): void => {
      if (delayMs <= 0) step()
      else runtime.setTimer(delayMs, step)
    }
    if (missing.size === 0) {
      this.#complete(entry, isCurrent)
      return
    }
    for (const [key, at] of entry.state.partitions) {
      after(timings.markerMs(), () => this.#writeMarker(entry, at, isCurrent, () => done(key)))
    }
  }

  #writeMarker(entry: CoordinatedId, at: EnlistedPartition, isCurrent: () => boolean, done: () => void): void {
    if (!isCurrent()) return
    const { topics, groupOffsets } = this.#options
    const partition = topics.partition(at.topic, at.partition)
    if (partition === undefined) {
      done()
      return
    }
    if (partition.leaderId === noLeader) {
      const unlink = partition.onChange(() => {
        if (partition.leaderId === noLeader && topics.partition(at.topic, at.partition) === partition) return
        unlink()
        this.#writeMarker(entry, at, isCurrent, done)
      })
      return
    }
    const { producerId, producerEpoch, state } = entry.state
    const control = state === 'PrepareCommit' ? 'commit' : 'abort'
    const marker = { producerId, producerEpoch, control } as const
    // A client with WRITE has put a higher epoch of this producer into the partition. Kafka never writes the marker
    // then: the id is wedged.
    if (!partition.log.takesMarker(marker)) return
    const stamp = topics.stamp(partition)
    const offset = partition.log.appendMarker(marker, stamp)
    if (at.topic === consumerOffsetsTopic) groupOffsets.decide(at.partition, producerId, control)
    const unlink = partition.onChange(() => {
      const isReplicated = partition.leaderEpoch === stamp.leaderEpoch && partition.highWatermark > offset
      if (!isReplicated && partition.leaderEpoch === stamp.leaderEpoch && partition.leaderId !== noLeader) return
      unlink()
      // The new leader may not have the marker. A second one is harmless.
      if (isReplicated) done()
      else this.#writeMarker(entry, at, isCurrent, done)
    })
    partition.replicate()
  }

  #complete(entry: CoordinatedId, isCurrent: () => boolean): void {
    if (!isCurrent() || entry.writing !== undefined) return
    void this.#write(entry, completedState(entry.state, this.#wallNow()))
  }

  #wallNow(): number {
    return Math.trunc(this.#options.runtime.wallNow())
  }
}

function entryOf(transactionalId: string, state: TransactionalState): CoordinatedId {
  return { transactionalId, state, startAheadMs: 0, writing: undefined, markerRound: 0, timeoutTimer: undefined }
}

/** The start of the last transaction by the clock of the coordinator that began it; -1 after an epoch bump. */
function startTimeOf({ state, startAheadMs }: CoordinatedId): number {
  return state.state === 'Empty' ? -1 : Math.trunc(state.startedAtMs + startAheadMs)
}

function codeOfFence(errorCode: number, version: number, lastOld: number): number {
  return errorCode === code.producerFenced && version <= lastOld ? code.invalidProducerEpoch : errorCode
}
