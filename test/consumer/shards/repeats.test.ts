/** Cases in which a shard could repeat or skip messages without a word. */
import { expect, test } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { Fleet, type Shard } from '../../../src/fleet/index.js'
import { keyPartition } from '../../../src/format/partition.js'
import type { GuardedOffsets } from '../../../src/index.js'
import { copy, lead } from '../../fleet/shards/leaders.js'
import { ask, copied, createTopics, group, numbers, offsetOf, write } from '../../support/input-topic.js'
import { clock, cluster, newClient, pause, until, useCluster, withOrders } from '../../support/memory.js'

useCluster(withOrders)

test('a group that has lost its offsets goes on at the stored position', async () => {
  createTopics(2)
  for (const partition of [0, 1]) write(partition, numbers(50, 50 * partition))
  const a = lead('a', 2, copy)
  await until(() => copied().length === 100)
  await clock.settle(a.client.close())
  await ask({ api: 'DeleteGroups', ...group })
  const b = lead('b', 2, copy)
  write(0, ['new'])
  await until(() => offsetOf(0) === 51n && offsetOf(1) === 50n)
  expect(copied()).toHaveLength(101)
  expect(b.warnings).toEqual([expect.stringContaining('--reset-offsets')])
})

test.each([true, false])(
  'a topic made again while a batch is handled is read from its start (restart: %s)',
  async (restarts) => {
    createTopics(1)
    const large = (count: number, from: number) => numbers(count, from).map((text) => text.padEnd(10_000))
    for (const value of large(400, 1_000)) write(0, [value])
    const [holding, released] = [deferred<void>(), deferred<void>()]
    const a = lead('a', 1, (shard) =>
      copy(shard, () => {
        holding.resolve()
        if (restarts && offsetOf(0) !== undefined && a.starts.length === 1 && copied().length > 0)
          throw new Error('once')
        return released.promise
      }),
    )
    await clock.settle(holding.promise)
    cluster.deleteTopic('in')
    await clock.advance(1_000)
    cluster.createTopic('in')
    for (const value of large(500, 0)) write(0, [value])
    released.resolve()
    await until(() => offsetOf(0) === 500n, 30_000)
    expect(
      copied()
        .map(Number)
        .filter((number) => number < 1_000),
    ).toEqual(numbers(500).map(Number))
    expect(a.warnings.join()).toContain('was recreated')
  },
)

test('a write to an explicit other partition of a table gets one warning', async () => {
  createTopics(2)
  const a = lead('a', 2, async (shard) => {
    await shard.table('out')
    for await (const { messages, offsets } of shard.read('in', { ...group, from: 'earliest' })) {
      await shard.send({ topic: 'out', messages: messages.map((one) => ({ ...one, partition: 1 })) }, { offsets })
    }
  })
  await clock.advance(3_000)
  expect(a.warnings).toEqual([])
  write(0, numbers(40))
  await until(() => copied().length === 40)
  expect(a.warnings).toEqual([expect.stringContaining("read 'out' by table(), and wrote to another partition")])
})

/** Leads two shards, of which the first gets one message, and saves its state with `save`. */
async function saving(save: (shard: Shard, offsets: GuardedOffsets) => Promise<unknown>): Promise<unknown[]> {
  createTopics(2)
  write(0, ['0'])
  const errors: unknown[] = []
  new Fleet({ client: newClient(), name: 'sums' })
    .lead('sum', 2, async (shard) => {
      await shard.table('out')
      for await (const { offsets } of shard.read('in', { ...group, from: 'earliest' })) await save(shard, offsets)
    })
    .catch((error: unknown) => errors.push(error))
  await clock.advance(5_000)
  return errors
}
const keyOf = (partition: number): string =>
  numbers(20).find((key) => keyPartition(Buffer.from(key), 2) === partition) ?? ''
const stateAt = (key: string | Uint8Array) => ({ topic: 'out', messages: [{ key, value: '1' }] })

test.each<[string, (shard: Shard, offsets: GuardedOffsets) => Promise<unknown>]>([
  ['with its offsets', (shard, offsets) => shard.send(stateAt(keyOf(1)), { offsets })],
  ['in a list', (shard, offsets) => shard.send([stateAt(keyOf(0)), stateAt(Buffer.from(keyOf(1)))], { offsets })],
  ['before its offsets', (shard, offsets) => Promise.all([shard.send(stateAt(keyOf(1))), shard.send([], { offsets })])],
])('state whose key belongs to another partition is refused, %s', async (_, save) => {
  const message = expect.stringMatching(/Shard 0 read 'out'.*partition 1.*partition: shard.number/)
  expect(await saving(save)).toMatchObject([{ code: 'CONFIG', message }])
  expect([copied(), offsetOf(0) ?? 0n]).toEqual([[], 0n])
})

test("state whose key belongs to the shard's own partition needs no `partition`", async () => {
  const errors = await saving((shard, offsets) => shard.send(stateAt(keyOf(0)), { offsets }))
  expect([errors, copied(), offsetOf(0)]).toEqual([[], ['1'], 1n])
})

test.each([
  ['never', 1],
  ['with the records', 0],
  ['after the records', 1],
  ['after a send with skipIf', 0],
])('a shard that sends its offsets %s gets %i warnings', async (when, warnings) => {
  createTopics(1)
  write(0, numbers(40))
  const a = lead('a', 1, async (shard) => {
    for await (const batch of shard.read('in', { ...group, from: 'earliest', maxMessages: 2 })) {
      const { partition, messages, offsets } = batch
      expect(partition).toBe(shard.number)
      const skipIf = when.endsWith('skipIf') ? () => true : undefined
      await shard.send({ topic: 'out', messages }, when === 'with the records' ? { offsets } : { skipIf })
      if (when.startsWith('after')) await shard.send([], { offsets })
    }
  })
  await until(() => copied().length === 40)
  expect(a.warnings).toEqual(Array(warnings).fill(expect.stringContaining("without their batch's offsets")))
})

test('health names a shard that never gets through its batch, and smaller batches get through', async () => {
  createTopics(1)
  write(0, numbers(5_000))
  let [calls, maxMessages] = [0, 5_000]
  const { fleet } = lead('a', 1, async (shard) => {
    for await (const { messages, offsets } of shard.read('in', { ...group, maxMessages })) {
      for (const _ of messages) if (++calls % 1_200 === 0) throw new Error('every 1,200th')
      await shard.send({ topic: 'out', messages }, { offsets })
    }
  })
  await until(() => calls >= 2_400)
  await clock.advance(10)
  expect(JSON.stringify(fleet.health())).toContain("'/set/0' has failed")
  maxMessages = 500
  await until(() => offsetOf(0) === 5_000n, 60_000)
  expect(copied()).toEqual(numbers(5_000))
  expect(JSON.stringify(fleet.health())).not.toContain('has failed')
})

test.each([
  ['at a batch', /'\/set\/0' has failed \d+ times without committing/],
  ['before it reads', /'\/set\/0' has kept failing for \d+ ms/],
])('health keeps naming the failures of a shard that throws %s for minutes', async (when, problem) => {
  createTopics(1)
  write(0, numbers(10))
  const { fleet } = lead('a', 1, async (shard) => {
    if (when === 'at a batch')
      await shard
        .read('in', { ...group, from: 'earliest' })
        [Symbol.asyncIterator]()
        .next()
    throw new Error('The API is down')
  })
  await clock.advance(120_000)
  expect(fleet.health().problem).toMatch(problem)
})

test("a shard that gives its batch's offsets to the send of each message is told so, and stops no other", async () => {
  createTopics(2)
  for (const partition of [0, 1]) write(partition, numbers(6, 6 * partition))
  const a = lead('a', 2, async (shard) => {
    for await (const { messages, offsets } of shard.read('in', { ...group, from: 'earliest', maxMessages: 3 })) {
      for (const message of messages) {
        await pause(100 + 900 * shard.number)
        shard.signal.throwIfAborted()
        await shard.send({ topic: 'out', messages: [message] }, { offsets })
      }
    }
  })
  await until(() => copied().length === 12, 60_000)
  expect(copied().toSorted()).toEqual(numbers(12).sort())
  expect(JSON.stringify(a.warnings)).toContain('were given to several calls')
})

test('a shard that often fails, but commits in between, is healthy', async () => {
  createTopics(1)
  write(0, numbers(400))
  let calls = 0
  const a = lead('a', 1, async (shard) => {
    for await (const { offsets } of shard.read('in', { ...group, from: 'earliest', maxMessages: 1 })) {
      await pause(200)
      if (++calls % 10 === 0) throw new Error('The API is down')
      await shard.send([], { offsets })
    }
  })
  await until(() => (offsetOf(0) ?? 0n) >= 300n, 600_000)
  expect(a.fleet.health().isHealthy).toBe(true)
})
