/**
 * What a broker does with requests for partitions it leads: Produce, Fetch, ListOffsets, and DescribeProducers.
 *
 * Produce waits for replication and Fetch for new records; nothing else waits.
 */
import type { Runtime } from '../../base/runtime.js'
import type { ProducedBatch } from '../../kafka/requests/record-types.js'
import { code } from './codes.js'
import { bytesOf } from './log.js'
import { noLeader, type Partition } from './partition.js'
import { ofEachPartition, type ProducedPartition, unfetched, unlisted, unproduced } from './refusal.js'
import type { FetchedPartition, ServedRequest, ServedResponse } from './served.js'
import { isInternal, type MemoryTopics } from './topics.js'
import type { TransactionCoordinators } from './transaction-coordinators.js'

export interface PartitionServices {
  readonly runtime: Runtime
  readonly topics: MemoryTopics
  readonly coordinators: TransactionCoordinators
}

/**
 * From this version of Produce on, a partition that is not part of the transaction is refused with 120
 * (TRANSACTION_ABORTABLE).
 */
const abortableProduce = 11
/** From this version of ListOffsets on, an end that is not known yet is refused with 78 (OFFSET_NOT_AVAILABLE). */
const uncertainListOffsets = 5
const allInSync = -1

export async function produce(
  services: PartitionServices,
  nodeId: number,
  request: ServedRequest<'Produce'>,
  version: number,
): Promise<ServedResponse<'Produce'>> {
  const { transactionalId, acks, timeoutMs } = request
  const waits: Promise<void>[] = []
  const topics = ofEachPartition(request.topics, ({ partition, batch }, topic) => {
    const response: { -readonly [K in keyof ProducedPartition]: ProducedPartition[K] } = unproduced(
      partition,
      code.none,
    )
    const found = services.topics.partition(topic, partition)
    const refusal = refusalOfBatch(services, nodeId, found, {
      transactionalId,
      acks,
      version,
      topic,
      partition,
      batch,
    })
    if (refusal !== undefined || found === undefined) {
      return Object.assign(response, refusal ?? { errorCode: code.unknownTopicOrPartition })
    }
    const verdict = found.log.judge(batch)
    if (verdict !== 'append' && 'errorCode' in verdict) return Object.assign(response, verdict)
    if (verdict !== 'append') {
      response.baseOffset = verdict.duplicateOf
    } else {
      response.baseOffset = services.topics.append(found, batch)
    }
    if (acks === allInSync) {
      const end = response.baseOffset + BigInt(batch.records.length)
      const wait = replicated(services.runtime, found, end, timeoutMs)
      if (wait !== undefined) {
        waits.push(
          wait.then((errorCode) => {
            response.errorCode = errorCode
            if (errorCode !== code.none) response.baseOffset = -1n
          }),
        )
      }
    }
    return response
  })
  await Promise.all(waits)
  return { topics }
}

interface BatchRequest {
  readonly transactionalId: string | null
  readonly acks: number
  readonly version: number
  readonly topic: string
  readonly partition: number
  readonly batch: ProducedBatch
}

function refusalOfBatch(
  services: PartitionServices,
  nodeId: number,
  found: Partition | undefined,
  request: BatchRequest,
): Partial<ProducedPartition> | undefined {
  const { transactionalId, acks, version, topic, partition, batch } = request
  if (found === undefined) return { errorCode: code.unknownTopicOrPartition }
  if (isInternal(topic)) return { errorCode: code.invalidTopic }
  if (found.leaderId !== nodeId) return { errorCode: code.notLeaderOrFollower }
  if (batch.transactional && transactionalId === null) return { errorCode: code.transactionalIdAuthorizationFailed }
  if (batch.transactional && batch.producerId >= 0n && transactionalId !== null) {
    const errorCode = refusalOfTransaction(services, found, { transactionalId, version, topic, partition, batch })
    if (errorCode !== code.none) return { errorCode }
  }
  const fewestInSync = Math.min(Number(services.topics.config(topic, 'min.insync.replicas')), found.replicas.length)
  if (acks === allInSync && found.inSyncReplicas.length < fewestInSync) return { errorCode: code.notEnoughReplicas }
  return refusalOfRecords(services, topic, batch)
}

/** What the coordinator says of the batch's transaction. */
function refusalOfTransaction(
  { coordinators }: PartitionServices,
  found: Partition,
  request: Omit<BatchRequest, 'acks' | 'transactionalId'> & { readonly transactionalId: string },
): number {
  const { transactionalId, version, topic, partition, batch } = request
  const { producerId, producerEpoch } = batch
  // Kafka asks the coordinator only for the first batch of a transaction. A late batch can therefore enter a
  // transaction that has ended (I11, add before produce).
  if (found.log.hasOpenTransaction(producerId, producerEpoch)) return code.none
  found.log.verify(batch)
  const errorCode = coordinators.verify(transactionalId, { producerId, producerEpoch }, { topic, partition })
  const isAbortable = errorCode === code.invalidTransactionState && version >= abortableProduce
  return isAbortable ? code.transactionAbortable : errorCode
}

/** Why the batch, or some of its records, are refused; undefined if they are not. */
function refusalOfRecords(
  services: PartitionServices,
  topic: string,
  batch: ProducedBatch,
): Partial<ProducedPartition> | undefined {
  const config = (name: string): string | undefined => services.topics.config(topic, name)
  if (bytesOf(batch) > Number(config('max.message.bytes'))) return { errorCode: code.messageTooLarge }
  const hasNoSequence = batch.producerId >= 0n && batch.baseSequence < 0
  if (batch.records.length === 0 || hasNoSequence) return { errorCode: code.invalidRecord }
  if (config('cleanup.policy')?.split(',').includes('compact') === true) {
    const withoutKey = batch.records.flatMap(({ key }, index) => (key === null ? [index] : []))
    const message = 'Compacted topic cannot accept message without key'
    if (withoutKey.length > 0) {
      const errorMessage = 'One or more records have been rejected'
      return rejected(code.invalidRecord, errorMessage, withoutKey, message)
    }
  }
  if (config('message.timestamp.type') === 'LogAppendTime') return undefined
  const now = services.runtime.wallNow()
  const [afterMs, beforeMs] = ['after', 'before'].map((side) => Number(config(`message.timestamp.${side}.max.ms`)))
  const outOfRange = batch.records.flatMap(({ timestamp }, index) => {
    const aheadMs = Number(timestamp) - now
    const isInRange = timestamp < 0n || (aheadMs <= (afterMs ?? 0) && -aheadMs <= (beforeMs ?? 0))
    return isInRange ? [] : [index]
  })
  if (outOfRange.length === 0) return undefined
  const errorMessage = 'One or more records have been rejected due to invalid timestamp'
  return rejected(code.invalidTimestamp, errorMessage, outOfRange, 'Timestamp of message is out of range')
}

function rejected(
  errorCode: number,
  errorMessage: string,
  indexes: readonly number[],
  message: string,
): Partial<ProducedPartition> {
  return { errorCode, errorMessage, recordErrors: indexes.map((batchIndex) => ({ batchIndex, message })) }
}

/** Resolves with an error code once the log is replicated up to `end`; undefined if it is already. */
function replicated(
  runtime: Runtime,
  partition: Partition,
  end: bigint,
  timeoutMs: number,
): Promise<number> | undefined {
  if (partition.highWatermark >= end) return undefined
  const epoch = partition.leaderEpoch
  return new Promise((resolve) => {
    const settle = (errorCode: number): void => {
      unlink()
      timer.cancel()
      resolve(errorCode)
    }
    const unlink = partition.onChange(() => {
      if (partition.leaderEpoch !== epoch || partition.leaderId < 0) settle(code.notLeaderOrFollower)
      else if (partition.highWatermark >= end) settle(code.none)
    })
    const timer = runtime.setTimer(timeoutMs, () => settle(code.requestTimedOut))
  })
}

export function fetch(
  services: PartitionServices,
  nodeId: number,
  request: ServedRequest<'Fetch'>,
): Promise<ServedResponse<'Fetch'>> {
  const { runtime, topics } = services
  const read = (): { response: ServedResponse<'Fetch'>; isWorthResponding: boolean } => {
    let bytes = 0
    let hasError = false
    const fetched = ofEachPartition(request.topics, (wanted, topic) => {
      const limit = Math.min(wanted.maxBytes, Math.max(1, request.maxBytes - bytes))
      const isFull = bytes > 0 && bytes >= request.maxBytes
      const found = topics.partition(topic, wanted.partition)
      const partition = readPartition(nodeId, found, wanted, { isolation: request.isolation, limit, isFull })
      for (const batch of partition.batches) bytes += bytesOf(batch)
      hasError ||= partition.errorCode !== code.none || partition.divergingEpoch !== undefined
      return partition
    })
    return {
      response: { errorCode: code.none, topics: fetched },
      isWorthResponding: hasError || (bytes > 0 && bytes >= request.minBytes),
    }
  }
  const now = read()
  if (now.isWorthResponding || request.maxWaitMs <= 0 || request.minBytes <= 0) return Promise.resolve(now.response)
  return new Promise((resolve) => {
    const finish = (response: ServedResponse<'Fetch'>): void => {
      for (const unlink of unlinks) unlink()
      timer.cancel()
      resolve(response)
    }
    const onChange = (): void => {
      const { response, isWorthResponding } = read()
      if (isWorthResponding) finish(response)
    }
    const watched = request.topics.flatMap(({ topic, partitions }) =>
      partitions.flatMap(({ partition }) => topics.partition(topic, partition) ?? []),
    )
    const unlinks = watched.map((partition) => partition.onChange(onChange))
    const timer = runtime.setTimer(request.maxWaitMs, () => finish(read().response))
  })
}

function readPartition(
  nodeId: number,
  found: Partition | undefined,
  wanted: {
    readonly partition: number
    readonly currentLeaderEpoch: number
    readonly offset: bigint
    readonly lastFetchedEpoch: number
  },
  { isolation, limit, isFull }: { readonly isolation: 0 | 1; readonly limit: number; readonly isFull: boolean },
): FetchedPartition {
  const { partition, offset, currentLeaderEpoch, lastFetchedEpoch } = wanted
  if (found === undefined) return unfetched(partition, code.unknownTopicOrPartition)
  const errorCode = refusalOfReplica(nodeId, found, currentLeaderEpoch)
  if (errorCode !== code.none) return unfetched(partition, errorCode)
  const { log, highWatermark, lastStableOffset } = found
  const known = { partition, highWatermark, lastStableOffset, logStartOffset: log.startOffset, errorCode: code.none }
  const divergingEpoch = found.divergence(lastFetchedEpoch, offset)
  if (divergingEpoch === 'unknown') return unfetched(partition, code.offsetOutOfRange)
  if (divergingEpoch !== undefined) return { ...known, divergingEpoch, abortedTransactions: [], batches: [] }
  if (offset < log.startOffset || offset > log.endOffset) return unfetched(partition, code.offsetOutOfRange)
  const below = isolation === 1 ? lastStableOffset : highWatermark
  const batches = isFull ? [] : log.read(offset, below, limit)
  return {
    abortedTransactions: isolation === 1 ? log.abortedWithin(offset, below) : [],
    batches,
    ...known,
  }
}

export function listOffsets(
  services: PartitionServices,
  nodeId: number,
  request: ServedRequest<'ListOffsets'>,
  version: number,
): ServedResponse<'ListOffsets'> {
  return {
    topics: ofEachPartition(request.topics, ({ partition, currentLeaderEpoch, at }, topic) => {
      const found = services.topics.partition(topic, partition)
      const errorCode =
        found === undefined
          ? code.unknownTopicOrPartition
          : refusalOfOffset(nodeId, found, { currentLeaderEpoch, at, version })
      if (found === undefined || errorCode !== code.none) return unlisted(partition, errorCode)
      return { partition, errorCode, ...offsetAt(found, at, request.isolation) }
    }),
  }
}

function offsetAt(
  { log, highWatermark, lastStableOffset, leaderEpoch }: Partition,
  at: 'earliest' | 'latest' | bigint,
  isolation: 0 | 1,
): { readonly timestamp: bigint; readonly offset: bigint; readonly leaderEpoch: number } {
  if (at === 'earliest') return { timestamp: -1n, offset: log.startOffset, leaderEpoch }
  if (at === 'latest')
    return { timestamp: -1n, offset: isolation === 1 ? lastStableOffset : highWatermark, leaderEpoch }
  for (const { records, partitionLeaderEpoch } of log.batches) {
    const found = records.find(({ timestamp }) => timestamp >= at)
    if (found !== undefined && found.offset < highWatermark) {
      return { timestamp: found.timestamp, offset: found.offset, leaderEpoch: partitionLeaderEpoch }
    }
  }
  return { timestamp: -1n, offset: -1n, leaderEpoch: -1 }
}

export function describeProducers(
  services: PartitionServices,
  nodeId: number,
  request: ServedRequest<'DescribeProducers'>,
): ServedResponse<'DescribeProducers'> {
  return {
    partitions: request.partitions.map((partition) => {
      const found = services.topics.partition(request.topic, partition)
      if (found === undefined) return { partition, errorCode: code.unknownTopicOrPartition, producers: [] }
      if (!isReplica(nodeId, found)) return { partition, errorCode: code.notLeaderOrFollower, producers: [] }
      const producers = [...found.log.producers.values()].map(
        ({ producerId, epoch, lastSequence, lastTimestamp, transactionStart }) => ({
          producerId,
          producerEpoch: epoch,
          lastSequence,
          lastTimestamp,
          transactionStart,
        }),
      )
      return { partition, errorCode: code.none, producers }
    }),
  }
}

function refusalOfOffset(
  nodeId: number,
  partition: Partition,
  wanted: {
    readonly currentLeaderEpoch: number
    readonly at: 'earliest' | 'latest' | bigint
    readonly version: number
  },
): number {
  const errorCode = refusalOfReplica(nodeId, partition, wanted.currentLeaderEpoch)
  if (errorCode !== code.none) return errorCode
  if (partition.leaderId !== nodeId) return code.notLeaderOrFollower
  if (wanted.at !== 'latest' || !partition.isEndUncertain) return code.none
  return wanted.version >= uncertainListOffsets ? code.offsetNotAvailable : code.leaderNotAvailable
}

/** Clients may read from a follower in their rack (KIP-392), so every replica serves Fetch. */
function isReplica(nodeId: number, { leaderId, replicas }: Partition): boolean {
  return leaderId !== noLeader && replicas.includes(nodeId)
}

function refusalOfReplica(nodeId: number, partition: Partition, currentLeaderEpoch: number): number {
  if (!isReplica(nodeId, partition)) return code.notLeaderOrFollower
  if (currentLeaderEpoch >= 0 && currentLeaderEpoch < partition.leaderEpoch) return code.fencedLeaderEpoch
  if (currentLeaderEpoch > partition.leaderEpoch) return code.unknownLeaderEpoch
  return code.none
}
