/** Builds, for each API, the response that refuses a request: the error code stands wherever a broker would put it. */
import type { FetchedPartition, ServedName, ServedRequest, ServedResponse } from './served.js'

export type ProducedPartition = ServedResponse<'Produce'>['topics'][number]['partitions'][number]
type ListedPartition = ServedResponse<'ListOffsets'>['topics'][number]['partitions'][number]
type DescribedTransaction = ServedResponse<'DescribeTransactions'>['transactions'][number]

const noNode = { id: -1, host: '', port: -1 }

export function unfetched(partition: number, errorCode: number): FetchedPartition {
  return {
    partition,
    errorCode,
    highWatermark: -1n,
    lastStableOffset: -1n,
    logStartOffset: -1n,
    abortedTransactions: [],
    batches: [],
  }
}

export function unlisted(partition: number, errorCode: number): ListedPartition {
  return { partition, errorCode, timestamp: -1n, offset: -1n, leaderEpoch: -1 }
}

export function unproduced(partition: number, errorCode: number): ProducedPartition {
  return { partition, errorCode, baseOffset: -1n, errorMessage: null, recordErrors: [] }
}

export function undescribed(transactionalId: string, errorCode: number): DescribedTransaction {
  return {
    errorCode,
    transactionalId,
    state: '',
    timeoutMs: 0,
    startTimeMs: 0n,
    producerId: 0n,
    producerEpoch: 0,
    topics: [],
  }
}

export function unjoined(memberId: string, errorCode: number): ServedResponse<'JoinGroup'> {
  return { errorCode, generationId: -1, protocolName: '', leaderId: '', memberId, members: [] }
}

const refusals: { readonly [A in ServedName]: (request: ServedRequest<A>, errorCode: number) => ServedResponse<A> } = {
  ApiVersions: (_, errorCode) => ({ errorCode, apis: [], features: new Map() }),
  Metadata: ({ topics }, errorCode) => ({
    brokers: [],
    clusterId: null,
    controllerId: -1,
    topics: (topics ?? []).map((topic) => ({ errorCode, topic, partitions: [] })),
  }),
  FindCoordinator: (_, errorCode) => ({ errorCode, errorMessage: null, node: noNode }),
  FindCoordinators: ({ keys }, errorCode) => ({
    coordinators: keys.map((key) => ({ key, errorCode, node: noNode })),
  }),
  InitProducerId: (_, errorCode) => ({ errorCode, producerId: -1n, producerEpoch: -1 }),
  AddPartitionsToTxn: ({ topics }, errorCode) => ({
    topics: ofEachPartition(topics, (partition) => ({ partition, errorCode })),
  }),
  AddOffsetsToTxn: (_, errorCode) => ({ errorCode }),
  Produce: ({ topics }, errorCode) => ({
    topics: ofEachPartition(topics, ({ partition }) => unproduced(partition, errorCode)),
  }),
  EndTxn: (_, errorCode) => ({ errorCode, producerId: -1n, producerEpoch: -1 }),
  TxnOffsetCommit: ({ topics }, errorCode) => ({
    topics: ofEachPartition(topics, ({ partition }) => ({ partition, errorCode })),
  }),
  Fetch: ({ topics }, errorCode) => ({
    errorCode: 0,
    topics: ofEachPartition(topics, ({ partition }) => unfetched(partition, errorCode)),
  }),
  ListOffsets: ({ topics }, errorCode) => ({
    topics: ofEachPartition(topics, ({ partition }) => unlisted(partition, errorCode)),
  }),
  DescribeTransactions: ({ transactionalIds }, errorCode) => ({
    transactions: transactionalIds.map((transactionalId) => undescribed(transactionalId, errorCode)),
  }),
  CreateTopics: (_, errorCode) => ({ errorCode, errorMessage: null }),
  DescribeConfigs: (_, errorCode) => ({ errorCode, errorMessage: null, configs: new Map() }),
  DescribeBrokerConfigs: (_, errorCode) => ({ errorCode, errorMessage: null, configs: new Map() }),
  ListTransactions: (_, errorCode) => ({ errorCode, transactions: [] }),
  DescribeProducers: ({ partitions }, errorCode) => ({
    partitions: partitions.map((partition) => ({ partition, errorCode, producers: [] })),
  }),
  DescribeAcls: (_, errorCode) => ({ errorCode, errorMessage: null, bindings: [] }),
  DeleteTopics: (_, errorCode) => ({ errorCode }),
  CreatePartitions: (_, errorCode) => ({ errorCode, errorMessage: null }),
  DeleteRecords: (_, errorCode) => ({ errorCode, lowWatermark: -1n }),
  AlterConfigs: (_, errorCode) => ({ errorCode, errorMessage: null }),
  JoinGroup: ({ memberId }, errorCode) => unjoined(memberId, errorCode),
  SyncGroup: (_, errorCode) => ({ errorCode, assignment: new Uint8Array() }),
  Heartbeat: (_, errorCode) => ({ errorCode }),
  LeaveGroup: (_, errorCode) => ({ errorCode }),
  OffsetCommit: ({ topics }, errorCode) => ({
    topics: ofEachPartition(topics, ({ partition }) => ({ partition, errorCode })),
  }),
  DescribeGroups: (_, errorCode) => ({ errorCode, state: 'Dead', protocolType: '', protocolName: '', members: [] }),
  ConsumerGroupDescribe: (_, errorCode) => ({ errorCode, members: [] }),
  StreamsGroupDescribe: (_, errorCode) => ({ errorCode, state: '' }),
  ListGroups: (_, errorCode) => ({ errorCode, groups: [] }),
  DeleteGroups: (_, errorCode) => ({ errorCode }),
  OffsetFetch: (_, errorCode) => ({ errorCode, offsets: [] }),
}

export const servedNames: readonly string[] = Object.keys(refusals)

export function refusalOf<A extends ServedName>(request: ServedRequest<A>, errorCode: number): ServedResponse<A> {
  const refuse = refusals[request.api] as (request: ServedRequest<A>, errorCode: number) => ServedResponse<A>
  return refuse(request, errorCode)
}

/** Calls `respond` for each partition of each topic, and keeps the order of the request. */
export function ofEachPartition<Asked, Reply>(
  topics: readonly { readonly topic: string; readonly partitions: readonly Asked[] }[],
  respond: (asked: Asked, topic: string) => Reply,
): { topic: string; partitions: Reply[] }[] {
  return topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map((asked) => respond(asked, topic)),
  }))
}
