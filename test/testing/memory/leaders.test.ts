/** Partitions among their replicas: what is not replicated yet, what a new leader loses, and what readers and writers are told. */
import { expect, test } from 'vitest'
import { modelOf } from './model.js'

const topic = 'replicated'
const replicationMs = 10
const slow = { brokers: 3, timings: { replicationMs: () => replicationMs } } as const

test('a batch is acknowledged and shown once it is replicated', async () => {
  const { clock, cluster, client } = modelOf(slow)
  cluster.createTopic(topic)
  let hasResponse = false
  const produced = client.produce(topic, ['one']).then((response) => {
    hasResponse = true
    return response
  })
  await clock.advance(replicationMs - 1)
  expect(hasResponse).toBe(false)
  expect(cluster.position(topic, 0)).toMatchObject({ endOffset: 1n, highWatermark: 0n, lastStableOffset: 0n })
  expect(await clock.settle(client.fetch(topic, 0n))).toMatchObject({ errorCode: 0, batches: [] })
  await clock.advance(1)
  expect(hasResponse).toBe(true)
  expect(await produced).toMatchObject({ errorCode: 0, baseOffset: 0n })
  expect(cluster.position(topic, 0)).toMatchObject({ highWatermark: 1n, lastStableOffset: 1n })
})

test('a leader that takes over loses what was not replicated where it is told to, and its writer is told 6', async () => {
  const { clock, cluster, client } = modelOf(slow)
  cluster.createTopic(topic)
  await clock.settle(client.produce(topic, ['kept']))
  const losing = client.produce(topic, ['lost'])
  await clock.advance(1)
  const { leaderId } = cluster.position(topic, 0)
  cluster.moveLeader(topic, 0, leaderId === 1 ? 2 : 1, { losesUnreplicated: true })
  expect(await clock.settle(losing)).toMatchObject({ errorCode: 6, baseOffset: -1n })
  expect(cluster.position(topic, 0)).toMatchObject({ endOffset: 1n, leaderEpoch: 1 })
  client.forgetPlaces()
  expect(await clock.settle(client.produce(topic, ['next']))).toMatchObject({ errorCode: 0, baseOffset: 1n })
  expect(cluster.batches(topic, 0).map(({ partitionLeaderEpoch }) => partitionLeaderEpoch)).toEqual([0, 1])

  // Who read the lost record under the old epoch is told where that one ended.
  const cutBack = await clock.settle(client.fetch(topic, 2n, { lastFetchedEpoch: 0 }))
  expect(cutBack).toMatchObject({ errorCode: 0, divergingEpoch: { epoch: 0, endOffset: 1n }, batches: [] })
})

test('a leader that takes over keeps everything by default', async () => {
  const { clock, cluster, client } = modelOf(slow)
  cluster.createTopic(topic)
  const written = client.produce(topic, ['kept'])
  await clock.advance(1)
  cluster.moveLeader(topic, 0, 2)
  expect(await clock.settle(written)).toMatchObject({ errorCode: 6 })
  await clock.advance(replicationMs)
  expect(cluster.committed(topic).map(({ value }) => String(value))).toEqual(['kept'])
})

test('a transaction that was cut off with its records is known no more, one before it is', async () => {
  const { clock, cluster, client } = modelOf({ ...slow, brokers: 3 })
  cluster.createTopic(topic)
  const idAndEpoch = await clock.settle(client.bumped('id'))
  await clock.settle(client.begin('id', idAndEpoch, topic))
  await clock.settle(client.write('id', idAndEpoch, topic, ['replicated']))
  const lost = client.produce(topic, ['lost'], { transactionalId: 'id', idAndEpoch, baseSequence: 1 })
  await clock.advance(1)
  cluster.moveLeader(topic, 0, 2, { losesUnreplicated: true })
  await clock.settle(lost)
  client.forgetPlaces()
  // The same bytes once more: no repetition any more, and in order.
  expect(await clock.settle(client.write('id', idAndEpoch, topic, ['lost'], 1))).toBe(1n)
  expect(cluster.position(topic, 0)).toMatchObject({ lastStableOffset: 0n })
  await clock.settle(client.ended('id', idAndEpoch, true))
  expect(cluster.committed(topic).map(({ value }) => String(value))).toEqual(['replicated', 'lost'])
})

test('the high watermark goes back with a leader that has heard of it late, and the end is not told meanwhile: 78', async () => {
  const { clock, cluster, client } = modelOf(slow)
  cluster.createTopic(topic)
  for (const value of ['one', 'two']) await clock.settle(client.produce(topic, [value]))
  expect(cluster.position(topic, 0)).toMatchObject({ highWatermark: 2n })
  cluster.moveLeader(topic, 0, 2)
  client.forgetPlaces()
  expect(cluster.position(topic, 0)).toMatchObject({ highWatermark: 1n, endOffset: 2n })
  expect(await clock.settle(client.listed(topic, 'latest'))).toMatchObject({ errorCode: 78, offset: -1n })
  expect(await clock.settle(client.listed(topic, 'earliest'))).toMatchObject({ errorCode: 0, offset: 0n })
  // What it knows of is shown, and a reader that had more waits.
  const read = await clock.settle(client.fetch(topic, 0n))
  expect(read.batches.map(({ baseOffset }) => baseOffset)).toEqual([0n])
  expect(await clock.settle(client.fetch(topic, 2n))).toMatchObject({ errorCode: 0, batches: [] })
  await clock.advance(replicationMs)
  expect(await clock.settle(client.listed(topic, 'latest'))).toMatchObject({ errorCode: 0, offset: 2n })
})

test('a long poll ends where its leader goes, and where its topic does', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3 })
  cluster.createTopic(topic)
  cluster.createTopic('removed')
  const polls = [
    client.fetch(topic, 0n, { maxWaitMs: 60_000, currentLeaderEpoch: 0 }),
    client.fetch('removed', 0n, { maxWaitMs: 60_000, partition: 0 }),
  ]
  await clock.advance(1)
  cluster.moveLeader(topic, 0, 2)
  cluster.deleteTopic('removed')
  await clock.advance(1)
  const [moved, removed] = await Promise.all(polls)
  expect(moved).toMatchObject({ errorCode: 74 })
  expect(removed).toMatchObject({ errorCode: 3 })
  expect(clock.pendingTimers).toBe(0)
})

test('a leader is a replica, and lives', () => {
  const { cluster } = modelOf({ brokers: 3 })
  cluster.createTopic(topic, { replicationFactor: 1 })
  expect(() => cluster.moveLeader(topic, 0, 2)).toThrow('Broker 2 is no replica of replicated 0: choose one of 1')
  cluster.createTopic('everywhere')
  cluster.stopBroker(2)
  expect(() => cluster.moveLeader('everywhere', 0, 2)).toThrow('Broker 2 is down and cannot lead: start it first')
  expect(() => cluster.moveLeader('nowhere', 0, 2)).toThrow("There is no partition 0 of a topic 'nowhere'")
})
