/** `leadership.read` and `leadership.table` on the cluster in memory, and on a fake leadership. */
import { describe, expect, test } from 'vitest'
import type { GroupReadOptions, GuardedOffsets, GuardedRecord, Leadership } from '../../src/index.js'
import { fakeLeadership } from '../../src/testing/index.js'
import { ask, copied, createTopics, group, numbers, offsetOf, offsetsAt, write } from '../support/input-topic.js'
import { clock, cluster, failure, until, useCluster, withOrders } from '../support/memory.js'
import { follow, leader, valuesOf } from './readers.js'

useCluster(withOrders)

const toEnd = { ...group, until: 'end', from: 'earliest' } as const
const tooLarge = { topic: 'out', messages: [{ value: Buffer.alloc(2 * 1024 * 1024) }] }
const copyAll = (leadership: Leadership, options: Partial<GroupReadOptions> = {}) =>
  valuesOf(leadership.read('in', { ...toEnd, ...options }), ({ messages, offsets }) =>
    leadership.send({ topic: 'out', messages }, { offsets }),
  )

async function successorOf({ client }: Awaited<ReturnType<typeof leader>>) {
  await clock.settle(client.close())
  return await leader('b')
}

test('a leader that forgets the offsets of its batches gets one warning', async () => {
  createTopics(1)
  write(0, numbers(40))
  const { leadership, warnings } = await leader()
  const batches = leadership.read('in', { ...toEnd, maxMessages: 2 })
  await valuesOf(batches, ({ messages }) => leadership.send({ topic: 'out', messages }))
  expect(warnings).toEqual([expect.stringContaining("without their batch's offsets")])
})

type Copy = (leadership: Leadership, records: readonly GuardedRecord[], offsets: GuardedOffsets) => Promise<unknown>

async function inOrder<T>(items: readonly T[], step: (item: T) => Promise<unknown>): Promise<void> {
  for (const item of items) await step(item)
}

/** Copies ten messages in batches of three, with one record for each message. */
async function copyBy(copy: Copy, acrossPartitions: boolean) {
  createTopics(1)
  write(0, numbers(10))
  const { leadership, warnings } = await leader()
  const copying = async (): Promise<void> => {
    const options = { ...toEnd, maxMessages: 3, acrossPartitions }
    for await (const { messages, offsets } of leadership.read('in', options)) {
      const records = messages.map(({ key, value }) => ({ topic: 'out', messages: [{ key, value }] }))
      await copy(leadership, records, offsets)
    }
  }
  return { copying: copying(), warnings }
}

describe.each([false, true])('the offsets of one batch (across partitions: %s)', (acrossPartitions) => {
  test.each<[string, Copy]>([
    ['sends in order', (one, records, offsets) => inOrder(records, (record) => one.send(record, { offsets }))],
    ['concurrent sends', (one, records, offsets) => Promise.all(records.map((each) => one.send(each, { offsets })))],
    [
      'transactions',
      (one, records, offsets) => inOrder(records, (record) => one.transact((scope) => scope.send(record, { offsets }))),
    ],
    [
      'a commit and a later send',
      (one, records, offsets) => inOrder([[], records], (part) => one.send(part, { offsets })),
    ],
  ])('in %s end the loop, when all records of the batch are written', async (_, copy) => {
    const { copying } = await copyBy(copy, acrossPartitions)
    const message = expect.stringMatching(/batch of .*in.* several calls.*maxMessages: 1/)
    expect(await failure(copying)).toMatchObject({ code: 'CONFIG', option: 'offsets', message })
    await clock.advance(50)
    expect([copied(), offsetOf(0)]).toEqual([numbers(3), 3n])
  })

  test.each<[string, Copy]>([
    [
      'several sends of one transaction',
      (one, records, offsets) => one.transact((scope) => inOrder(records, (each) => scope.send(each, { offsets }))),
    ],
    [
      'a send and a later commit',
      (one, records, offsets) => inOrder([records, []], (part) => one.send(part, { offsets })),
    ],
    [
      'a send and a later transaction without a send',
      (one, records, offsets) =>
        one.send(records, { offsets }).then(() => one.transact((scope) => scope.sendOffsets(offsets))),
    ],
    [
      'a failed send and its retry',
      (one, records, offsets) =>
        one.send([...records, tooLarge], { offsets }).catch(() => one.send(records, { offsets })),
    ],
  ])('in %s are sound', async (_, copy) => {
    const { copying, warnings } = await copyBy(copy, acrossPartitions)
    await clock.settle(copying)
    await clock.advance(50)
    expect([copied(), offsetOf(0), warnings]).toEqual([numbers(10), 10n, []])
  })
})

const beat = { topic: 'out', messages: [{ value: 'beat' }] }

test.each<[string, (leadership: Leadership) => Promise<unknown>, number]>([
  ['a plain send', (one) => one.send(beat), 1],
  ['a plain transaction', (one) => one.transact((scope) => scope.send(beat)), 1],
  ['a send with its own note', (one) => one.send(beat, { note: 'cursor' }), 0],
  ['a transaction with skipIf', (one) => one.transact((scope) => scope.send(beat), { skipIf: () => true }), 0],
])('%s before the offsets of each batch is warned of only if it may be for the batch', async (_, beside, count) => {
  createTopics(1)
  write(0, numbers(20))
  const { leadership, warnings } = await leader()
  await valuesOf(leadership.read('in', { ...toEnd, maxMessages: 2 }), ({ offsets }) =>
    beside(leadership).then(() => leadership.send([], { offsets })),
  )
  expect(warnings).toEqual(Array(count).fill(expect.stringContaining("without their batch's offsets")))
})

test('a timer may send records with the newest offsets again and again, while the loop waits', async () => {
  createTopics(1)
  write(0, numbers(2))
  const { leadership } = await leader()
  let newest: GuardedOffsets | undefined
  const seen: string[] = []
  follow(leadership.read('in', { ...group, from: 'earliest', maxMessages: 5 }), async ({ messages, offsets }) => {
    seen.push(...messages.map(({ value }) => String(value)))
    newest = offsets
  })
  for (const count of [2, 3, 4]) {
    await until(() => seen.length === count)
    for (const value of ['sum', 'sum']) {
      await clock.settle(leadership.send({ topic: 'out', messages: [{ value }] }, { offsets: newest }))
    }
    write(0, [String(count)])
  }
  await until(() => seen.length === 5)
  expect(seen).toEqual(numbers(5))
})

test('a successor goes on behind the last committed batch, and its table has what was sent', async () => {
  createTopics(3)
  for (const partition of [0, 1, 2]) write(partition, numbers(4, 4 * partition))
  const a = await leader()
  let batches = 0
  const { ended } = follow(a.leadership.read('in', { ...toEnd, maxMessages: 2 }), ({ messages, offsets }) => {
    if (++batches === 4) throw new Error('stopped')
    return a.leadership.send({ topic: 'out', messages }, { offsets })
  })
  await clock.settle(ended)
  const { leadership } = await successorOf(a)
  expect((await clock.settle(leadership.table('out'))).size).toBe(6)
  expect(await copyAll(leadership)).toHaveLength(6)
  await clock.advance(50)
  expect([...copied()].sort()).toEqual(numbers(12).sort())
})

test.each(['send', 'transact'])('offsets committed by %s outlive their group, with a warning', async (way) => {
  createTopics(1)
  write(0, numbers(3))
  const a = await leader()
  await valuesOf(a.leadership.read('in', toEnd), ({ offsets }) =>
    way === 'send' ? a.leadership.send([], { offsets }) : a.leadership.transact((scope) => scope.sendOffsets(offsets)),
  )
  const { leadership, warnings } = await successorOf(a)
  await ask({ api: 'DeleteGroups', ...group })
  expect(offsetOf(0)).toBeUndefined()
  write(0, ['new'])
  expect(await copyAll(leadership)).toEqual(['new'])
  expect(warnings.join()).toContain('--reset-offsets')
})

test('an offset that another consumer left gets its position before any message comes', async () => {
  createTopics(1)
  write(0, numbers(3))
  await ask({ api: 'OffsetCommit', generationId: -1, memberId: '', ...offsetsAt(3n) })
  const a = await leader()
  expect(await copyAll(a.leadership)).toEqual([])
  const { leadership } = await successorOf(a)
  await ask({ api: 'DeleteGroups', ...group })
  expect(await copyAll(leadership)).toEqual([])
})

test('a reset of the group wins over the position and over from', async () => {
  createTopics(1)
  write(0, numbers(3))
  const { leadership } = await leader()
  await copyAll(leadership)
  await clock.advance(50)
  await ask({ api: 'OffsetCommit', generationId: -1, memberId: '', ...offsetsAt(1n) })
  expect(await copyAll(leadership, { from: 'latest' })).toEqual(['1', '2'])
})

test('a start without an offset warns by default, and is refused with none', async () => {
  createTopics(1)
  write(0, ['old'])
  const { leadership, warnings } = await leader()
  await expect(copyAll(leadership, { from: 'none' })).rejects.toMatchObject({ code: 'CONFIG', option: 'from' })
  expect(await copyAll(leadership, { from: undefined })).toEqual(['old'])
  expect(warnings.join()).toContain('read from its oldest message')
})

test('latest is chosen once: a successor gets what its predecessor read and did not commit', async () => {
  createTopics(1)
  write(0, ['old'])
  const a = await leader()
  const { values } = follow(a.leadership.read('in', { ...group, from: 'latest' }))
  await clock.advance(1_000)
  write(0, ['new'])
  await until(() => values.length > 0)
  expect(await copyAll((await successorOf(a)).leadership, { from: 'latest' })).toEqual(['new'])
})

test('a loop throws after a failed send, and not past its messages', async () => {
  createTopics(1)
  write(0, numbers(2))
  const { leadership } = await leader()
  const { values, ended } = follow(leadership.read('in', { ...toEnd, maxMessages: 1 }), ({ messages, offsets }) => {
    leadership.send({ topic: 'absent', messages }, { offsets }).catch(() => undefined)
  })
  expect(await clock.settle(ended)).toMatchObject({ code: 'TRANSACTION_ABORTED' })
  expect(values).toEqual(['0'])
  expect(await copyAll(leadership)).toEqual(numbers(2))
})

test('a waiting loop throws when the term ends', async () => {
  createTopics(1)
  const { leadership } = await leader()
  const { ended } = follow(leadership.read('in', group))
  await clock.advance(1_000)
  await clock.settle(cluster.mint('copier'))
  expect(await clock.settle(ended)).toMatchObject({ code: 'FENCED' })
})

test('a leader that may not use the notes topic warns, and reads by the group alone', async () => {
  createTopics(1)
  write(0, numbers(3))
  const { leadership, warnings } = await leader()
  cluster.rule({ api: 'CreateTopics', times: 1e6 }, { do: 'answer', errorCode: 29 })
  expect(await copyAll(leadership)).toEqual(numbers(3))
  expect(await copyAll(leadership)).toEqual([])
  expect(warnings).toEqual([expect.stringContaining('stored only in their consumer group')])
})

test('a table inside transact is refused, because it would wait for that transaction', async () => {
  createTopics(1)
  const { leadership } = await leader()
  expect(await failure(leadership.transact(() => leadership.table('in')))).toMatchObject({
    message: expect.stringContaining('inside'),
  })
})

test('a fake leadership reads what the test appends, while no time passes', async () => {
  const leadership = fakeLeadership({ role: 'copier', partitions: 2 })
  const append = (key: string, partition: number) =>
    leadership.append({ topic: 'in', messages: [{ key, value: key, partition }] })
  append('a', 0)
  for await (const { messages, offsets } of leadership.read('in', { ...group, from: 'earliest' })) {
    await leadership.send({ topic: 'out', messages }, { offsets, note: 'copied' })
    if (String(messages[0]?.key) === 'b') break
    append('b', 1)
  }
  expect([...(await leadership.table('out')).keys()].sort()).toEqual(['a', 'b'])
  expect(leadership.committed.map(({ value }) => String(value))).toEqual(['a', 'b'])
  const waiting = leadership.read('in', group).next()
  leadership.lose()
  await expect(waiting).rejects.toMatchObject({ code: 'FENCED' })
})

test('a fake leadership reads more than it buffers, while another partition is idle', async () => {
  const leadership = fakeLeadership({ role: 'copier', partitions: 2 })
  const value = Buffer.alloc(500_000)
  for (const key of numbers(12)) leadership.append({ topic: 'in', messages: [{ key, value, partition: 0 }] })
  const keys: string[] = []
  for await (const { messages, offsets } of leadership.read('in', { ...group, from: 'earliest', maxMessages: 1 })) {
    await leadership.send({ topic: 'out', messages: [{ value: 'seen' }] }, { offsets })
    if (keys.push(String(messages[0]?.key)) === 12) break
  }
  expect(keys).toEqual(numbers(12))
})
