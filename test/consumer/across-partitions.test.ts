/** `leadership.read` with `acrossPartitions`, on the cluster in memory and on a fake leadership. */
import { describe, expect, expectTypeOf, test } from 'vitest'
import type {
  CombinedBatch,
  CombinedReadOptions,
  GroupBatch,
  GroupReadOptions,
  Leadership,
  ReadBatch,
  ReadOptions,
} from '../../src/index.js'
import { fakeLeadership } from '../../src/testing/index.js'
import { seededRandom } from '../../src/testing/seeded-random.js'
import { lead } from '../fleet/shards/leaders.js'
import { ask, copied, createTopics, group, numbers, offsetOf, openTransaction, write } from '../support/input-topic.js'
import { clock, cluster, failure, pause, until, useCluster, withOrders } from '../support/memory.js'
import { follow, leader, valuesOf } from './readers.js'

useCluster(withOrders)

const across = { ...group, from: 'earliest', acrossPartitions: true } as const
const toEnd = { ...across, until: 'end' } as const
const indexes = (length: number): number[] => numbers(length).map(Number)
const textsOf = ({ messages }: CombinedBatch): string[] => messages.map(({ value }) => String(value))
const copier =
  (leadership: Leadership) =>
  ({ messages, offsets }: CombinedBatch) =>
    leadership.send({ topic: 'out', messages }, { offsets })

/** A loop that has opened its partitions, and has handled one message. It gives a batch only when the test asks. */
async function openLoop(options: Partial<CombinedReadOptions> = {}, topics: string | string[] = 'in') {
  const { leadership } = await leader()
  const loop = leadership.read(topics, { ...across, maxMessages: 5_000, ...options })
  const first = loop.next()
  await clock.advance(1_000)
  write(0, ['first'])
  await clock.settle(leadership.send([], { offsets: (await clock.settle(first)).value.offsets }))
  /** Lets the fetches bring what was written, and takes the next batch. */
  async function next(): Promise<CombinedBatch> {
    await clock.advance(100)
    return (await clock.settle(loop.next())).value
  }
  return { leadership, loop, next }
}

test('a send beside a loop checks offsets that are not of that loop only once', async () => {
  createTopics(1)
  const { leadership } = await openLoop()
  let reads = 0
  const one = {
    partition: 0,
    get offset() {
      reads += 1
      return '7'
    },
  }
  const offsets = { consumerGroupId: 'other', topics: [{ topic: 'in', partitions: [one] }] }
  await clock.settle(leadership.send([], { offsets }))
  expect(reads).toBe(1)
})

describe('a batch', () => {
  test('is as large with 200 partitions as with one, so a backlog needs as few transactions', async () => {
    createTopics(200)
    const { next } = await openLoop({ maxMessages: 5_000 })
    for (const partition of indexes(200)) write(partition, numbers(25))
    await clock.advance(1_000)
    expect((await next()).messages).toHaveLength(5_000)
  })

  test('holds the ready partitions of all topics, with the source of each message and their offsets', async () => {
    createTopics(3)
    const { next } = await openLoop({}, ['in', 'out'])
    write(1, ['a', 'b'])
    write(2, ['c'])
    write(1, ['d'], 'out')
    const { messages, offsets, ...rest } = await next()
    expect(Object.fromEntries(messages.map(({ value, source, offset }) => [value, [source, offset]]))).toEqual({
      a: [{ topic: 'in', partition: 1 }, '0'],
      b: [{ topic: 'in', partition: 1 }, '1'],
      c: [{ topic: 'in', partition: 2 }, '0'],
      d: [{ topic: 'out', partition: 1 }, '0'],
    })
    const named = offsets.topics.map(({ topic, partitions }) => [
      topic,
      ...partitions.map(({ partition, offset }) => `${partition} at ${offset}`).sort(),
    ])
    expect(named.sort()).toEqual([
      ['in', '1 at 2', '2 at 1'],
      ['out', '1 at 1'],
    ])
    expect(rest).toEqual({})
  })

  test('comes without a wait for other partitions', async () => {
    createTopics(3)
    const { loop } = await openLoop()
    write(1, ['alone'])
    await clock.advance(100)
    expect(textsOf((await loop.next()).value)).toEqual(['alone'])
  })

  test('holds all that arrived during the last commit, and one transaction commits it', async () => {
    createTopics(16)
    const { leadership } = await leader()
    const sizes: number[] = []
    const batches = leadership.read('in', { ...across, maxMessages: 100 })
    follow(batches, (batch) => sizes.push(batch.messages.length) && copier(leadership)(batch))
    await clock.advance(1_000)
    const commits = cluster.rule({ api: 'EndTxn', times: 1e6 }, { do: 'delay', ms: 200 }).treated
    write(0, ['first'])
    await until(() => sizes.length === 1)
    for (const partition of indexes(16)) {
      write(partition, [String(partition)])
      await clock.advance(5)
    }
    await until(() => copied().length === 17)
    expect(sizes).toEqual([1, 16])
    expect(commits).toHaveLength(2)
  })

  test.each([
    { bound: 'maxMessages', maxMessages: 7, each: 4, bytes: 1, sizes: [7, 7, 2] },
    { bound: '5000 messages', maxMessages: 6_000, each: 1_300, bytes: 1, sizes: [5_000, 200] },
    // Key and value have 200,000 bytes together, so the sixth message passes 1 MiB.
    { bound: '1 MiB', maxMessages: 5_000, each: 2, bytes: 100_000, sizes: [6, 2] },
  ])('keeps to $bound as a whole', async ({ maxMessages, each, bytes, sizes }) => {
    createTopics(4)
    const { next } = await openLoop({ maxMessages })
    for (const partition of indexes(4)) write(partition, Array(each).fill('x'.repeat(bytes)))
    for (const size of sizes) expect((await next()).messages).toHaveLength(size)
  })

  test('serves each partition beside backlogs', async () => {
    createTopics(4)
    const { next } = await openLoop({ maxMessages: 5 })
    for (const partition of [0, 1, 2]) write(partition, numbers(100))
    await next()
    write(3, ['quiet'])
    const turns = [await next(), await next(), await next(), await next()]
    expect(new Set(turns.flatMap(({ messages }) => messages.map(({ source }) => source.partition))).size).toBe(4)
  })

  test('is forwarded as it is by send, a codec and transact', async () => {
    cluster.createTopic('in', { partitions: 3 })
    cluster.createTopic('out', { partitions: 1 })
    const { leadership, next } = await openLoop()
    write(2, ['a'])
    const { messages, offsets } = await next()
    const record = { topic: 'out', messages }
    await clock.settle(leadership.send(record))
    await clock.settle(leadership.send({ ...record, codec: { encode: (value: Buffer) => `${value}!` } }))
    await clock.settle(leadership.transact((scope) => scope.send(record, { offsets })))
    await clock.advance(50)
    expect([copied(), offsetOf(2)]).toEqual([['a', 'a!', 'a'], 1n])
  })
})

describe('the loop', () => {
  test.each(indexes(4))('copies each message once and in order through takeovers, seed %i', async (seed) => {
    const random = seededRandom(seed)
    const upTo = (most: number): number => 1 + Math.floor(random() * most)
    cluster.createTopic('in', { partitions: 5 })
    cluster.createTopic('out', { partitions: 1 })
    const written = indexes(5).map((partition) => numbers(upTo(20)).map((number) => `${partition}:${number}`))
    for (const [partition, values] of written.entries()) for (const value of values) write(partition, [value])
    for (let term = 0, isDone = false; !isDone; term++) {
      const { client, leadership } = await leader(`m${term}`)
      let left = 1 + upTo(3)
      const { ended } = follow(leadership.read('in', { ...toEnd, maxMessages: upTo(12) }), async (batch) => {
        if (--left === 0) await pause(50).then(() => cluster.mint('copier'))
        await copier(leadership)(batch)
      })
      const error = await clock.settle(ended)
      isDone = error === undefined
      if (!isDone) expect(error).toMatchObject({ code: 'FENCED' })
      await clock.settle(client.close())
    }
    await clock.advance(50)
    expect(indexes(5).map((partition) => copied().filter((value) => value.startsWith(`${partition}:`)))).toEqual(
      written,
    )
  })

  test('commits latest before its first batch, so a successor gets what was read and not committed', async () => {
    createTopics(3)
    for (const partition of indexes(3)) write(partition, ['old'])
    const a = await leader()
    const { values } = follow(a.leadership.read('in', { ...across, from: 'latest' }))
    await clock.advance(1_000)
    for (const partition of indexes(3)) write(partition, ['new'])
    await until(() => values.length === 3)
    await clock.settle(a.client.close())
    const { leadership } = await leader('b')
    expect(await valuesOf(leadership.read('in', { ...toEnd, from: 'latest' }))).toEqual(['new', 'new', 'new'])
  })

  test('keeps to its partitions, listed starts and ends', async () => {
    createTopics(3)
    for (const partition of indexes(3)) write(partition, numbers(3, 3 * partition))
    const { leadership } = await leader()
    const loop = leadership.read('in', { ...toEnd, partitions: [0, 2], from: [{ partition: 2, offset: 2 }] })
    await clock.advance(100)
    write(0, ['late'])
    expect((await valuesOf(loop, copier(leadership))).sort()).toEqual(['0', '1', '2', '8'])
  })

  test('stores a position for each partition, which outlives the group', async () => {
    createTopics(3)
    const { leadership, loop, next } = await openLoop()
    for (const partition of indexes(3)) write(partition, ['old'])
    await clock.settle(copier(leadership)(await next()))
    await loop.return?.()
    await clock.advance(50)
    await ask({ api: 'DeleteGroups', ...group })
    expect(offsetOf(1)).toBeUndefined()
    write(1, ['new'])
    expect(await valuesOf(leadership.read('in', toEnd))).toEqual(['new'])
  })

  test('reads an added partition from its start', async () => {
    createTopics(1)
    const { leadership } = await leader()
    const { values } = follow(leadership.read('in', { ...across, from: 'latest' }), copier(leadership))
    await clock.advance(1_000)
    await ask({ api: 'CreatePartitions', topic: 'in', count: 3 })
    for (const partition of [1, 2]) write(partition, ['added'])
    await until(() => values.length === 2, 11_000)
    expect(values).toEqual(['added', 'added'])
  })

  test('commits past aborted records by itself, but never past an uncommitted message', async () => {
    createTopics(3)
    const { leadership, next } = await openLoop()
    write(2, ['held'])
    await next()
    for (const partition of [1, 2]) await (await openTransaction('other', { partition, values: ['aborted'] }))(false)
    write(0, ['kept'])
    const batch = await next()
    expect(textsOf(batch)).toEqual(['kept'])
    await clock.settle(copier(leadership)(batch))
    next().catch(() => undefined)
    await until(() => offsetOf(1) === 2n)
    expect(indexes(3).map(offsetOf)).toEqual([2n, 2n, 0n])
  })

  test.each([true, false])('goes on after a failed send only if its offsets were committed: %s', async (skips) => {
    createTopics(3)
    const { leadership, next } = await openLoop()
    for (const partition of [1, 2]) write(partition, ['failed'])
    const { messages, offsets } = await next()
    await failure(leadership.send({ topic: 'absent', messages }, { offsets }))
    write(0, ['later'])
    if (skips) {
      await clock.settle(leadership.send([], { offsets }))
      expect(textsOf(await next())).toEqual(['later'])
    } else {
      await expect(next()).rejects.toMatchObject({ code: 'TRANSACTION_ABORTED' })
      expect((await valuesOf(leadership.read('in', toEnd))).sort()).toEqual(['failed', 'failed', 'later'])
    }
  })

  test('gives the messages that it has taken before it throws the error of another partition', async () => {
    createTopics(2)
    const { next } = await openLoop()
    write(0, ['good'])
    await clock.advance(100)
    cluster.rule({ api: 'Fetch', times: 1e6 }, { do: 'answer', errorCode: 29 })
    await clock.advance(2_000)
    expect(textsOf(await next())).toEqual(['good'])
    await expect(next()).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  })

  test('warns once of forgotten offsets', async () => {
    createTopics(4)
    for (const partition of indexes(4)) write(partition, numbers(10))
    const { leadership, warnings } = await leader()
    const batches = leadership.read('in', { ...toEnd, maxMessages: 4 })
    await valuesOf(batches, ({ messages }) => leadership.send({ topic: 'out', messages }))
    expect(warnings).toEqual([expect.stringContaining("without their batch's offsets")])
  })

  test('runs on a fake leadership', async () => {
    const leadership = fakeLeadership({ role: 'copier', partitions: 3 })
    leadership.append({ topic: 'in', messages: indexes(3).map((partition) => ({ partition, value: `${partition}` })) })
    for await (const batch of leadership.read('in', toEnd)) await copier(leadership)(batch)
    expect(leadership.committed.map(({ value }) => String(value)).sort()).toEqual(numbers(3))
    expect(await leadership.read('in', toEnd).next()).toMatchObject({ done: true })
  })
})

describe('the option', () => {
  const refusal = {
    code: 'CONFIG',
    option: 'acrossPartitions',
    message: expect.stringContaining('only in leadership.read with a groupId'),
  }

  test('is refused by client.read, by tables and without a groupId', async () => {
    const { client, leadership } = await leader()
    const alone: object = { acrossPartitions: true }
    const calls = [
      () => client.read('in', alone),
      () => client.read('in', across),
      () => client.table('in', alone),
      () => leadership.table('in', alone),
      () => leadership.read('in', alone),
    ]
    for (const call of calls) await expect((async () => await call())()).rejects.toMatchObject(refusal)
    const bad: object = { ...group, acrossPartitions: 'yes' }
    expect(() => leadership.read('in', bad)).toThrow('acrossPartitions is "yes"')
  })

  test('is refused by a shard', async () => {
    createTopics(1)
    const errors: unknown[] = []
    lead('a', 1, async (shard) => errors.push(await follow(shard.read('in', across)).ended))
    await until(() => errors.length > 0)
    expect(errors[0]).toMatchObject(refusal)
  })

  test('changes the batches and their type only if it is true', async () => {
    const leadership = fakeLeadership({ role: 'copier' })
    type Loop<Batch> = AsyncIterableIterator<Batch>
    const plain: GroupReadOptions = group
    const widened: ReadOptions & typeof group = group
    const combined: CombinedReadOptions = across
    const inVariable = { groupId: 'copier', acrossPartitions: true }
    expectTypeOf(leadership.read('in', across)).toEqualTypeOf<Loop<CombinedBatch>>()
    expectTypeOf(leadership.read('in', combined)).toEqualTypeOf<Loop<CombinedBatch>>()
    expectTypeOf(leadership.read('in', inVariable)).toEqualTypeOf<Loop<GroupBatch | CombinedBatch>>()
    expectTypeOf(leadership.read('in', plain)).toEqualTypeOf<Loop<GroupBatch>>()
    expectTypeOf(leadership.read('in', widened)).toEqualTypeOf<Loop<GroupBatch>>()
    expectTypeOf(leadership.read('in', JSON.parse('{"groupId":"g"}'))).toEqualTypeOf<Loop<GroupBatch>>()
    expectTypeOf(leadership.read('in')).toEqualTypeOf<Loop<ReadBatch>>()
    leadership.append({ topic: 'in', messages: [{ value: 'a' }] })
    const { value: batch } = await leadership.read('in', { ...across, acrossPartitions: false }).next()
    expect(batch).toMatchObject({ topic: 'in', partition: 0, nextOffset: '1' })
    expect(batch.messages[0]).not.toHaveProperty('source')
    leadership.lose()
  })
})
