/** `leadership.read` and `leadership.table` on the cluster in memory, and on a fake leadership. */
import { expect, test } from 'vitest'
import type { GroupReadOptions, Leadership } from '../../src/index.js'
import { fakeLeadership } from '../../src/testing/index.js'
import { ask, copied, createTopics, group, numbers, offsetOf, offsetsAt, write } from '../support/input-topic.js'
import { clock, cluster, failure, until, useCluster, withOrders } from '../support/memory.js'
import { follow, leader, valuesOf } from './readers.js'

useCluster(withOrders)

const toEnd = { ...group, until: 'end', from: 'earliest' } as const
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
  expect(warnings).toEqual([expect.stringContaining('without committing its offsets')])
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
