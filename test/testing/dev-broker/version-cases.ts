/** For each API of the dev broker a request in every version, written by hand, and what must come of it. */
import type { ProducedBatch } from '../../../src/kafka/requests/record-types.js'
import { decodeBatches, encodeBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { servedApis } from '../../../src/testing/dev-broker/served-apis.js'
import type { StoredBatch } from '../../../src/testing/memory/served.js'
import type { ApiKeyName } from '../../support/wire.js'
import { BodyReader, type BodyWriter } from './versioned-wire.js'

const batch: ProducedBatch = {
  producerId: 7n,
  producerEpoch: 3,
  baseSequence: 5,
  transactional: true,
  records: [
    { key: Buffer.from('k'), value: null, headers: [['h', Buffer.from('1')]], timestamp: 1_700_000_000_000n },
    { key: null, value: Buffer.from('v'), headers: [], timestamp: 1_700_000_000_007n },
  ],
}

const stored: StoredBatch = {
  baseOffset: 40n,
  lastOffset: 42n,
  partitionLeaderEpoch: 9,
  producerId: 7n,
  producerEpoch: 3,
  baseSequence: 5,
  transactional: true,
  logAppendTime: false,
  baseTimestamp: 1_700_000_000_000n,
  maxTimestamp: 1_700_000_000_007n,
  control: undefined,
  records: [{ offset: 42n, key: Buffer.from('k'), value: null, headers: [], timestamp: 1_700_000_000_007n }],
}

/** One API: the body of a request, what the cluster is to be asked and returns, and what the response is to say. */
interface Case {
  readonly api: ApiKeyName
  readonly request: (body: BodyWriter, version: number) => void
  readonly asked: (version: number) => readonly object[]
  readonly answers: Readonly<Record<string, object>>
  readonly read: (body: BodyReader, version: number) => unknown
  readonly said: (version: number, port: number) => unknown
}

const node = { id: 1, host: 'nowhere.invalid', port: 1 }
const identity = { transactionalId: 'role', producerId: 4242n, producerEpoch: 7 }
const topicErrors = { topics: [{ topic: 't', partitions: [{ partition: 2, errorCode: 90 }] }] }

function writeIdentity(body: BodyWriter): BodyWriter {
  return body.string('role').int64(4242n).int16(7)
}

const member = { groupId: 'g', generationId: 4, memberId: 'm' }

function writeMember(body: BodyWriter): BodyWriter {
  return body.string('g').int32(4).string('m')
}

function readTopicErrors(body: BodyReader): unknown {
  return { throttleMs: body.int32(), ...readTopics(body) }
}

function readTopics(body: BodyReader): object {
  const topics = body.array((topic) => {
    const name = topic.string()
    const partitions = topic.array((partition) => {
      const read = { partition: partition.int32(), errorCode: partition.int16() }
      partition.tags()
      return read
    })
    topic.tags()
    return { topic: name, partitions }
  })
  body.tags()
  return { topics }
}

export const cases: readonly Case[] = [
  {
    api: 'ApiVersions',
    request: (body, version) => {
      if (version >= 3) body.string('test').string('1').tags()
    },
    asked: () => [{ api: 'ApiVersions' }],
    answers: { ApiVersions: { errorCode: 0, apis: [], features: new Map([['transaction.version', 2]]) } },
    read: (body, version) => {
      const errorCode = body.int16()
      const ranges = body.array((range) => {
        const read = [range.int16(), range.int16(), range.int16()]
        range.tags()
        return read
      })
      const throttleMs = version >= 1 ? body.int32() : 0
      const finalized = body.tags().get(2)
      const features =
        finalized === undefined
          ? undefined
          : BodyReader.ofTag(finalized).array((feature) => {
              const read = [feature.string(), feature.int16(), feature.int16()]
              feature.tags()
              return read
            })
      return { errorCode, ranges, throttleMs, features }
    },
    said: (version) => ({
      errorCode: 0,
      ranges: servedApis.map(({ apiKey, minVersion, maxVersion }) => [apiKey, minVersion, maxVersion]),
      throttleMs: 0,
      features: version >= 3 ? [['transaction.version', 2, 2]] : undefined,
    }),
  },
  {
    api: 'Metadata',
    request: (body, version) => {
      body.array(['t'], (topic, name) => {
        if (version >= 10) topic.raw(Buffer.alloc(16))
        topic.string(name).tags()
      })
      if (version >= 4) body.boolean(true)
      if (version >= 8 && version <= 10) body.boolean(false)
      if (version >= 8) body.boolean(true)
      body.tags()
    },
    asked: (version) => [{ api: 'Metadata', topics: ['t'], withAuthorizedOperations: version >= 8 }],
    answers: {
      Metadata: {
        brokers: [node],
        clusterId: 'c',
        controllerId: 1,
        topics: [
          {
            errorCode: 5,
            topic: 't',
            topicId: '000102030405060708090a0b0c0d0e0f',
            authorizedOperations: 3576,
            partitions: [
              { errorCode: 6, partition: 3, leaderId: 1, leaderEpoch: 8, replicas: [1, 2], inSyncReplicas: [2] },
            ],
          },
        ],
      },
    },
    read: (body, version) => {
      if (version >= 3) body.int32()
      const brokers = body.array((one) => {
        const read = [one.int32(), one.string(), one.int32()]
        if (version >= 1) one.string()
        one.tags()
        return read
      })
      const clusterId = version >= 2 ? body.string() : 'c'
      const controllerId = version >= 1 ? body.int32() : 1
      const topics = body.array((topic) => {
        const errorCode = topic.int16()
        const name = topic.string()
        const id = version >= 10 ? topic.raw(16).toString('hex') : '000102030405060708090a0b0c0d0e0f'
        const isInternal = version >= 1 && topic.boolean()
        const partitions = topic.array((partition) => {
          const start = [partition.int16(), partition.int32(), partition.int32()]
          const leaderEpoch = version >= 7 ? partition.int32() : 8
          const replicas = partition.array((replica) => replica.int32())
          const inSync = partition.array((replica) => replica.int32())
          const offline = version >= 5 ? partition.array((replica) => replica.int32()) : []
          partition.tags()
          return [...start, leaderEpoch, replicas, inSync, offline]
        })
        const operations = version >= 8 ? topic.int32() : 3576
        topic.tags()
        return { errorCode, name, id, isInternal, partitions, operations }
      })
      if (version >= 8 && version <= 10) body.int32()
      body.tags()
      return { brokers, clusterId, controllerId, topics }
    },
    said: (_, port) => ({
      brokers: [[1, '127.0.0.1', port]],
      clusterId: 'c',
      controllerId: 1,
      topics: [
        {
          errorCode: 5,
          name: 't',
          id: '000102030405060708090a0b0c0d0e0f',
          isInternal: false,
          partitions: [[6, 3, 1, 8, [1, 2], [2], []]],
          operations: 3576,
        },
      ],
    }),
  },
  {
    api: 'FindCoordinator',
    request: (body, version) => {
      if (version >= 4) body.int8(1).array(['role'], (key, name) => key.string(name))
      else {
        body.string('role')
        if (version >= 1) body.int8(1)
      }
      body.tags()
    },
    asked: (version) => [{ api: 'FindCoordinator', keyType: version >= 1 ? 'transaction' : 'group', key: 'role' }],
    answers: { FindCoordinator: { errorCode: 15, errorMessage: 'later', node } },
    read: (body, version) => {
      if (version >= 1) body.int32()
      if (version >= 4) {
        const found = body.array((one) => {
          const key = one.string()
          const address = [one.int32(), one.string(), one.int32()]
          const read = { key, errorCode: one.int16(), message: one.string(), address }
          one.tags()
          return read
        })
        body.tags()
        return found?.[0]
      }
      const errorCode = body.int16()
      const message = version >= 1 ? body.string() : 'later'
      const address = [body.int32(), body.string(), body.int32()]
      body.tags()
      return { key: 'role', errorCode, message, address }
    },
    said: (_, port) => ({
      key: 'role',
      errorCode: 15,
      message: 'later',
      address: [1, '127.0.0.1', port],
    }),
  },
  {
    api: 'InitProducerId',
    request: (body, version) => {
      body.string('role').int32(30_000)
      if (version >= 3) body.int64(4242n).int16(7)
      body.tags()
    },
    asked: (version) => [
      {
        api: 'InitProducerId',
        transactionalId: 'role',
        transactionTimeoutMs: 30_000,
        producerId: version >= 3 ? 4242n : -1n,
        producerEpoch: version >= 3 ? 7 : -1,
      },
    ],
    answers: { InitProducerId: { errorCode: 51, producerId: 2n ** 60n, producerEpoch: 8 } },
    read: (body) => {
      const read = [body.int32(), body.int16(), body.int64(), body.int16()]
      body.tags()
      return read
    },
    said: () => [0, 51, 2n ** 60n, 8],
  },
  {
    api: 'AddPartitionsToTxn',
    request: (body) => {
      writeIdentity(body).array([0], (topic) =>
        topic
          .string('t')
          .array([2, 3], (one, id) => one.int32(id))
          .tags(),
      )
      body.tags()
    },
    asked: () => [{ api: 'AddPartitionsToTxn', ...identity, topics: [{ topic: 't', partitions: [2, 3] }] }],
    answers: { AddPartitionsToTxn: topicErrors },
    read: readTopicErrors,
    said: () => ({ throttleMs: 0, ...topicErrors }),
  },
  {
    api: 'AddOffsetsToTxn',
    request: (body) => {
      writeIdentity(body).string('g').tags()
    },
    asked: () => [{ api: 'AddOffsetsToTxn', ...identity, groupId: 'g' }],
    answers: { AddOffsetsToTxn: { errorCode: 48 } },
    read: (body) => {
      const read = [body.int32(), body.int16()]
      body.tags()
      return read
    },
    said: () => [0, 48],
  },
  {
    api: 'EndTxn',
    request: (body) => {
      writeIdentity(body).boolean(true).tags()
    },
    asked: () => [{ api: 'EndTxn', ...identity, committed: true }],
    answers: { EndTxn: { errorCode: 0, producerId: 4242n, producerEpoch: 8 } },
    read: (body, version) => {
      const read = [body.int32(), body.int16(), ...(version >= 5 ? [body.int64(), body.int16()] : [])]
      body.tags()
      return read
    },
    said: (version) => (version >= 5 ? [0, 0, 4242n, 8] : [0, 0]),
  },
  {
    api: 'TxnOffsetCommit',
    request: (body, version) => {
      body.string('role').string('g').int64(4242n).int16(7)
      if (version >= 3) body.int32(4).string('m').string(null)
      body.array([0], (topic) => {
        topic.string('t').array([0], (partition) => {
          partition.int32(2).int64(99n)
          if (version >= 2) partition.int32(5)
          partition.string('note').tags()
        })
        topic.tags()
      })
      body.tags()
    },
    asked: (version) => [
      {
        api: 'TxnOffsetCommit',
        ...identity,
        groupId: 'g',
        ...(version >= 3 ? { generationId: 4, memberId: 'm' } : {}),
        topics: [
          {
            topic: 't',
            partitions: [{ partition: 2, offset: 99n, leaderEpoch: version >= 2 ? 5 : -1, metadata: 'note' }],
          },
        ],
      },
    ],
    answers: { TxnOffsetCommit: topicErrors },
    read: readTopicErrors,
    said: () => ({ throttleMs: 0, ...topicErrors }),
  },
  {
    api: 'Produce',
    request: (body) => {
      body.string('role').int16(-1).int32(1500)
      body.array([0], (topic) => {
        topic.string('t').array([0], (one) => one.int32(2).bytes(encodeBatch(batch)).tags())
        topic.tags()
      })
      body.tags()
    },
    asked: () => [
      {
        api: 'Produce',
        transactionalId: 'role',
        acks: -1,
        timeoutMs: 1500,
        topics: [{ topic: 't', partitions: [{ partition: 2, batch }] }],
      },
    ],
    answers: {
      Produce: {
        topics: [
          {
            topic: 't',
            partitions: [
              {
                partition: 2,
                errorCode: 87,
                baseOffset: 12n,
                errorMessage: 'no key',
                recordErrors: [{ batchIndex: 1, message: 'this one' }],
              },
            ],
          },
        ],
      },
    },
    read: (body, version) => {
      const topics = body.array((topic) => {
        const name = topic.string()
        const partitions = topic.array((partition) => {
          const read: unknown[] = [partition.int32(), partition.int16(), partition.int64(), partition.int64()]
          if (version >= 5) read.push(partition.int64())
          if (version >= 8) {
            read.push(
              partition.array((record) => {
                const error = [record.int32(), record.string()]
                record.tags()
                return error
              }),
              partition.string(),
            )
          }
          partition.tags()
          return read
        })
        topic.tags()
        return [name, partitions]
      })
      body.int32()
      body.tags()
      return topics
    },
    said: (version) => [
      [
        't',
        [[2, 87, 12n, -1n, ...(version >= 5 ? [-1n] : []), ...(version >= 8 ? [[[1, 'this one']], 'no key'] : [])]],
      ],
    ],
  },
  {
    api: 'Fetch',
    request: (body, version) => {
      body.int32(-1).int32(500).int32(1).int32(1_000_000).int8(1)
      if (version >= 7) body.int32(0).int32(-1)
      body.array([0], (topic) => {
        topic.string('t').array([0], (partition) => {
          partition.int32(2)
          if (version >= 9) partition.int32(9)
          partition.int64(40n)
          if (version >= 12) partition.int32(8)
          if (version >= 5) partition.int64(-1n)
          partition.int32(500_000).tags()
        })
        topic.tags()
      })
      if (version >= 7)
        body.array([0], (topic) =>
          topic
            .string('gone')
            .array([1], (one, id) => one.int32(id))
            .tags(),
        )
      if (version >= 11) body.string('rack')
      body.tags()
    },
    asked: (version) => [
      {
        api: 'Fetch',
        isolation: 1,
        maxWaitMs: 500,
        minBytes: 1,
        maxBytes: 1_000_000,
        topics: [
          {
            topic: 't',
            partitions: [
              {
                partition: 2,
                currentLeaderEpoch: version >= 9 ? 9 : -1,
                offset: 40n,
                lastFetchedEpoch: version >= 12 ? 8 : -1,
                maxBytes: 500_000,
              },
            ],
          },
        ],
      },
    ],
    answers: {
      Fetch: {
        errorCode: 0,
        topics: [
          {
            topic: 't',
            partitions: [
              {
                partition: 2,
                errorCode: 0,
                highWatermark: 50n,
                lastStableOffset: 43n,
                logStartOffset: 4n,
                divergingEpoch: { epoch: 7, endOffset: 39n },
                abortedTransactions: [{ producerId: 7n, firstOffset: 40n }],
                batches: [stored],
              },
            ],
          },
        ],
      },
    },
    read: (body, version) => {
      body.int32()
      const session = version >= 7 ? [body.int16(), body.int32()] : [0, 0]
      const topics = body.array((topic) => {
        const name = topic.string()
        const partitions = topic.array((partition) => {
          const start = [partition.int32(), partition.int16(), partition.int64(), partition.int64()]
          const logStart = version >= 5 ? partition.int64() : 4n
          const aborted = partition.array((one) => {
            const read = [one.int64(), one.int64()]
            one.tags()
            return read
          })
          const replica = version >= 11 ? partition.int32() : -1
          const records = decodeBatches(partition.bytes())
          const diverging = partition.tags().get(0)
          const tag = diverging === undefined ? undefined : BodyReader.ofTag(diverging)
          return { start, logStart, aborted, replica, records, diverging: tag && [tag.int32(), tag.int64()] }
        })
        topic.tags()
        return [name, partitions]
      })
      body.tags()
      return { session, topics }
    },
    said: (version) => ({
      session: [0, 0],
      topics: [
        [
          't',
          [
            {
              start: [2, 0, 50n, 43n],
              logStart: 4n,
              aborted: [[7n, 40n]],
              replica: -1,
              records: [
                {
                  baseOffset: 40n,
                  lastOffset: 42n,
                  partitionLeaderEpoch: 9,
                  producerId: 7n,
                  producerEpoch: 3,
                  transactional: true,
                  logAppendTime: false,
                  maxTimestamp: 1_700_000_000_007n,
                  control: undefined,
                  records: [{ offset: 42n, key: Buffer.from('k'), value: null, headers: [] }],
                },
              ],
              diverging: version >= 12 ? [7, 39n] : undefined,
            },
          ],
        ],
      ],
    }),
  },
  {
    api: 'ListOffsets',
    request: (body, version) => {
      body.int32(-1)
      if (version >= 2) body.int8(1)
      body.array([0], (topic) => {
        topic.string('t').array([-1n, -2n, 1_700_000_000_000n], (partition, timestamp) => {
          partition.int32(2)
          if (version >= 4) partition.int32(9)
          partition.int64(timestamp).tags()
        })
        topic.tags()
      })
      body.tags()
    },
    asked: (version) => [
      {
        api: 'ListOffsets',
        isolation: version >= 2 ? 1 : 0,
        topics: [
          {
            topic: 't',
            partitions: (['latest', 'earliest', 1_700_000_000_000n] as const).map((at) => ({
              partition: 2,
              currentLeaderEpoch: version >= 4 ? 9 : -1,
              at,
            })),
          },
        ],
      },
    ],
    answers: {
      ListOffsets: {
        topics: [
          {
            topic: 't',
            partitions: [{ partition: 2, errorCode: 78, timestamp: 1_700_000_000_001n, offset: 41n, leaderEpoch: 9 }],
          },
        ],
      },
    },
    read: (body, version) => {
      if (version >= 2) body.int32()
      const topics = body.array((topic) => {
        const name = topic.string()
        const partitions = topic.array((partition) => {
          const read = [partition.int32(), partition.int16(), partition.int64(), partition.int64()]
          if (version >= 4) read.push(partition.int32())
          partition.tags()
          return read
        })
        topic.tags()
        return [name, partitions]
      })
      body.tags()
      return topics
    },
    said: (version) => [['t', [[2, 78, 1_700_000_000_001n, 41n, ...(version >= 4 ? [9] : [])]]]],
  },
  {
    api: 'OffsetFetch',
    request: (body, version) => {
      body.string('g')
      body.array([0], (topic) =>
        topic
          .string('t')
          .array([0, 1], (one, id) => one.int32(id))
          .tags(),
      )
      if (version >= 7) body.boolean(true)
      body.tags()
    },
    asked: () => [{ api: 'OffsetFetch', groupId: 'g' }],
    answers: {
      OffsetFetch: {
        errorCode: 0,
        offsets: [
          { topic: 't', partition: 1, offset: 99n, metadata: 'note' },
          { topic: 'other', partition: 0, offset: 1n, metadata: null },
        ],
      },
    },
    read: (body, version) => {
      if (version >= 3) body.int32()
      const topics = body.array((topic) => {
        const name = topic.string()
        const partitions = topic.array((partition) => {
          const start = [partition.int32(), partition.int64()]
          if (version >= 5) partition.int32()
          const read = [...start, partition.string(), partition.int16()]
          partition.tags()
          return read
        })
        topic.tags()
        return [name, partitions]
      })
      const errorCode = version >= 2 ? body.int16() : 0
      body.tags()
      return { topics, errorCode }
    },
    said: () => ({
      topics: [
        [
          't',
          [
            [0, -1n, '', 0],
            [1, 99n, 'note', 0],
          ],
        ],
      ],
      errorCode: 0,
    }),
  },
  {
    api: 'CreateTopics',
    request: (body) => {
      body.array(['t', 'u'], (topic, name) => {
        topic.string(name).int32(3).int16(-1)
        topic.array([], () => {})
        topic.array([0], (config) => config.string('cleanup.policy').string('compact').tags())
        topic.tags()
      })
      body.int32(1500).boolean(false).tags()
    },
    asked: () =>
      ['t', 'u'].map((topic) => ({
        api: 'CreateTopics',
        topic,
        partitions: 3,
        replicationFactor: -1,
        configs: new Map([['cleanup.policy', 'compact']]),
        timeoutMs: 1500,
      })),
    answers: { CreateTopics: { errorCode: 36, errorMessage: 'there' } },
    read: (body, version) => {
      body.int32()
      const topics = body.array((topic) => {
        const read = [topic.string(), topic.int16(), topic.string()]
        if (version >= 5) {
          topic.int32()
          topic.int16()
          topic.array(() => 'a setting')
        }
        topic.tags()
        return read
      })
      body.tags()
      return topics
    },
    said: () => [
      ['t', 36, 'there'],
      ['u', 36, 'there'],
    ],
  },
  {
    api: 'DeleteTopics',
    request: (body) => {
      body.array(['t', 'u'], (topic, name) => topic.string(name)).int32(1500)
      body.tags()
    },
    asked: () => ['t', 'u'].map((topic) => ({ api: 'DeleteTopics', topic })),
    answers: { DeleteTopics: { errorCode: 3 } },
    read: (body, version) => {
      body.int32()
      const topics = body.array((topic) => {
        const read = [topic.string(), topic.int16()]
        if (version >= 5) topic.string()
        topic.tags()
        return read
      })
      body.tags()
      return topics
    },
    said: () => [
      ['t', 3],
      ['u', 3],
    ],
  },
  {
    api: 'CreatePartitions',
    request: (body) => {
      body.array([0], (topic) => topic.string('t').int32(5).nullArray().tags())
      body.int32(1500).boolean(false).tags()
    },
    asked: () => [{ api: 'CreatePartitions', topic: 't', count: 5 }],
    answers: { CreatePartitions: { errorCode: 37, errorMessage: 'fewer' } },
    read: (body) => {
      body.int32()
      const topics = body.array((topic) => {
        const read = [topic.string(), topic.int16(), topic.string()]
        topic.tags()
        return read
      })
      body.tags()
      return topics
    },
    said: () => [['t', 37, 'fewer']],
  },
  {
    api: 'DeleteRecords',
    request: (body) => {
      body.array([0], (topic) =>
        topic
          .string('t')
          .array([0], (one) => one.int32(2).int64(-1n).tags())
          .tags(),
      )
      body.int32(1500).tags()
    },
    asked: () => [{ api: 'DeleteRecords', topic: 't', partition: 2, offset: -1n }],
    answers: { DeleteRecords: { errorCode: 1, lowWatermark: 44n } },
    read: (body) => {
      body.int32()
      const topics = body.array((topic) => {
        const name = topic.string()
        const partitions = topic.array((partition) => {
          const read = [partition.int32(), partition.int64(), partition.int16()]
          partition.tags()
          return read
        })
        topic.tags()
        return [name, partitions]
      })
      body.tags()
      return topics
    },
    said: () => [['t', [[2, 44n, 1]]]],
  },
  {
    api: 'DescribeConfigs',
    request: (body, version) => {
      body.array(
        [
          [2, 't'],
          [4, '1'],
          [8, 'x'],
        ] as const,
        (resource, [type, name]) =>
          resource
            .int8(type)
            .string(name)
            .array(['wanted'], (one, key) => one.string(key))
            .tags(),
      )
      body.boolean(false)
      if (version >= 3) body.boolean(false)
      body.tags()
    },
    asked: () => [
      { api: 'DescribeConfigs', topic: 't' },
      { api: 'DescribeBrokerConfigs', broker: 1 },
    ],
    answers: {
      DescribeConfigs: {
        errorCode: 0,
        errorMessage: null,
        configs: new Map([
          ['wanted', 'yes'],
          ['other', 'no'],
        ]),
      },
      DescribeBrokerConfigs: { errorCode: 0, errorMessage: null, configs: new Map([['wanted', null]]) },
    },
    read: (body, version) => {
      body.int32()
      const results = body.array((result) => {
        const errorCode = result.int16()
        result.string()
        const resource = [result.int8(), result.string()]
        const configs = result.array((config) => {
          const read = [config.string(), config.string()]
          config.boolean()
          config.int8()
          config.boolean()
          config.array(() => 'a synonym')
          if (version >= 3) {
            config.int8()
            config.string()
          }
          config.tags()
          return read
        })
        result.tags()
        return [errorCode, ...resource, configs]
      })
      body.tags()
      return results
    },
    said: () => [
      [0, 2, 't', [['wanted', 'yes']]],
      [0, 4, '1', [['wanted', null]]],
      [42, 8, 'x', []],
    ],
  },
  {
    api: 'AlterConfigs',
    request: (body) => {
      const resources = [
        [2, 't', ['a', 'b']],
        [2, 'twice', ['a', 'a']],
        [4, '1', ['a']],
      ] as const
      body.array(resources, (resource, [type, name, keys]) => {
        resource.int8(type).string(name)
        resource.array(keys, (setting, key) => setting.string(key).string('1').tags()).tags()
      })
      body.boolean(true).tags()
    },
    asked: () => [
      {
        api: 'AlterConfigs',
        topic: 't',
        configs: new Map([
          ['a', '1'],
          ['b', '1'],
        ]),
        validateOnly: true,
      },
    ],
    answers: { AlterConfigs: { errorCode: 40, errorMessage: 'never' } },
    read: (body) => {
      body.int32()
      const resources = body.array((resource) => {
        const errorCode = resource.int16()
        resource.string()
        const read = [errorCode, resource.int8(), resource.string()]
        resource.tags()
        return read
      })
      body.tags()
      return resources
    },
    said: () => [
      [40, 2, 't'],
      [42, 2, 'twice'],
      [42, 4, '1'],
    ],
  },
  {
    api: 'JoinGroup',
    request: (body) => {
      body.string('g').int32(10_000).int32(60_000).string('m').string('consumer')
      body.array(['range', 'sticky'], (protocol, name) => protocol.string(name).bytes(Buffer.from(`as ${name}`)))
    },
    asked: () => [
      {
        api: 'JoinGroup',
        groupId: 'g',
        sessionTimeoutMs: 10_000,
        rebalanceTimeoutMs: 60_000,
        memberId: 'm',
        clientId: 'wire-test',
        protocolType: 'consumer',
        protocols: ['range', 'sticky'].map((name) => ({ name, metadata: Buffer.from(`as ${name}`) })),
      },
    ],
    answers: {
      JoinGroup: {
        errorCode: 0,
        generationId: 5,
        protocolName: 'range',
        leaderId: 'm',
        memberId: 'm',
        members: [{ memberId: 'm', metadata: Buffer.from('as range') }],
      },
    },
    read: (body) => {
      const start = [body.int32(), body.int16(), body.int32(), body.string(), body.string(), body.string()]
      return [...start, body.array((member) => [member.string(), member.raw(member.int32()).toString()])]
    },
    said: () => [0, 0, 5, 'range', 'm', 'm', [['m', 'as range']]],
  },
  {
    api: 'SyncGroup',
    request: (body) => {
      writeMember(body).array([0], (one) => one.string('m').bytes(Buffer.from('all')))
    },
    asked: () => [{ api: 'SyncGroup', ...member, assignments: [{ memberId: 'm', assignment: Buffer.from('all') }] }],
    answers: { SyncGroup: { errorCode: 27, assignment: Buffer.from('some') } },
    read: (body) => [body.int32(), body.int16(), body.raw(body.int32()).toString()],
    said: () => [0, 27, 'some'],
  },
  {
    api: 'Heartbeat',
    request: writeMember,
    asked: () => [{ api: 'Heartbeat', ...member }],
    answers: { Heartbeat: { errorCode: 22 } },
    read: (body) => [body.int32(), body.int16()],
    said: () => [0, 22],
  },
  {
    api: 'LeaveGroup',
    request: (body) => {
      body.string('g').string('m')
    },
    asked: () => [{ api: 'LeaveGroup', groupId: 'g', memberId: 'm' }],
    answers: { LeaveGroup: { errorCode: 25 } },
    read: (body) => [body.int32(), body.int16()],
    said: () => [0, 25],
  },
  {
    api: 'OffsetCommit',
    request: (body, version) => {
      writeMember(body)
      if (version <= 4) body.int64(-1n)
      body.array([0], (topic) => {
        topic.string('t').array([0], (partition) => {
          partition.int32(2).int64(99n)
          if (version >= 6) partition.int32(5)
          partition.string('note')
        })
      })
    },
    asked: (version) => [
      {
        api: 'OffsetCommit',
        ...member,
        topics: [
          {
            topic: 't',
            partitions: [{ partition: 2, offset: 99n, leaderEpoch: version >= 6 ? 5 : -1, metadata: 'note' }],
          },
        ],
      },
    ],
    answers: { OffsetCommit: topicErrors },
    read: (body, version) => (version >= 3 ? readTopicErrors(body) : { throttleMs: 0, ...readTopics(body) }),
    said: () => ({ throttleMs: 0, ...topicErrors }),
  },
  {
    api: 'DescribeGroups',
    request: (body, version) => {
      body.array(['g', 'h'], (group, name) => group.string(name))
      if (version >= 3) body.boolean(true)
      body.tags()
    },
    asked: () => ['g', 'h'].map((groupId) => ({ api: 'DescribeGroups', groupId })),
    answers: {
      DescribeGroups: {
        errorCode: 0,
        state: 'Stable',
        protocolType: 'consumer',
        protocolName: 'range',
        members: [{ memberId: 'm', clientId: 'c', metadata: Buffer.from('as range'), assignment: Buffer.from('all') }],
      },
    },
    read: (body, version) => {
      if (version >= 1) body.int32()
      const groups = body.array((group) => {
        const start = [group.int16(), group.string(), group.string(), group.string(), group.string()]
        const members = group.array((one) => {
          const bytes = () => (version >= 5 ? one.string() : one.raw(one.int32()).toString())
          const memberId = one.string()
          if (version >= 4) one.string()
          const member = [memberId, one.string(), one.string(), bytes(), bytes()]
          one.tags()
          return member
        })
        const operations = version >= 3 ? group.int32() : -(2 ** 31)
        group.tags()
        return [...start, members, operations]
      })
      body.tags()
      return groups
    },
    said: () =>
      ['g', 'h'].map((groupId) => [
        0,
        groupId,
        'Stable',
        'consumer',
        'range',
        [['m', 'c', '/127.0.0.1', 'as range', 'all']],
        -(2 ** 31),
      ]),
  },
  {
    api: 'ListGroups',
    request: (body) => {
      body.tags()
    },
    asked: () => [{ api: 'ListGroups' }],
    answers: {
      ListGroups: {
        errorCode: 15,
        groups: [
          { groupId: 'g', protocolType: 'consumer' },
          { groupId: 'h', protocolType: '' },
        ],
      },
    },
    read: (body, version) => {
      if (version >= 1) body.int32()
      const errorCode = body.int16()
      const groups = body.array((group) => {
        const read = [group.string(), group.string()]
        group.tags()
        return read
      })
      body.tags()
      return [errorCode, groups]
    },
    said: () => [
      15,
      [
        ['g', 'consumer'],
        ['h', ''],
      ],
    ],
  },
  {
    api: 'DeleteGroups',
    request: (body) => {
      body.array(['g', 'h'], (group, name) => group.string(name)).tags()
    },
    asked: () => ['g', 'h'].map((groupId) => ({ api: 'DeleteGroups', groupId })),
    answers: { DeleteGroups: { errorCode: 69 } },
    read: (body) => {
      body.int32()
      const groups = body.array((group) => {
        const read = [group.string(), group.int16()]
        group.tags()
        return read
      })
      body.tags()
      return groups
    },
    said: () => [
      ['g', 69],
      ['h', 69],
    ],
  },
  {
    api: 'DescribeAcls',
    request: (body) => {
      body.int8(2).string('t').int8(2).string(null).string(null).int8(1).int8(1).tags()
    },
    asked: () => [{ api: 'DescribeAcls', topic: 't' }],
    answers: {
      DescribeAcls: {
        errorCode: 0,
        errorMessage: null,
        bindings: [{ principal: 'User:a', operation: 4, isAllowed: true }],
      },
    },
    read: (body) => {
      body.int32()
      const start = [body.int16(), body.string()]
      const resources = body.array((resource) => {
        const read = [resource.int8(), resource.string(), resource.int8()]
        const acls = resource.array((acl) => {
          const binding = [acl.string(), acl.string(), acl.int8(), acl.int8()]
          acl.tags()
          return binding
        })
        resource.tags()
        return [...read, acls]
      })
      body.tags()
      return [...start, resources]
    },
    said: () => [0, null, [[2, 't', 3, [['User:a', '*', 4, 3]]]]],
  },
  {
    api: 'DescribeProducers',
    request: (body) => {
      body.array(['t', 'u'], (topic, name) =>
        topic
          .string(name)
          .array([2], (one, id) => one.int32(id))
          .tags(),
      )
      body.tags()
    },
    asked: () => ['t', 'u'].map((topic) => ({ api: 'DescribeProducers', topic, partitions: [2] })),
    answers: {
      DescribeProducers: {
        partitions: [
          {
            partition: 2,
            errorCode: 0,
            producers: [
              { producerId: 7n, producerEpoch: 3, lastSequence: 9, lastTimestamp: 5n, transactionStart: 40n },
            ],
          },
        ],
      },
    },
    read: (body) => {
      body.int32()
      const topics = body.array((topic) => {
        const name = topic.string()
        const partitions = topic.array((partition) => {
          const start = [partition.int32(), partition.int16(), partition.string()]
          const producers = partition.array((one) => {
            const read = [one.int64(), one.int32(), one.int32(), one.int64(), one.int32(), one.int64()]
            one.tags()
            return read
          })
          partition.tags()
          return [...start, producers]
        })
        topic.tags()
        return [name, partitions]
      })
      body.tags()
      return topics
    },
    said: () => ['t', 'u'].map((topic) => [topic, [[2, 0, null, [[7n, 3, 9, 5n, -1, 40n]]]]]),
  },
  {
    api: 'DescribeTransactions',
    request: (body) => {
      body.array(['role'], (id, name) => id.string(name)).tags()
    },
    asked: () => [{ api: 'DescribeTransactions', transactionalIds: ['role'] }],
    answers: {
      DescribeTransactions: {
        transactions: [
          {
            errorCode: 0,
            ...identity,
            state: 'Ongoing',
            timeoutMs: 30_000,
            startTimeMs: 5n,
            topics: [{ topic: 't', partitions: [2] }],
          },
        ],
      },
    },
    read: (body) => {
      body.int32()
      const transactions = body.array((one) => {
        const start = [one.int16(), one.string(), one.string(), one.int32(), one.int64(), one.int64(), one.int16()]
        const topics = one.array((topic) => {
          const read = [topic.string(), topic.array((partition) => partition.int32())]
          topic.tags()
          return read
        })
        one.tags()
        return [...start, topics]
      })
      body.tags()
      return transactions
    },
    said: () => [[0, 'role', 'Ongoing', 30_000, 5n, 4242n, 7, [['t', [2]]]]],
  },
  {
    api: 'ListTransactions',
    request: (body, version) => {
      body.array(['Ongoing'], (state, name) => state.string(name)).array([4242n], (id, value) => id.int64(value))
      if (version >= 1) body.int64(1000n)
      body.tags()
    },
    asked: (version) => [
      { api: 'ListTransactions', states: ['Ongoing'], producerIds: [4242n], longerThanMs: version >= 1 ? 1000 : -1 },
    ],
    answers: {
      ListTransactions: {
        errorCode: 0,
        transactions: [{ transactionalId: 'role', producerId: 4242n, state: 'Ongoing' }],
      },
    },
    read: (body) => {
      body.int32()
      const errorCode = body.int16()
      const unknownStates = body.array((state) => state.string())
      const transactions = body.array((one) => {
        const read = [one.string(), one.int64(), one.string()]
        one.tags()
        return read
      })
      body.tags()
      return [errorCode, unknownStates, transactions]
    },
    said: () => [0, [], [['role', 4242n, 'Ongoing']]],
  },
]
