/** The life of brokers: clean stops, deaths that are noticed late, pauses, returns, and who leads meanwhile. */
import { expect, test } from 'vitest'
import type { Node } from '../../../src/kafka/requests/api-table.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import type { ContractClient } from '../../system/conformance/client.js'
import { modelOf } from './model.js'

const topic = 'topic'
const sessionMs = 9_000

function kindOf(error: unknown): string {
  return error instanceof RequestFailure ? error.kind : String(error)
}

/** What comes of a request to the broker: its code, or why there is no response. */
function ask(client: ContractClient, node: Node): Promise<string | number> {
  return client.send(node, { api: 'ApiVersions' }).then(({ errorCode }) => errorCode, kindOf)
}

test('a broker that stops hands over what it leads before it goes', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3 })
  cluster.createTopic(topic)
  const [first] = await clock.settle(client.brokers())
  if (first === undefined) throw new Error('no broker')
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 1, leaderEpoch: 0 })
  cluster.stopBroker(1)
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 2, leaderEpoch: 1 })
  expect(await clock.settle(ask(client, first))).toBe('unreachable')
  expect(cluster.accepts(1)).toBe(false)
  // The next request by the list of brokers goes to another one.
  await clock.settle(client.brokers().catch(() => []))
  expect((await clock.settle(client.brokers())).map(({ id }) => id)).toEqual([2, 3])
  expect(await clock.settle(client.produce(topic, ['one']))).toMatchObject({ errorCode: 0 })

  cluster.startBroker(1)
  expect(await clock.settle(ask(client, first))).toBe(0)
  expect((await clock.settle(client.brokers())).map(({ id }) => id)).toEqual([1, 2, 3])
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 2, leaderEpoch: 1 })
})

test('a broker that is killed is missed after its session', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3 })
  cluster.createTopic(topic)
  const leader = await clock.settle(client.leader(topic))
  const waiting = client.fetch(topic, 0n, { maxWaitMs: 60_000 }).catch(kindOf)
  await clock.advance(1)
  cluster.killBroker(1)
  expect(await clock.settle(waiting)).toBe('closed')
  await clock.advance(sessionMs - 1)
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 1 })
  expect(cluster.isAlive(1)).toBe(true)
  expect(await clock.settle(ask(client, leader))).toBe('unreachable')
  await clock.advance(1)
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 2, leaderEpoch: 1 })
  expect(cluster.isAlive(1)).toBe(false)
})

test('a broker that comes back before it was missed has lost its session all the same', async () => {
  const { clock, cluster } = modelOf({ brokers: 3 })
  cluster.createTopic(topic)
  cluster.killBroker(1)
  await clock.advance(1_000)
  cluster.startBroker(1)
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 2, leaderEpoch: 1 })
  await clock.advance(sessionMs)
  expect(cluster.isAlive(1)).toBe(true)
})

test('a broker that is paused does not respond until it is resumed, and is missed meanwhile', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3 })
  cluster.createTopic(topic)
  const leader = await clock.settle(client.leader(topic))
  cluster.pauseBroker(1)
  let response: unknown
  const asked = ask(client, leader).then((said) => {
    response = said
  })
  await clock.advance(sessionMs - 1)
  expect(response).toBeUndefined()
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 1 })
  await clock.advance(1)
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 2 })
  cluster.resumeBroker(1)
  await clock.settle(asked)
  expect(response).toBe(0)
  expect(cluster.isAlive(1)).toBe(true)
})

test('a broker that is resumed in time was not missed', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3 })
  cluster.createTopic(topic)
  const leader = await clock.settle(client.leader(topic))
  cluster.pauseBroker(1)
  const asked = ask(client, leader)
  await clock.advance(sessionMs - 1)
  cluster.resumeBroker(1)
  expect(await clock.settle(asked)).toBe(0)
  await clock.advance(2 * sessionMs)
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 1, leaderEpoch: 0 })
})

test('a broker that dies while it is paused closes what was asked of it', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3 })
  const node = await clock.settle(client.broker(2))
  expect(await clock.settle(ask(client, node))).toBe(0)
  cluster.pauseBroker(2)
  const asked = ask(client, node)
  await clock.advance(1)
  cluster.killBroker(2)
  expect(await clock.settle(asked)).toBe('closed')
})

test('a partition whose last replica is gone has no leader until that one is back', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3 })
  cluster.createTopic(topic, { replicationFactor: 2 })
  await clock.settle(client.produce(topic, ['one']))
  cluster.stopBroker(1)
  await clock.settle(client.brokers().catch(() => []))
  client.forgetPlaces()
  await clock.settle(client.produce(topic, ['two']))
  cluster.stopBroker(2)
  await clock.settle(client.brokers().catch(() => []))
  const { topics } = await clock.settle(client.send('seed', { api: 'Metadata', topics: [topic] }))
  expect(topics[0]?.partitions).toMatchObject([{ errorCode: 5, leaderId: -1, inSyncReplicas: [2] }])
  // It has not everything, so it may not lead.
  cluster.startBroker(1)
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: -1 })
  cluster.startBroker(2)
  expect(cluster.position(topic, 0)).toMatchObject({ leaderId: 2, endOffset: 2n })
})

test('whoever comes back leads again, whatever was paused, killed and started meanwhile', async () => {
  const { clock, cluster } = modelOf({ brokers: 2 })
  cluster.createTopic(topic)
  cluster.moveLeader(topic, 0, 1)
  cluster.stopBroker(2)
  cluster.pauseBroker(1)
  await clock.advance(10_000)
  cluster.startBroker(2)
  expect(cluster.position(topic, 0).leaderId, 'only broker 1 has everything').toBe(-1)
  cluster.killBroker(1)
  await clock.advance(10_000)
  cluster.startBroker(1)
  expect(cluster.position(topic, 0).leaderId).toBe(1)
  cluster.stopBroker(1)
  expect(cluster.position(topic, 0).leaderId, 'broker 2 is in sync again').toBe(2)
})

test('listeners hear of every death and return until they leave', () => {
  const cluster = new MemoryCluster({ brokers: 3 })
  const heard: [number, boolean][] = []
  const leave = cluster.onBrokers((nodeId, isUp) => heard.push([nodeId, isUp]))
  cluster.stopBroker(2)
  cluster.stopBroker(2)
  cluster.startBroker(2)
  cluster.killBroker(3)
  leave()
  cluster.startBroker(3)
  expect(heard).toEqual([
    [2, false],
    [2, true],
    [3, false],
  ])
  expect(() => cluster.stopBroker(7)).toThrow('There is no broker 7: the cluster has 1, 2, 3')
})

test('a topic that is made while a broker is down is led by one that lives', () => {
  const cluster = new MemoryCluster({ brokers: 3 })
  cluster.stopBroker(1)
  cluster.createTopic(topic)
  expect(cluster.position(topic, 0).leaderId).toBe(2)
})

test('what a cluster cannot be is refused with the value and the way out', () => {
  const bad: object = { broker: 3 }
  expect(() => new MemoryCluster(bad)).toThrow('Unknown option broker for MemoryCluster. Did you mean brokers?')
  for (const brokers of [0, 1.5, 101]) {
    expect(() => new MemoryCluster({ brokers })).toThrow(`brokers is ${brokers}, wanted a whole number from 1 to 100`)
  }
  expect(() => new MemoryCluster({ internalPartitions: 0 })).toThrow('internalPartitions is 0')
  const never: object = { transactionVersion: 7 }
  expect(() => new MemoryCluster(never)).toThrow('transactionVersion is 7, wanted a whole number from 0 to 2')
  for (const [timings, words] of [
    [{ marker: 5 }, 'Unknown option timings.marker. Did you mean markerMs?'],
    [{ markerMs: 'soon' }, 'timings.markerMs is "soon", wanted milliseconds'],
  ] as const) {
    const given: object = { timings }
    expect(() => new MemoryCluster(given)).toThrow(words)
  }
  const cluster = new MemoryCluster({ timings: { markerMs: 5 } })
  const kafkajsWord: object = { numPartitions: 6 }
  expect(() => cluster.createTopic(topic, kafkajsWord)).toThrow('Unknown option numPartitions for cluster.createTopic')
  cluster.createTopic(topic)
  expect(() => cluster.createTopic(topic)).toThrow(
    "Topic 'topic' cannot be created: Topic 'topic' already exists. (36)",
  )
  expect(() => cluster.deleteTopic('nothing')).toThrow("There is no topic 'nothing' to delete")
  expect(() => cluster.committed('nothing')).toThrow("There is no topic 'nothing' to read")
})

test('the leader of a partition stamps records by its own clock', () => {
  const { clock, cluster } = modelOf({ brokers: 3 })
  cluster.createTopic(topic, { configs: { 'message.timestamp.type': 'LogAppendTime' } })
  cluster.setBrokerClock(2, -5_000)
  for (const leader of [2, 3]) {
    cluster.moveLeader(topic, 0, leader)
    cluster.append(topic, 0, { records: [{ key: null, value: null, headers: [], timestamp: 0n }] })
  }
  const stamps = cluster.batches(topic, 0).map(({ maxTimestamp, partitionLeaderEpoch }) => ({
    leader: cluster.leaderIn(topic, 0, partitionLeaderEpoch),
    aheadMs: Number(maxTimestamp) - clock.wallNow(),
  }))
  expect(stamps).toEqual([
    { leader: 2, aheadMs: -5_000 },
    { leader: 3, aheadMs: 0 },
  ])
})

test('a coordinator dates a transaction by its own clock, and the next one measures that start by its own', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3 })
  cluster.createTopic(topic)
  cluster.setBrokerClock(2, -5_000)
  cluster.moveCoordinator('id', 2)
  const idAndEpoch = await clock.settle(client.bumped('id'))
  await clock.settle(client.begin('id', idAndEpoch, topic))
  const startMs = clock.wallNow() - 5_000
  await clock.advance(1_000)
  for (const [nodeId, ageMs] of [
    [2, 1_000],
    [3, 6_000],
  ] as const) {
    cluster.moveCoordinator('id', nodeId)
    const node = await client.broker(nodeId)
    if (nodeId === 3) expect(await client.endTransaction('id', idAndEpoch, true, { node })).toBe(0)
    const listed = async (longerThanMs: number): Promise<number> =>
      (await client.send(node, { api: 'ListTransactions', states: [], longerThanMs })).transactions.length
    expect((await client.describe('id', { node })).startTimeMs).toBe(BigInt(startMs))
    expect([await listed(ageMs - 1), await listed(ageMs)]).toEqual([1, 0])
  }
})

test('a broker that loads any partition of the state topic lists no transactions: 14', async () => {
  const { clock, cluster, client } = modelOf({ brokers: 3, timings: { loadMs: () => 100 } })
  const home = cluster.coordinatorOf('id')
  const other = ['a', 'b', 'c'].find((id) => cluster.coordinatorOf(id) !== home) ?? ''
  await clock.settle(client.bumped('id'))
  const list = async (nodeId: number): Promise<unknown> =>
    client.send(await client.broker(nodeId), { api: 'ListTransactions', states: [], longerThanMs: -1 })
  const former = cluster.coordinatorOf(other)
  cluster.moveCoordinator(other, home)
  expect(await list(home)).toEqual({ errorCode: 14, transactions: [] })
  expect(await list(former)).toEqual({ errorCode: 0, transactions: [] })
  expect(await client.describe('id')).toMatchObject({ errorCode: 0 })
  await clock.advance(100)
  expect(await list(home)).toMatchObject({ errorCode: 0, transactions: [{ transactionalId: 'id' }] })
})
