/** What each request and response of the seam means in the field names of Java's message classes. It knows no byte. */
import fc from 'fast-check'
import type { ApiName, ApiRequest } from '../../../src/kafka/requests/api-table.js'
import type { ProducedBatch } from '../../../src/kafka/requests/record-types.js'
import { encodeBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { packageVersion } from '../../../src/version.js'
import type { Java } from './java-judge.js'

export interface Meaning<A extends ApiName> {
  readonly requests: fc.Arbitrary<Omit<ApiRequest<A>, 'api'>>
  /** The fields of all versions. */
  readonly request: (request: ApiRequest<A>) => object
  readonly respond: (response: Java, version: number) => object
  /** The response's outer lists have one element, because the request had. */
  readonly isAboutOne?: boolean
}

const text = fc.constantFrom('', 'orders', 'größe', '鍵', 'x'.repeat(200))
const int16 = fc.integer({ min: -(2 ** 15), max: 2 ** 15 - 1 })
const int32 = fc.integer()
const int64 = fc.maxSafeInteger().map(BigInt)
const few = <T>(element: fc.Arbitrary<T>): fc.Arbitrary<T[]> => fc.array(element, { maxLength: 3 })
const topicsOf = <T>(partition: fc.Arbitrary<T>): fc.Arbitrary<{ topic: string; partitions: T[] }[]> =>
  few(fc.record({ topic: text, partitions: few(partition) }))
const each = (list: Java, convert: (element: Java) => object): object[] => (list ?? []).map(convert)

const identity = { transactionalId: text, producerId: int64, producerEpoch: int16 }
const keyType = fc.constantFrom('group' as const, 'transaction' as const)
const keyTypes = { group: 0, transaction: 1 }
const same = (request: object): object => request
const onlyCode = ({ errorCode }: Java): object => ({ errorCode })
const nodeOf = ({ nodeId, host, port }: Java): object => ({ id: nodeId, host, port })
const named = ({ topic, partitions }: Java): object => ({ name: topic, partitionIndexes: partitions })
const membersOf = (group: Java): object[] => each(group.members, ({ memberId }) => ({ memberId }))

/** A long batch is handed to the socket as a part of its own. */
const batch = fc.constantFrom(1, 20_000).map(
  (length): ProducedBatch => ({
    producerId: 1n,
    producerEpoch: 2,
    baseSequence: 3,
    transactional: true,
    records: [{ key: null, value: Buffer.alloc(length, 'v'), headers: [], timestamp: 5n }],
  }),
)

const fetchLimits = { maxWaitMs: int32, minBytes: int32, maxBytes: int32, partitionMaxBytes: int32 }
const fetchPartition = fc.record({
  partition: int32,
  currentLeaderEpoch: int32,
  offset: int64,
  lastFetchedEpoch: int32,
})

function fetchRequest(request: Java, topics: Java, isolationLevel: number): object {
  return {
    ...request,
    replicaId: -1,
    isolationLevel,
    sessionId: 0,
    sessionEpoch: -1,
    topics: each(topics, ({ topic, partitions }) => ({
      topic,
      partitions: each(partitions, (partition) => ({
        ...partition,
        fetchOffset: partition.offset,
        logStartOffset: -1,
        partitionMaxBytes: request.partitionMaxBytes,
      })),
    })),
    forgottenTopicsData: [],
    rackId: '',
  }
}

function fetched(
  { partitionIndex, errorCode, highWatermark, logStartOffset, divergingEpoch }: Java,
  version: number,
): object {
  // Java puts one batch into each partition. Other tests judge the bytes of batches.
  const batches = [{ lastOffset: 0 }]
  const cut = version < 12 ? { ignoresLastFetchedEpoch: true } : { divergingEpoch }
  return { partition: partitionIndex, errorCode, highWatermark, logStartOffset, ...cut, batches }
}

function configsRequest(resourceType: number, resourceName: string): object {
  const resources = [{ resourceType, resourceName, configurationKeys: null }]
  return { resources, includeSynonyms: false, includeDocumentation: false }
}

function configsResponse({ results: [{ errorCode, errorMessage, configs }] }: Java): object {
  return { errorCode, errorMessage, configs: Object.fromEntries(configs.map(({ name, value }: Java) => [name, value])) }
}

export const meanings: { readonly [A in ApiName]: Meaning<A> } = {
  ApiVersions: {
    requests: fc.constant({}),
    request: () => ({ clientSoftwareName: 'mandate', clientSoftwareVersion: packageVersion }),
    respond: ({ errorCode, apiKeys, finalizedFeatures = [] }) => ({
      errorCode,
      apis: apiKeys,
      features: Object.fromEntries(finalizedFeatures.map((feature: Java) => [feature.name, feature.maxVersionLevel])),
    }),
  },
  Metadata: {
    requests: fc.record({ topics: few(text), withAuthorizedOperations: fc.boolean() }),
    request: ({ topics, withAuthorizedOperations }) => ({
      topics: topics.map((name) => ({ name, topicId: Buffer.alloc(16).toString('base64url') })),
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: withAuthorizedOperations,
    }),
    respond: ({ brokers, clusterId, controllerId, topics }) => ({
      brokers: each(brokers, nodeOf),
      clusterId,
      controllerId,
      topics: each(topics, (topic) => ({
        errorCode: topic.errorCode,
        topic: topic.name ?? '',
        topicId: topic.topicId && Buffer.from(topic.topicId, 'base64url').toString('hex'),
        authorizedOperations: topic.topicAuthorizedOperations,
        partitions: each(topic.partitions, (partition) => ({
          errorCode: partition.errorCode,
          partition: partition.partitionIndex,
          leaderId: partition.leaderId,
          leaderEpoch: partition.leaderEpoch,
          replicas: partition.replicaNodes,
          inSyncReplicas: partition.isrNodes,
        })),
      })),
    }),
  },
  FindCoordinator: {
    isAboutOne: true,
    requests: fc.record({ keyType, key: text }),
    request: ({ keyType, key }) => ({ keyType: keyTypes[keyType], key, coordinatorKeys: [key] }),
    respond: (response) => {
      const found = response.coordinators?.[0] ?? response
      return { errorCode: found.errorCode, errorMessage: found.errorMessage, node: nodeOf(found) }
    },
  },
  FindCoordinators: {
    requests: fc.record({ keyType, keys: few(text) }),
    request: ({ keyType, keys }) => ({ keyType: keyTypes[keyType], coordinatorKeys: keys }),
    respond: ({ coordinators }) => ({
      coordinators: each(coordinators, (found) => ({ key: found.key, ...onlyCode(found), node: nodeOf(found) })),
    }),
  },
  InitProducerId: {
    requests: fc.record({ ...identity, transactionTimeoutMs: int32 }),
    request: same,
    respond: ({ errorCode, producerId, producerEpoch }) => ({ errorCode, producerId, producerEpoch }),
  },
  AddPartitionsToTxn: {
    requests: fc.record({ ...identity, topics: topicsOf(int32) }),
    request: (request) => ({
      v3AndBelowTransactionalId: request.transactionalId,
      v3AndBelowProducerId: request.producerId,
      v3AndBelowProducerEpoch: request.producerEpoch,
      v3AndBelowTopics: each(request.topics, ({ topic, partitions }) => ({ name: topic, partitions })),
    }),
    respond: (response) => ({
      topics: each(response.resultsByTopicV3AndBelow, ({ name, resultsByPartition }) => ({
        topic: name,
        partitions: each(resultsByPartition, (result) => ({
          partition: result.partitionIndex,
          errorCode: result.partitionErrorCode,
        })),
      })),
    }),
  },
  AddOffsetsToTxn: { requests: fc.record({ ...identity, groupId: text }), request: same, respond: onlyCode },
  EndTxn: { requests: fc.record({ ...identity, committed: fc.boolean() }), request: same, respond: onlyCode },
  Produce: {
    requests: fc.record({
      transactionalId: fc.option(text),
      timeoutMs: int32,
      topics: topicsOf(fc.record({ partition: int32, batch })),
    }),
    request: (request) => ({
      ...request,
      acks: -1,
      topicData: each(request.topics, ({ topic, partitions }) => ({
        name: topic,
        partitionData: each(partitions, ({ partition, batch }) => ({
          index: partition,
          recordsSizeInBytes: encodeBatch(batch).length,
        })),
      })),
    }),
    respond: ({ responses }) => ({
      topics: each(responses, ({ name, partitionResponses }) => ({
        topic: name,
        partitions: each(partitionResponses, (partition) => ({
          partition: partition.index,
          errorCode: partition.errorCode,
          baseOffset: partition.baseOffset,
          errorMessage: partition.errorMessage ?? null,
          recordErrors: each(partition.recordErrors, (error) => ({
            batchIndex: error.batchIndex,
            message: error.batchIndexErrorMessage,
          })),
        })),
      })),
    }),
  },
  TxnOffsetCommit: {
    requests: fc.record({
      ...identity,
      groupId: text,
      topics: topicsOf(fc.record({ partition: int32, offset: int64, leaderEpoch: int32, metadata: fc.option(text) })),
    }),
    request: (request) => ({
      ...request,
      generationId: -1,
      memberId: '',
      groupInstanceId: null,
      topics: each(request.topics, ({ topic, partitions }) => ({
        name: topic,
        partitions: each(partitions, (partition) => ({
          partitionIndex: partition.partition,
          committedOffset: partition.offset,
          committedLeaderEpoch: partition.leaderEpoch,
          committedMetadata: partition.metadata,
        })),
      })),
    }),
    respond: ({ topics }) => ({
      topics: each(topics, ({ name, partitions }) => ({
        topic: name,
        partitions: each(partitions, ({ partitionIndex, errorCode }) => ({ partition: partitionIndex, errorCode })),
      })),
    }),
  },
  Fetch: {
    isAboutOne: true,
    requests: fc.record({ ...fetchLimits, topic: text, partitions: few(fetchPartition) }),
    request: (request) => fetchRequest(request, [request], 0),
    respond: ({ errorCode, responses }, version) => ({
      errorCode,
      partitions: each(responses[0].partitions, (one) => fetched(one, version)),
    }),
  },
  FetchCommitted: {
    requests: fc.record({ ...fetchLimits, topics: topicsOf(fetchPartition) }),
    request: (request) => fetchRequest(request, request.topics, 1),
    respond: ({ errorCode, responses }, version) => ({
      errorCode,
      topics: each(responses, ({ topic, partitions }) => ({
        topic,
        partitions: each(partitions, (partition) => ({
          ...fetched(partition, version),
          lastStableOffset: partition.lastStableOffset,
          abortedTransactions: partition.abortedTransactions ?? [],
        })),
      })),
    }),
  },
  OffsetFetch: {
    requests: fc.record({ groupId: text, topics: topicsOf(int32) }),
    request: ({ groupId, topics }) => ({ groupId, topics: topics.map(named), requireStable: true }),
    respond: ({ errorCode, topics }) => ({
      errorCode,
      topics: each(topics, ({ name, partitions }) => ({
        topic: name,
        partitions: each(partitions, (partition) => ({
          partition: partition.partitionIndex,
          offset: partition.committedOffset,
          leaderEpoch: partition.committedLeaderEpoch,
          metadata: partition.metadata,
          errorCode: partition.errorCode,
        })),
      })),
    }),
  },
  DescribeGroups: {
    isAboutOne: true,
    requests: fc.record({ groupId: text }),
    request: ({ groupId }) => ({ groups: [groupId], includeAuthorizedOperations: false }),
    respond: ({ groups: [group] }) => ({ ...onlyCode(group), state: group.groupState, members: membersOf(group) }),
  },
  ConsumerGroupDescribe: {
    isAboutOne: true,
    requests: fc.record({ groupId: text }),
    request: ({ groupId }) => ({ groupIds: [groupId], includeAuthorizedOperations: false }),
    respond: ({ groups: [group] }) => ({ ...onlyCode(group), members: membersOf(group) }),
  },
  StreamsGroupDescribe: {
    isAboutOne: true,
    requests: fc.record({ groupId: text }),
    request: ({ groupId }) => ({ groupIds: [groupId], includeAuthorizedOperations: false }),
    respond: ({ groups: [group] }) => ({ ...onlyCode(group), state: group.groupState }),
  },
  ListGroups: {
    requests: fc.record({ type: fc.constantFrom('streams' as const, 'share' as const) }),
    request: ({ type }) => ({ statesFilter: [], typesFilter: [type] }),
    respond: ({ errorCode, groups }) => ({
      errorCode,
      groups: each(groups, ({ groupId, groupState, groupType }) => ({ groupId, state: groupState, type: groupType })),
    }),
  },
  ListOffsets: {
    isAboutOne: true,
    requests: fc.record({
      isolation: fc.constantFrom(0 as const, 1 as const),
      topic: text,
      partitions: few(
        fc.record({
          partition: int32,
          currentLeaderEpoch: int32,
          at: fc.oneof(fc.constantFrom('earliest' as const, 'latest' as const), int64),
        }),
      ),
    }),
    request: ({ isolation, topic, partitions }) => ({
      replicaId: -1,
      isolationLevel: isolation,
      topics: [
        {
          name: topic,
          partitions: partitions.map(({ partition, currentLeaderEpoch, at }) => ({
            partitionIndex: partition,
            currentLeaderEpoch,
            timestamp: typeof at === 'bigint' ? at : { latest: -1, earliest: -2, 'earliest-local': -4 }[at],
          })),
        },
      ],
    }),
    respond: ({ topics: [{ partitions }] }, version) => ({
      ...(version < 7 && { ignoresTiers: true }),
      partitions: each(partitions, ({ partitionIndex, timestamp, ...rest }) => ({
        partition: partitionIndex,
        ...rest,
      })),
    }),
  },
  DescribeTransactions: {
    requests: fc.record({ transactionalIds: few(text) }),
    request: same,
    respond: ({ transactionStates }) => ({
      transactions: each(
        transactionStates,
        ({ transactionState, transactionTimeoutMs, transactionStartTimeMs, ...rest }) => ({
          state: transactionState,
          timeoutMs: transactionTimeoutMs,
          startTimeMs: transactionStartTimeMs,
          ...rest,
        }),
      ),
    }),
  },
  DeleteTopics: {
    isAboutOne: true,
    requests: fc.record({ topic: text, timeoutMs: int32 }),
    request: ({ topic, timeoutMs }) => ({ topicNames: [topic], timeoutMs }),
    respond: ({ responses: [response] }) => onlyCode(response),
  },
  CreateTopics: {
    isAboutOne: true,
    requests: fc.record({
      topic: text,
      partitions: int32,
      replicationFactor: int16,
      configs: few(fc.tuple(text, text)).map((entries) => new Map(entries)),
      timeoutMs: int32,
    }),
    request: ({ topic, partitions, replicationFactor, configs, timeoutMs }) => ({
      topics: [
        {
          name: topic,
          numPartitions: partitions,
          replicationFactor,
          assignments: [],
          configs: [...configs].map(([name, value]) => ({ name, value })),
        },
      ],
      timeoutMs,
      validateOnly: false,
    }),
    respond: ({ topics: [{ errorCode, errorMessage }] }) => ({ errorCode, errorMessage }),
  },
  DescribeConfigs: {
    isAboutOne: true,
    requests: fc.record({ topic: text }),
    request: ({ topic }) => configsRequest(2, topic),
    respond: configsResponse,
  },
  DescribeBrokerConfigs: {
    isAboutOne: true,
    requests: fc.record({ broker: fc.nat() }),
    request: ({ broker }) => configsRequest(4, `${broker}`),
    respond: configsResponse,
  },
  ListTransactions: {
    requests: fc.record({ states: few(text), producerIds: few(int64), longerThanMs: int32 }),
    request: (request) => ({
      stateFilters: request.states,
      producerIdFilters: request.producerIds,
      durationFilter: request.longerThanMs,
    }),
    respond: ({ errorCode, transactionStates }) => ({
      errorCode,
      transactions: each(transactionStates, ({ transactionState, ...rest }) => ({ state: transactionState, ...rest })),
    }),
  },
  DescribeProducers: {
    isAboutOne: true,
    requests: fc.record({ topic: text, partitions: few(int32) }),
    request: (request) => ({ topics: [named(request)] }),
    respond: ({ topics: [{ partitions }] }) => ({
      partitions: each(partitions, ({ partitionIndex, errorCode, activeProducers }) => ({
        partition: partitionIndex,
        errorCode,
        producers: each(
          activeProducers,
          ({ producerId, producerEpoch, lastSequence, lastTimestamp, currentTxnStartOffset }) => ({
            producerId,
            producerEpoch,
            lastSequence,
            lastTimestamp,
            transactionStart: currentTxnStartOffset,
          }),
        ),
      })),
    }),
  },
  DescribeAcls: {
    requests: fc.record({ topic: text }),
    request: ({ topic }) => ({
      resourceTypeFilter: 2,
      resourceNameFilter: topic,
      patternTypeFilter: 2,
      principalFilter: null,
      hostFilter: null,
      operation: 1,
      permissionType: 1,
    }),
    respond: ({ errorCode, errorMessage, resources }) => ({
      errorCode,
      errorMessage,
      bindings: resources.flatMap(({ acls }: Java) =>
        each(acls, ({ principal, operation, permissionType }) => ({
          principal,
          operation,
          isAllowed: permissionType === 3,
        })),
      ),
    }),
  },
}
