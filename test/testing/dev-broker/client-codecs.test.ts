/**
 * This library's own codecs against the dev broker's, over its real connection: the cluster is asked what the library meant, and
 * the library is told what the cluster returned.
 */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { systemRuntime } from '../../../src/base/runtime.js'
import type { ApiName, ApiRequest, Node } from '../../../src/kafka/requests/api-table.js'
import type { ClusterConnection } from '../../../src/kafka/requests/connection.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { codecs } from '../../../src/kafka/wire/protocol/codecs.js'
import { servedApis } from '../../../src/testing/dev-broker/served-apis.js'
import type { DevBroker } from '../../../src/testing/index.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { respond, ScriptedServing } from './scripted-serving.js'

const identity = { transactionalId: 'role', producerId: 2n ** 62n, producerEpoch: 32_766 }
const batch = {
  producerId: 2n ** 62n,
  producerEpoch: 32_766,
  baseSequence: 2 ** 31 - 1,
  transactional: true,
  records: [
    {
      key: Buffer.from('k'),
      value: Buffer.alloc(100_000, 7),
      headers: [['ü', null] as const],
      timestamp: 1_700_000_000_000n,
    },
    { key: null, value: null, headers: [], timestamp: -1n },
  ],
}
const topicErrors = { topics: [{ topic: 't', partitions: [{ partition: 2, errorCode: 90 }] }] }
const elsewhere: Node = { id: 7, host: 'elsewhere.invalid', port: 9092 }
const marker = {
  baseOffset: 2n ** 40n,
  lastOffset: 2n ** 40n,
  partitionLeaderEpoch: 3,
  producerId: 2n ** 62n,
  producerEpoch: 32_766,
  transactional: true,
  logAppendTime: true,
  maxTimestamp: 1_700_000_000_000n,
  control: 'commit' as const,
  records: [],
}
const configs = { errorCode: 0, errorMessage: null, configs: new Map([['cleanup.policy', 'compact']]) }
const describedTransaction = {
  errorCode: 0,
  ...identity,
  state: 'Ongoing',
  timeoutMs: 30_000,
  startTimeMs: -1n,
  topics: [{ topic: 't', partitions: [0, 1] }],
}

interface Exchange<A extends ApiName> {
  readonly request: ApiRequest<A>
  /** What the cluster is asked, where it is more than the request. */
  readonly asked?: object
  /** What the cluster returns. */
  readonly responded: object
  /** What the library is told, where it is another thing. */
  readonly told?: object
}

/** Requests about groups of the newer protocols, which the dev broker does not have. */
type Unserved = 'ConsumerGroupDescribe' | 'StreamsGroupDescribe' | 'ListGroups'

/** The addresses that clients are told are those where the dev broker listens; an id that it does not know is left as it is. */
const exchanges: { readonly [A in Exclude<ApiName, Unserved>]: Exchange<A> } = {
  ApiVersions: {
    request: { api: 'ApiVersions' },
    responded: { errorCode: 0, apis: [], features: new Map([['transaction.version', 2]]) },
    told: {
      errorCode: 0,
      apis: servedApis.map(({ apiKey, minVersion, maxVersion }) => ({ apiKey, minVersion, maxVersion })),
      features: new Map([['transaction.version', 2]]),
    },
  },
  Metadata: {
    request: { api: 'Metadata', topics: ['t', 'ü'], withAuthorizedOperations: true },
    responded: {
      brokers: [elsewhere],
      clusterId: null,
      controllerId: -1,
      topics: [
        {
          errorCode: 0,
          topic: 't',
          topicId: '000102030405060708090a0b0c0d0e0f',
          authorizedOperations: 3576,
          partitions: [{ errorCode: 5, partition: 0, leaderId: -1, leaderEpoch: 4, replicas: [1], inSyncReplicas: [] }],
        },
        { errorCode: 3, topic: 'ü', partitions: [] },
      ],
    },
  },
  FindCoordinator: {
    request: { api: 'FindCoordinator', keyType: 'transaction', key: 'role' },
    responded: { errorCode: 0, errorMessage: 'well', node: elsewhere },
  },
  FindCoordinators: {
    request: { api: 'FindCoordinators', keyType: 'group', keys: ['a', 'b'] },
    responded: {
      coordinators: [
        { key: 'a', errorCode: 0, node: elsewhere },
        { key: 'b', errorCode: 15, node: { id: -1, host: '', port: -1 } },
      ],
    },
  },
  InitProducerId: {
    request: { api: 'InitProducerId', ...identity, transactionTimeoutMs: 30_000 },
    responded: { errorCode: 90, producerId: -1n, producerEpoch: -1 },
  },
  AddPartitionsToTxn: {
    request: { api: 'AddPartitionsToTxn', ...identity, topics: [{ topic: 't', partitions: [2] }] },
    responded: topicErrors,
  },
  AddOffsetsToTxn: { request: { api: 'AddOffsetsToTxn', ...identity, groupId: 'g' }, responded: { errorCode: 51 } },
  Produce: {
    request: {
      api: 'Produce',
      transactionalId: 'role',
      timeoutMs: 1500,
      topics: [{ topic: 't', partitions: [{ partition: 2, batch }] }],
    },
    asked: { acks: -1 },
    responded: {
      topics: [
        {
          topic: 't',
          partitions: [
            {
              partition: 2,
              errorCode: 87,
              baseOffset: 2n ** 40n,
              errorMessage: 'no',
              recordErrors: [{ batchIndex: 1, message: null }],
            },
          ],
        },
      ],
    },
  },
  EndTxn: {
    request: { api: 'EndTxn', ...identity, committed: false },
    responded: { errorCode: 47, producerId: -1n, producerEpoch: -1 },
    told: { errorCode: 47 },
  },
  TxnOffsetCommit: {
    request: {
      api: 'TxnOffsetCommit',
      ...identity,
      groupId: 'g',
      topics: [{ topic: 't', partitions: [{ partition: 2, offset: 2n ** 40n, leaderEpoch: 4, metadata: null }] }],
    },
    asked: { generationId: -1, memberId: '' },
    responded: topicErrors,
  },
  Fetch: {
    request: {
      api: 'Fetch',
      maxWaitMs: 500,
      minBytes: 1,
      maxBytes: 1_000_000,
      partitionMaxBytes: 500_000,
      topic: 't',
      partitions: [{ partition: 2, currentLeaderEpoch: 3, offset: 2n ** 40n, lastFetchedEpoch: 2 }],
    },
    asked: {
      isolation: 0,
      partitionMaxBytes: undefined,
      topic: undefined,
      partitions: undefined,
      topics: [
        {
          topic: 't',
          partitions: [
            { partition: 2, currentLeaderEpoch: 3, offset: 2n ** 40n, lastFetchedEpoch: 2, maxBytes: 500_000 },
          ],
        },
      ],
    },
    responded: {
      errorCode: 0,
      topics: [
        {
          topic: 't',
          partitions: [
            {
              partition: 2,
              errorCode: 0,
              highWatermark: 2n ** 41n,
              lastStableOffset: 2n ** 40n,
              logStartOffset: 0n,
              divergingEpoch: { epoch: 2, endOffset: 5n },
              abortedTransactions: [],
              batches: [{ ...marker, baseSequence: -1, baseTimestamp: 1_699_999_999_000n }],
            },
          ],
        },
      ],
    },
    told: {
      errorCode: 0,
      partitions: [
        {
          partition: 2,
          errorCode: 0,
          highWatermark: 2n ** 41n,
          logStartOffset: 0n,
          divergingEpoch: { epoch: 2, endOffset: 5n },
          batches: [marker],
        },
      ],
    },
  },
  ListOffsets: {
    request: {
      api: 'ListOffsets',
      topic: 't',
      partitions: [
        { partition: 0, currentLeaderEpoch: 3, at: 'earliest' },
        { partition: 1, currentLeaderEpoch: -1, at: 'latest' },
      ],
    },
    asked: {
      isolation: 0,
      topic: undefined,
      partitions: undefined,
      topics: [
        {
          topic: 't',
          partitions: [
            { partition: 0, currentLeaderEpoch: 3, at: 'earliest' },
            { partition: 1, currentLeaderEpoch: -1, at: 'latest' },
          ],
        },
      ],
    },
    responded: {
      topics: [
        { topic: 't', partitions: [{ partition: 0, errorCode: 74, timestamp: -1n, offset: -1n, leaderEpoch: -1 }] },
      ],
    },
    told: { partitions: [{ partition: 0, errorCode: 74, offset: -1n, leaderEpoch: -1 }] },
  },
  DescribeTransactions: {
    request: { api: 'DescribeTransactions', transactionalIds: ['role', 'ü'] },
    responded: { transactions: [describedTransaction] },
  },
  CreateTopics: {
    request: {
      api: 'CreateTopics',
      topic: 't',
      partitions: 16,
      replicationFactor: 3,
      configs: new Map([['cleanup.policy', 'compact']]),
      timeoutMs: 1500,
    },
    responded: { errorCode: 36, errorMessage: 'there' },
  },
  DescribeConfigs: { request: { api: 'DescribeConfigs', topic: 't' }, responded: configs },
  DescribeBrokerConfigs: { request: { api: 'DescribeBrokerConfigs', broker: 1 }, responded: configs },
  ListTransactions: {
    request: { api: 'ListTransactions', states: ['Ongoing'], producerIds: [4242n], longerThanMs: 1000 },
    responded: { errorCode: 0, transactions: [{ transactionalId: 'role', producerId: 2n ** 62n, state: 'Ongoing' }] },
  },
  DescribeProducers: {
    request: { api: 'DescribeProducers', topic: 't', partitions: [0, 1] },
    responded: {
      partitions: [
        {
          partition: 0,
          errorCode: 0,
          producers: [
            { producerId: 2n ** 62n, producerEpoch: 3, lastSequence: 9, lastTimestamp: 5n, transactionStart: -1n },
          ],
        },
      ],
    },
  },
  FetchCommitted: {
    request: { api: 'FetchCommitted', maxWaitMs: 5, minBytes: 1, maxBytes: 900, partitionMaxBytes: 300, topics: [] },
    asked: { api: 'Fetch', isolation: 1, partitionMaxBytes: undefined },
    responded: {
      errorCode: 0,
      topics: [
        {
          topic: 't',
          partitions: [
            {
              partition: 2,
              errorCode: 0,
              highWatermark: 50n,
              lastStableOffset: 45n,
              logStartOffset: 3n,
              abortedTransactions: [{ producerId: 7n, firstOffset: 38n }],
              batches: [],
            },
          ],
        },
      ],
    },
  },
  OffsetFetch: {
    request: { api: 'OffsetFetch', groupId: 'g', topics: [{ topic: 't', partitions: [0, 1] }] },
    asked: { topics: undefined },
    responded: {
      errorCode: 0,
      offsets: [0, 1].map((partition) => ({ topic: 't', partition, offset: 9n, leaderEpoch: 4, metadata: null })),
      undecided: [{ topic: 't', partition: 1 }],
    },
    told: {
      errorCode: 0,
      topics: [
        {
          topic: 't',
          partitions: [
            { partition: 0, offset: 9n, leaderEpoch: 4, metadata: null, errorCode: 0 },
            { partition: 1, offset: -1n, leaderEpoch: -1, metadata: '', errorCode: 88 },
          ],
        },
      ],
    },
  },
  DescribeGroups: {
    request: { api: 'DescribeGroups', groupId: 'g' },
    responded: {
      errorCode: 0,
      state: 'Stable',
      protocolType: 'consumer',
      protocolName: 'range',
      members: [{ memberId: 'm', clientId: 'c', metadata: Buffer.from('a'), assignment: Buffer.from('b') }],
    },
    told: { errorCode: 0, state: 'Stable', members: [{ memberId: 'm' }] },
  },
  DeleteTopics: {
    request: { api: 'DeleteTopics', topic: 't', timeoutMs: 7 },
    asked: { timeoutMs: undefined },
    responded: { errorCode: 29 },
  },
  DescribeAcls: {
    request: { api: 'DescribeAcls', topic: 't' },
    responded: {
      errorCode: 0,
      errorMessage: null,
      bindings: [
        { principal: 'User:a', operation: 4, isAllowed: true },
        { principal: 'User:b', operation: 3, isAllowed: false },
      ],
    },
  },
}

let broker: DevBroker<ScriptedServing>
let connection: ClusterConnection

beforeAll(async () => {
  const cluster = new ScriptedServing(({ request }) => {
    const name = request.api === 'Fetch' && request.isolation === 1 ? 'FetchCommitted' : request.api
    const exchange: Exchange<ApiName> | undefined = Object.entries(exchanges).find(([api]) => api === name)?.[1]
    return respond(exchange?.responded ?? {})
  })
  broker = await startDevBroker({ cluster })
  const kafka = kafkaAt(broker.bootstrap)
  connection = openKafkaConnection({ kafka, runtime: systemRuntime })
})

afterAll(async () => {
  connection.close()
  await broker.close()
})

test.each<ApiRequest<Unserved>>([
  { api: 'ConsumerGroupDescribe', groupId: 'g' },
  { api: 'StreamsGroupDescribe', groupId: 'g' },
  { api: 'ListGroups', type: 'share' },
])('$api is not served, and fails alone', async (request) => {
  const options = { expiresAt: systemRuntime.monotonicNow() + 15_000 }
  const [refused, responded] = await Promise.allSettled([
    connection.request('seed', 'work', request, options),
    connection.request('seed', 'work', { api: 'DescribeGroups', groupId: 'g' }, options),
  ])
  expect(refused).toMatchObject({ reason: { name: 'RequestFailure', kind: 'unsupported', written: false } })
  expect(responded).toMatchObject({ value: { state: 'Stable' } })
})

const names = Object.keys(exchanges) as (keyof typeof exchanges)[]

test.each(names)('%s', async (name) => {
  const { request, asked, responded, told }: Exchange<ApiName> = exchanges[name]
  await connection.request('seed', 'work', { api: 'ApiVersions' }, { expiresAt: systemRuntime.monotonicNow() + 5_000 })
  broker.cluster.asked.length = 0

  const response = await connection.request('seed', 'work', request as ApiRequest<'ApiVersions'>, {
    expiresAt: systemRuntime.monotonicNow() + 5_000,
  })

  expect(response).toEqual(told ?? responded)
  expect(broker.cluster.asked.map((one) => one.request)).toEqual([{ ...request, ...asked }])
  expect(broker.cluster.asked.map(({ version }) => version)).toEqual([codecs[name].maxVersion])
})
