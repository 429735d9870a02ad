/** The order of a loop's partitions, and the edges of what a loop accepts. */
import { expect, test } from 'vitest'
import { createTopics, group, offsetOf, write } from '../support/input-topic.js'
import { clock, cluster, useCluster } from '../support/memory.js'
import { connect, follow, leader, valuesOf } from './readers.js'

useCluster()

/** `write` uses a text as key and as value, so such a message has exactly 1 MiB. */
const large = 'x'.repeat(512 * 1024)

test.each([
  { limit: '1 MiB', acrossPartitions: true, maxMessages: 100, text: large },
  { limit: 'maxMessages', acrossPartitions: true, maxMessages: 1, text: 'x' },
  { limit: 'maxMessages', acrossPartitions: false, maxMessages: 1, text: 'x' },
])(
  'partitions that fill $limit alternate, with acrossPartitions $acrossPartitions',
  async ({ acrossPartitions, maxMessages, text }) => {
    createTopics(3)
    const { leadership } = await leader()
    const options = { ...group, from: 'earliest', maxMessages } as const
    const loop = acrossPartitions
      ? leadership.read('in', { ...options, acrossPartitions })
      : leadership.read('in', options)
    const next = async () => (await loop.next()).value
    const first = next()
    await clock.advance(1_000)
    write(0, ['first'])
    await clock.settle(first)
    for (const partition of [1, 2]) {
      write(partition, [text, text])
      await clock.advance(1_000)
    }
    for (const [partition, offset] of [
      [1, '1'],
      [2, '1'],
      [1, '2'],
      [2, '2'],
    ]) {
      const { offsets } = await clock.settle(next())
      expect(offsets.topics).toMatchObject([{ partitions: [{ partition, offset }] }])
    }
  },
)

test('the last partition can be named, and the one after it is refused', async () => {
  createTopics(2)
  write(1, ['a'])
  const { client } = connect()
  const read = (partition: number) =>
    valuesOf(client.read('in', { partitions: [partition], from: 'earliest', until: 'end' }))
  expect(await read(1)).toEqual(['a'])
  await expect(read(2)).rejects.toMatchObject({ code: 'CONFIG', option: 'partitions' })
})

test.each([
  { from: undefined, old: ['a'], count: 1 },
  { from: undefined, old: [], count: 0 },
  { from: 'earliest', old: ['a'], count: 0 },
] as const)('a new group from $from with the messages $old gets $count warnings', async ({ from, old, count }) => {
  createTopics(1)
  for (const text of old) write(0, [text])
  const { leadership, warnings } = await leader()
  expect(await valuesOf(leadership.read('in', { ...group, from, until: 'end' }))).toEqual(old)
  expect(warnings.filter((line) => line.includes('oldest message'))).toHaveLength(count)
})

test('an idle loop commits its offset again after the first minute, and not after the second', async () => {
  createTopics(1)
  write(0, ['old'])
  const { leadership } = await leader()
  follow(leadership.read('in', { ...group, from: 'latest' }))
  await clock.advance(1_000)
  expect(offsetOf(0)).toBe(1n)
  const commits = cluster.rule({ api: 'TxnOffsetCommit', times: 100 }, { do: 'delay', ms: 1 }).treated
  for (const [ms, count] of [
    [58_000, 0],
    [2_000, 1],
    [61_000, 1],
  ] as const) {
    await clock.advance(ms)
    expect(commits).toHaveLength(count)
  }
})
