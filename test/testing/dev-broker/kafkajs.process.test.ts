/**
 * Stock kafkajs against the dev broker with a cluster in memory: its admin, its producers, plain, idempotent and transactional, its
 * consumers in their groups, and its own decoder of a Fetch.
 */
import { type Admin, CompressionTypes, ConfigResourceTypes, type Consumer, type Kafka, type KafkaConfig } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { DevBroker } from '../../../src/testing/index.js'
import { hashedPartition } from '../../../src/testing/memory/string-hash.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { startReservedBroker } from '../../support/reserved-broker.js'

let broker: DevBroker
let names = 0

beforeAll(async () => {
  const log = (): void => undefined
  broker = await startReservedBroker({ brokers: 3, logger: { info: log, warn: log } })
})

afterAll(async () => {
  await broker.close()
})

function client(config: Partial<KafkaConfig> = {}): Kafka {
  return kafkaAt(broker.bootstrap, config)
}

function freshTopic(partitions = 1): string {
  names += 1
  broker.cluster.createTopic(`topic-${names}`, { partitions })
  return `topic-${names}`
}

describe('the admin', () => {
  let admin: Admin
  beforeAll(async () => {
    admin = client().admin()
    await admin.connect()
  })
  afterAll(() => admin.disconnect())

  test('makes, grows, describes and deletes topics', async () => {
    const config = [{ name: 'cleanup.policy', value: 'compact' }]
    const topics = [
      { topic: 'made', numPartitions: 2, replicationFactor: 3, configEntries: config },
      { topic: 'by-default' },
    ]
    expect(await admin.createTopics({ topics })).toBe(true)
    expect(await admin.createTopics({ topics })).toBe(false)
    expect(await admin.listTopics()).toEqual(expect.arrayContaining(['made', 'by-default']))
    await admin.createPartitions({ topicPartitions: [{ topic: 'made', count: 4 }] })
    const { topics: described } = await admin.fetchTopicMetadata({ topics: ['made'] })
    expect(described[0]?.partitions.map(({ partitionId }) => partitionId).toSorted()).toEqual([0, 1, 2, 3])
    const policy = async (): Promise<string | undefined> => {
      const { resources } = await admin.describeConfigs({
        includeSynonyms: false,
        resources: [{ type: ConfigResourceTypes.TOPIC, name: 'made', configNames: ['cleanup.policy'] }],
      })
      return resources[0]?.configEntries[0]?.configValue
    }
    expect(await policy()).toBe('compact')
    const configEntries = [{ name: 'retention.ms', value: '7000' }]
    await admin.alterConfigs({
      validateOnly: false,
      resources: [{ type: ConfigResourceTypes.TOPIC, name: 'made', configEntries }],
    })
    expect(await policy()).toBe('delete')
    await admin.deleteTopics({ topics: ['made', 'by-default'] })
    expect(await admin.listTopics()).not.toContain('made')
  })

  test('is told what is not done', async () => {
    await expect(
      admin.createTopics({ topics: [{ topic: 'never' }], validateOnly: true, waitForLeaders: false }),
    ).rejects.toThrow()
    expect(await admin.listTopics()).not.toContain('never')
    await expect(admin.createTopics({ topics: [{ topic: 'not a name' }] })).rejects.toThrow()
  })

  test('sees the brokers where they listen', async () => {
    const { brokers, controller } = await admin.describeCluster()
    expect(brokers.map(({ host, port }) => `${host}:${port}`)).toEqual(broker.bootstrap)
    expect(brokers.map(({ nodeId }) => nodeId)).toContain(controller)
  })

  test('reads and cuts offsets', async () => {
    const topic = freshTopic()
    const producer = client().producer()
    await producer.connect()
    for (const timestamp of ['1000', '2000', '3000'])
      await producer.send({ topic, messages: [{ value: 'v', timestamp }] })
    await producer.disconnect()
    expect(await admin.fetchTopicOffsets(topic)).toEqual([{ partition: 0, offset: '3', high: '3', low: '0' }])
    expect(await admin.fetchTopicOffsetsByTimestamp(topic, 1500)).toEqual([{ partition: 0, offset: '1' }])
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '2' }] })
    expect(await admin.fetchTopicOffsets(topic)).toEqual([{ partition: 0, offset: '3', high: '3', low: '2' }])
  })
})

describe('a producer', () => {
  test('writes what is read back, compressed or not, with and without a response', async () => {
    const topic = freshTopic(2)
    const producer = client().producer()
    await producer.connect()
    const messages = [
      { partition: 1, key: 'k', value: 'first', headers: { h: ['1', '2'] }, timestamp: '1700000000000' },
      { partition: 1, key: null, value: null },
    ]
    expect(await producer.send({ topic, messages })).toMatchObject([{ partition: 1, errorCode: 0, baseOffset: '0' }])
    await producer.send({ topic, messages: [{ partition: 1, value: 'zipped' }], compression: CompressionTypes.GZIP })
    await producer.send({ topic, messages: [{ partition: 1, value: 'unanswered' }], acks: 0 })
    await producer.send({ topic, messages: [{ partition: 1, value: 'last' }] })
    await producer.disconnect()
    const records = await readCommittedLog(broker.bootstrap, topic)
    expect(records.map(({ value, offset }) => [offset, value?.toString()])).toEqual([
      [0n, 'first'],
      [1n, undefined],
      [2n, 'zipped'],
      [3n, 'unanswered'],
      [4n, 'last'],
    ])
    expect(records[0]).toMatchObject({ key: Buffer.from('k'), timestamp: 1_700_000_000_000n, producerId: -1n })
    expect(records[0]?.headers.map(([name, value]) => [name, value?.toString()])).toEqual([
      ['h', '1'],
      ['h', '2'],
    ])
  })

  test('that is idempotent sends many batches, each once and in order', async () => {
    const topic = freshTopic()
    const producer = client().producer({ idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    for (let n = 0; n < 20; n += 1) await producer.send({ topic, messages: [{ value: `${n}` }] })
    await producer.disconnect()
    const records = await readCommittedLog(broker.bootstrap, topic)
    expect(records.map(({ value }) => Number(value?.toString()))).toEqual(Array.from({ length: 20 }, (_, n) => n))
    expect(new Set(records.map(({ producerId }) => producerId)).size).toBe(1)
  })

  test('commits and aborts, with the offsets of a group, and is fenced by its successor', async () => {
    const topic = freshTopic(3)
    const settings = { transactionalId: 'kafkajs', idempotent: true, maxInFlightRequests: 1, retry: { retries: 1 } }
    const producer = client().producer(settings)
    await producer.connect()
    const send = (value: string) => ({ topic, messages: [0, 1, 2].map((partition) => ({ partition, value })) })
    for (const ends of ['commit', 'abort', 'commit'] as const) {
      const transaction = await producer.transaction()
      await transaction.send(send(ends))
      await transaction.sendOffsets({
        consumerGroupId: 'group',
        topics: [{ topic, partitions: [{ partition: 0, offset: ends === 'abort' ? '666' : '5' }] }],
      })
      await transaction[ends]()
    }
    const records = await readCommittedLog(broker.bootstrap, topic)
    expect(records.map(({ outcome, value }) => `${value} ${outcome}`).toSorted()).toEqual([
      ...Array(3).fill('abort aborted'),
      ...Array(6).fill('commit committed'),
    ])
    const admin = client().admin()
    await admin.connect()
    const [ofTopic] = await admin.fetchOffsets({ groupId: 'group', topics: [topic] })
    expect((await admin.listGroups()).groups).toEqual([{ groupId: 'group', protocolType: '' }])
    expect(await admin.deleteGroups(['group'])).toEqual([{ groupId: 'group', errorCode: 0 }])
    expect((await admin.listGroups()).groups).toEqual([])
    await admin.disconnect()
    expect(ofTopic?.partitions.toSorted((a, b) => a.partition - b.partition).map(({ offset }) => offset)).toEqual([
      '5',
      '-1',
      '-1',
    ])

    const successor = client().producer(settings)
    await successor.connect()
    const itsOwn = await successor.transaction()
    await itsOwn.send(send('successor'))
    await itsOwn.commit()
    const late = await producer.transaction()
    await expect(late.send(send('late'))).rejects.toMatchObject({ type: 'INVALID_PRODUCER_EPOCH' })
    await Promise.all([producer.disconnect(), successor.disconnect()])
    expect((await readCommittedLog(broker.bootstrap, topic)).map(({ value }) => value?.toString())).not.toContain(
      'late',
    )
  })
})

test('its own decoder reads a Fetch, and is told of the aborted transactions', async () => {
  const topic = freshTopic()
  const producer = client().producer({ transactionalId: 'decoded', idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic, messages: [{ key: 'k', value: 'aborted' }] })
  await transaction.abort()
  await producer.disconnect()
  const { leaderId } = broker.cluster.position(topic, 0)

  const fetched = await fetchByKafkajs(leaderId, topic)

  const [partition] = fetched.responses[0]?.partitions ?? []
  expect(partition).toMatchObject({ errorCode: 0, highWatermark: '2', lastStableOffset: '2', lastStartOffset: '0' })
  expect(partition?.abortedTransactions).toMatchObject([{ firstOffset: '0' }])
  expect(partition?.messages.map(({ offset, isControlRecord }) => [offset, isControlRecord])).toEqual([
    ['0', false],
    ['1', true],
  ])
})

describe('consumers of a group', () => {
  interface Assigned {
    readonly name: string
    readonly partitions: readonly number[]
  }

  /** Every generation that a member joined, and a wait for one that satisfies. */
  function assignments() {
    const last = new Map<string, readonly number[]>()
    const waits = new Set<() => void>()
    return {
      told: ({ name, partitions }: Assigned): void => {
        last.set(name, partitions)
        for (const check of waits) check()
      },
      until: (names: readonly string[], partitionCount: number): Promise<void> =>
        new Promise((resolve) => {
          const check = (): void => {
            const held = names.flatMap((name) => last.get(name) ?? []).toSorted()
            const isShared = names.every((name) => (last.get(name) ?? []).length > 0)
            if (!isShared || held.join() !== Array.from({ length: partitionCount }, (_, id) => id).join()) return
            waits.delete(check)
            resolve()
          }
          waits.add(check)
          check()
        }),
    }
  }

  test('share the partitions, take over from each other where the last one stood, and are described', async () => {
    const topic = freshTopic(4)
    const groupId = `group-of-${topic}`
    const shared = assignments()
    const seen: string[] = []
    let arrived: () => void = () => undefined
    const join = async (name: string): Promise<Consumer> => {
      const consumer = client({ clientId: name }).consumer({ groupId, heartbeatInterval: 50, maxWaitTimeInMs: 50 })
      consumer.on(consumer.events.GROUP_JOIN, ({ payload }) =>
        shared.told({ name, partitions: payload.memberAssignment[topic] ?? [] }),
      )
      await consumer.connect()
      await consumer.subscribe({ topics: [topic], fromBeginning: true })
      await consumer.run({
        eachMessage: async ({ message }) => {
          seen.push(`${message.value}`)
          arrived()
        },
      })
      return consumer
    }
    const producer = client().producer()
    await producer.connect()
    const write = async (value: string): Promise<void> => {
      const wanted = seen.length + 4
      const all = new Promise<void>((resolve) => {
        arrived = () => seen.length >= wanted && resolve()
      })
      await producer.send({ topic, messages: [0, 1, 2, 3].map((partition) => ({ partition, value })) })
      await all
    }
    const first = await join('first')
    const second = await join('second')
    await shared.until(['first', 'second'], 4)
    await write('to both')
    const admin = client().admin()
    await admin.connect()
    const described = await admin.describeGroups([groupId])
    expect(described.groups).toMatchObject([
      { groupId, state: 'Stable', protocolType: 'consumer', protocol: 'RoundRobinAssigner' },
    ])
    expect(described.groups[0]?.members.map(({ clientId }) => clientId).toSorted()).toEqual(['first', 'second'])
    await first.disconnect()
    await shared.until(['second'], 4)
    await write('to the second')
    await second.disconnect()
    expect(seen).toEqual([...Array(4).fill('to both'), ...Array(4).fill('to the second')])

    const offsets = async (): Promise<readonly string[]> =>
      (await admin.fetchOffsets({ groupId, topics: [topic] })).flatMap(({ partitions }) =>
        partitions.toSorted((a, b) => a.partition - b.partition).map(({ offset }) => offset),
      )
    expect(await offsets()).toEqual(['2', '2', '2', '2'])
    await admin.setOffsets({ groupId, topic, partitions: [{ partition: 1, offset: '1' }] })
    expect(await offsets()).toEqual(['2', '1', '2', '2'])
    await Promise.all([admin.disconnect(), producer.disconnect()])
  })

  test('go on at the next coordinator of their group', async () => {
    const topic = freshTopic()
    const groupId = `group-of-${topic}`
    const consumer = client().consumer({ groupId, heartbeatInterval: 50, maxWaitTimeInMs: 50 })
    let arrived: (value: string) => void = () => undefined
    const next = (): Promise<string> =>
      new Promise((resolve) => {
        arrived = resolve
      })
    const producer = client().producer()
    await Promise.all([consumer.connect(), producer.connect()])
    await consumer.subscribe({ topics: [topic], fromBeginning: true })
    const first = next()
    await consumer.run({ eachMessage: async ({ message }) => arrived(`${message.value}`) })
    await producer.send({ topic, messages: [{ value: 'before' }] })
    expect(await first).toBe('before')
    const coordinator = coordinatorOf(groupId)
    const second = next()
    broker.cluster.stopBroker(coordinator)
    await producer.send({ topic, messages: [{ value: 'after' }] })
    expect(await second).toBe('after')
    expect(coordinatorOf(groupId)).not.toBe(coordinator)
    await consumer.disconnect()
    broker.cluster.startBroker(coordinator)
    await producer.disconnect()
  })
})

/** The broker that coordinates a group. */
function coordinatorOf(groupId: string): number {
  const partitions = 50
  return broker.cluster.position('__consumer_offsets', hashedPartition(groupId, partitions)).leaderId
}

interface FetchedByKafkajs {
  readonly responses: readonly {
    readonly partitions: readonly {
      readonly errorCode: number
      readonly abortedTransactions: readonly { readonly firstOffset: string }[]
      readonly messages: readonly { readonly offset: string; readonly isControlRecord: boolean }[]
    }[]
  }[]
}

/** What kafkajs's own consumer would be given, without the group that it needs. */
async function fetchByKafkajs(nodeId: number, topic: string): Promise<FetchedByKafkajs> {
  const kafka = client()
  const symbol = Object.getOwnPropertySymbols(kafka).find(({ description }) => description?.endsWith('createCluster'))
  const createCluster: unknown = symbol === undefined ? undefined : Reflect.get(kafka, symbol)
  if (typeof createCluster !== 'function') throw new Error('kafkajs has no createCluster')
  const cluster = createCluster.call(kafka, { metadataMaxAge: 1_000, allowAutoTopicCreation: false })
  await cluster.connect()
  try {
    await cluster.addTargetTopic(topic)
    const leader = await cluster.findBroker({ nodeId: String(nodeId) })
    const partitions = [{ partition: 0, fetchOffset: '0', maxBytes: 1_000_000 }]
    return await leader.fetch({ isolationLevel: 1, topics: [{ topic, partitions }], maxWaitTime: 100, minBytes: 1 })
  } finally {
    await cluster.disconnect()
  }
}
