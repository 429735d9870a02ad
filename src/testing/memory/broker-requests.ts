/**
 * A broker's response to each request, built by the part of the cluster that has the data.
 *
 * `cluster.ts` has already applied a test's faults and checked that the broker runs.
 */
import type { Runtime } from '../../base/runtime.js'
import type { Node } from '../../kafka/requests/api-table.js'
import { codecs } from '../../kafka/wire/protocol/codecs.js'
import type { Brokers } from './brokers.js'
import { code } from './codes.js'
import type { GroupCoordinators } from './group-coordinators.js'
import type { GroupOffsetStore } from './group-offsets.js'
import { noLeader } from './partition.js'
import { describeProducers, fetch, listOffsets, produce } from './partition-requests.js'
import { ofEachPartition, refusalOf } from './refusal.js'
import type { ServedName, ServedRequest, ServedResponse, ServedTable } from './served.js'
import { absenceOf, consumerOffsetsTopic, isInternal, type MemoryTopic, type MemoryTopics } from './topics.js'
import {
  maxTransactionTimeoutMs,
  type TransactionCoordinators,
  transactionalIdExpiryMs,
} from './transaction-coordinators.js'

export interface MemoryClusterParts {
  readonly runtime: Runtime
  readonly clusterId: string
  readonly nodes: readonly Node[]
  readonly topics: MemoryTopics
  readonly brokers: Brokers
  readonly coordinators: TransactionCoordinators
  readonly groups: GroupCoordinators
  readonly groupOffsets: GroupOffsetStore
  readonly transactionVersion: number
}

export type RequestHandler<A extends ServedName> = (
  nodeId: number,
  request: ServedRequest<A>,
  version: number,
) => ServedResponse<A> | Promise<ServedResponse<A>>

export type RequestHandlers = { readonly [A in ServedName]: RequestHandler<A> }

/** Every operation on a topic, as a bit set: without an authorizer each client may do all of them. */
const everyTopicOperation = 3_576

const brokerConfigs: ReadonlyMap<string, string> = new Map([
  ['transaction.max.timeout.ms', String(maxTransactionTimeoutMs)],
  ['transaction.partition.verification.enable', 'true'],
  ['transactional.id.expiration.ms', String(transactionalIdExpiryMs)],
])

/** Deletes a topic and the consumer offsets committed for it. Returns Kafka's error code. */
export function deleteTopic(parts: Pick<MemoryClusterParts, 'topics' | 'groupOffsets'>, topic: string): number {
  const errorCode = parts.topics.delete(topic)
  if (errorCode === code.none) parts.groupOffsets.forgetTopic(topic)
  return errorCode
}

export function requestHandlers(parts: MemoryClusterParts): RequestHandlers {
  const { coordinators, groups, groupOffsets, transactionVersion } = parts
  return {
    ApiVersions: () => ({
      errorCode: code.none,
      apis: Object.values(codecs).map(({ apiKey, maxVersion }) => ({ apiKey, minVersion: 0, maxVersion })),
      features: transactionVersion > 0 ? new Map([['transaction.version', transactionVersion]]) : new Map(),
    }),
    Metadata: (_, request) => metadata(parts, request),
    FindCoordinator: (_, { keyType, key }) => ({ errorMessage: '', ...coordinatorOf(parts, keyType, key) }),
    FindCoordinators: (_, { keyType, keys }) => ({
      coordinators: keys.map((key) => ({ key, ...coordinatorOf(parts, keyType, key) })),
    }),
    InitProducerId: (nodeId, request, version) => coordinators.initProducerId(nodeId, request, version),
    AddPartitionsToTxn: (nodeId, request, version) => addPartitions(parts, nodeId, request, version),
    AddOffsetsToTxn: async (nodeId, request, version) => {
      const { partition } = groups.partitionOf(request.groupId)
      const added = [{ topic: consumerOffsetsTopic, partition }]
      return { errorCode: await coordinators.addPartitions(nodeId, request, added, version) }
    },
    TxnOffsetCommit: (nodeId, request) => groups.commit(nodeId, request),
    EndTxn: (nodeId, request, version) => coordinators.endTransaction(nodeId, request, version),
    Produce: (nodeId, request, version) => produce(parts, nodeId, request, version),
    Fetch: (nodeId, request) => fetch(parts, nodeId, request),
    ListOffsets: (nodeId, request, version) => listOffsets(parts, nodeId, request, version),
    DescribeProducers: (nodeId, request) => describeProducers(parts, nodeId, request),
    DescribeTransactions: (nodeId, { transactionalIds }) => ({
      transactions: transactionalIds.map((id) => coordinators.describe(nodeId, id)),
    }),
    ListTransactions: (nodeId, request) => coordinators.list(nodeId, request),
    DescribeAcls: () => ({
      errorCode: code.securityDisabled,
      errorMessage: 'No Authorizer is configured.',
      bindings: [],
    }),
    CreateTopics: (_, request) => {
      const response = parts.topics.create(request)
      if (response.errorCode === code.none) parts.brokers.place(request.topic)
      return response
    },
    DeleteTopics: (_, { topic }) => ({ errorCode: deleteTopic(parts, topic) }),
    CreatePartitions: (_, { topic, count }) => {
      const response = parts.topics.grow(topic, count)
      if (response.errorCode === code.none) parts.brokers.place(topic)
      return response
    },
    DeleteRecords: (nodeId, request) => deleteRecords(parts, nodeId, request),
    DescribeConfigs: (_, { topic }) => {
      const configs = parts.topics.find(topic)?.configs
      return configs === undefined
        ? { errorCode: absenceOf(topic), errorMessage: `There is no topic '${topic}'.`, configs: new Map() }
        : { errorCode: code.none, errorMessage: '', configs }
    },
    DescribeBrokerConfigs: (nodeId, { broker }) =>
      broker === nodeId
        ? { errorCode: code.none, errorMessage: '', configs: brokerConfigs }
        : {
            errorCode: code.invalidRequest,
            errorMessage: `Broker ${nodeId} was asked for the configuration of broker ${broker}.`,
            configs: new Map(),
          },
    AlterConfigs: (_, { topic, configs, validateOnly }) => parts.topics.alter(topic, configs, validateOnly),
    JoinGroup: (nodeId, request, version) => groups.join(nodeId, request, version),
    SyncGroup: (nodeId, request) => groups.sync(nodeId, request),
    Heartbeat: (nodeId, request) => ({ errorCode: groups.heartbeat(nodeId, request) }),
    LeaveGroup: (nodeId, request) => ({ errorCode: groups.leave(nodeId, request) }),
    OffsetCommit: (nodeId, request) => groups.commit(nodeId, request),
    DescribeGroups: (nodeId, request) => groups.describe(nodeId, request),
    ConsumerGroupDescribe: (nodeId, request) => groups.describeNewerProtocol(nodeId, request),
    StreamsGroupDescribe: (nodeId, request) => groups.describeNewerProtocol(nodeId, request),
    ListGroups: (nodeId) => groups.list(nodeId),
    DeleteGroups: (nodeId, { groupId }) => ({ errorCode: groups.delete(nodeId, groupId) }),
    OffsetFetch: (_, { groupId }) => ({
      errorCode: code.none,
      offsets: groupOffsets.of(groupId),
      undecided: groupOffsets.pendingOf(groupId),
    }),
  }
}

function metadata(
  parts: MemoryClusterParts,
  { topics, withAllTopics, withAuthorizedOperations }: ServedRequest<'Metadata'>,
): ServedResponse<'Metadata'> {
  const alive = parts.brokers.alive
  const names = topics === null || withAllTopics === true ? parts.topics.all.map(({ name }) => name) : topics
  const operations = withAuthorizedOperations === true ? { authorizedOperations: everyTopicOperation } : {}
  return {
    brokers: parts.nodes.filter(({ id }) => alive.includes(id)),
    clusterId: parts.clusterId,
    controllerId: alive[0] ?? -1,
    topics: names.map((name) => {
      const topic = parts.topics.find(name)
      return topic === undefined
        ? { errorCode: absenceOf(name), topic: name, partitions: [] }
        : { errorCode: code.none, topic: name, ...describedTopic(topic), ...operations }
    }),
  }
}

function coordinatorOf(
  parts: MemoryClusterParts,
  keyType: 'group' | 'transaction',
  key: string,
): { readonly errorCode: number; readonly node: Node } {
  const partition = keyType === 'group' ? parts.groups.partitionOf(key) : parts.coordinators.partitionOf(key)
  const node = parts.nodes.find(({ id }) => id === partition.leaderId)
  return node === undefined
    ? { errorCode: code.coordinatorNotAvailable, node: { id: noLeader, host: '', port: -1 } }
    : { errorCode: code.none, node }
}

async function addPartitions(
  parts: MemoryClusterParts,
  nodeId: number,
  request: ServedRequest<'AddPartitionsToTxn'>,
  version: number,
): Promise<ServedResponse<'AddPartitionsToTxn'>> {
  if (request.transactionalId === '') return refusalOf(request, code.invalidRequest)
  const absence = (topic: string, partition: number): number => {
    if (isInternal(topic)) return code.topicAuthorizationFailed
    return parts.topics.partition(topic, partition) === undefined ? code.unknownTopicOrPartition : code.none
  }
  const wanted = request.topics.flatMap(({ topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition })),
  )
  const isWhole = wanted.every(({ topic, partition }) => absence(topic, partition) === code.none)
  const errorCode = isWhole
    ? await parts.coordinators.addPartitions(nodeId, request, wanted, version)
    : code.operationNotAttempted
  return {
    topics: ofEachPartition(request.topics, (partition, topic) => ({
      partition,
      errorCode: absence(topic, partition) || errorCode,
    })),
  }
}

function deleteRecords(
  parts: MemoryClusterParts,
  nodeId: number,
  { topic, partition, offset }: ServedRequest<'DeleteRecords'>,
): ServedResponse<'DeleteRecords'> {
  const found = parts.topics.partition(topic, partition)
  if (found === undefined) return { errorCode: code.unknownTopicOrPartition, lowWatermark: -1n }
  if (found.leaderId !== nodeId) return { errorCode: code.notLeaderOrFollower, lowWatermark: -1n }
  const below = offset < 0n ? found.highWatermark : offset
  if (below > found.highWatermark) return { errorCode: code.offsetOutOfRange, lowWatermark: -1n }
  found.log.deleteBelow(below)
  return { errorCode: code.none, lowWatermark: found.log.startOffset }
}

function describedTopic({ topicId, partitions }: MemoryTopic): {
  topicId: string
  partitions: ServedTable['Metadata']['response']['topics'][number]['partitions']
} {
  return {
    topicId,
    partitions: partitions.map(({ partition, leaderId, leaderEpoch, replicas, inSyncReplicas }) => ({
      errorCode: leaderId === noLeader ? code.leaderNotAvailable : code.none,
      partition,
      leaderId,
      leaderEpoch,
      replicas,
      inSyncReplicas,
    })),
  }
}
