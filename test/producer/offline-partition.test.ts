/** Messages without a key, for a topic with one replica of which one partition lies on a broker that is down. */
import { beforeEach, describe, expect, test } from 'vitest'
import type { Leadership, RecordPosition } from '../../src/index.js'
import { clock, cluster, newClient, record, useCluster } from '../support/memory.js'

useCluster({ brokers: 3 })

const offline = 1
let leadership: Leadership
let down: number

beforeEach(async () => {
  cluster.createTopic('orders', { partitions: 3, replicationFactor: 1 })
  down = cluster.position('orders', offline).leaderId
  cluster.stopBroker(down)
  leadership = await clock.settle(newClient({ replicationFactor: 2 }).acquire('pump'))
})

const writers: Record<string, () => Promise<readonly RecordPosition[]>> = {
  send: () => leadership.send(record('x')),
  transact: () => leadership.transact((transaction) => transaction.send(record('x'))),
}

describe.each(Object.entries(writers))('%s', (_, write) => {
  async function partitionsOfWrites(): Promise<readonly number[]> {
    const oneByOne = []
    for (let round = 0; round < 6; round++) oneByOne.push(await clock.settle(write()))
    const together = await clock.settle(Promise.all(Array.from({ length: 6 }, write)))
    return [...new Set([...oneByOne, ...together].flat().map(({ partition }) => partition))].sort()
  }

  test('uses the other partitions, and the offline one again within two seconds of its return', async () => {
    expect(await partitionsOfWrites()).toEqual([0, 2])
    cluster.startBroker(down)
    await clock.advance(1_000)
    await clock.settle(write())
    await clock.advance(1_000)
    expect(await partitionsOfWrites()).toEqual([0, 1, 2])
    expect(leadership.signal.aborted).toBe(false)
  })

  test('asks for the topic at most once a second meanwhile', async () => {
    await clock.settle(write())
    let asked = 0
    const isAsking = (request: object): boolean => JSON.stringify(request).includes('orders') && ++asked > 0
    cluster.rule(
      { api: 'Metadata', when: ({ request }) => isAsking(request), times: Number.POSITIVE_INFINITY },
      { do: 'delay', ms: 1 },
    )
    for (let round = 0; round < 100; round++) {
      await clock.settle(write())
      await clock.advance(50)
    }
    expect(asked).toBeGreaterThan(0)
    expect(asked).toBeLessThanOrEqual(6)
  })
})

test('a key keeps its partition, and waits for it', async () => {
  const sent = leadership.send({ topic: 'orders', messages: [{ key: 'a', value: 'x' }] })
  await clock.advance(1_000)
  cluster.startBroker(down)
  expect(await clock.settle(sent)).toMatchObject([{ partition: offline }])
})

test('messages that wait behind a transaction avoid a partition that goes offline meanwhile', async () => {
  cluster.startBroker(down)
  cluster.createTopic('other', { replicationFactor: 3 })
  const client = newClient()
  const writer = await clock.settle(client.acquire('valve'))
  await clock.settle(writer.send(record('x')))
  const slow = cluster.rule({ api: 'EndTxn', times: 1 }, { do: 'delay', ms: 3_000 })
  void writer.send({ topic: 'other', messages: [{ value: 'x' }] })
  await clock.settle(slow.hit())
  const waiting = Promise.all(Array.from({ length: 6 }, () => writer.send(record('x'))))
  cluster.stopBroker(down)
  // The reader shows the client that the partition has no leader.
  client
    .read('orders')
    [Symbol.asyncIterator]()
    .next()
    .catch(() => undefined)
  expect((await clock.settle(waiting)).flat().map(({ partition }) => partition)).not.toContain(offline)
})
