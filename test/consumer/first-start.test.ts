/** Where a partition without an offset begins if `from` is `latest` or a time, on the cluster in memory. */
import { describe, expect, test } from 'vitest'
import type { Shard } from '../../src/fleet/index.js'
import { notesPartitions } from '../../src/format/notes/topic.js'
import { keyPartition } from '../../src/format/partition.js'
import { encodePositionKey } from '../../src/format/position.js'
import type { GroupReadOptions } from '../../src/index.js'
import { lead } from '../fleet/shards/leaders.js'
import { ask, createTopics, group, offsetOf, offsetsAt, openTransaction, write } from '../support/input-topic.js'
import { clock, cluster, until, useCluster, withOrders } from '../support/memory.js'
import { connectTo, redpanda } from '../system/other-servers/seam.js'
import { connect, follow, leader, valuesOf } from './readers.js'

useCluster(withOrders)

const skipped = (partition: number) => expect.stringMatching(`none for in-${partition}.*skips the messages from 0`)
const grow = (count: number) => ask({ api: 'CreatePartitions', topic: 'in', count })
const commitAsConsumer = (offset: bigint) =>
  ask({ api: 'OffsetCommit', generationId: -1, memberId: '', ...offsetsAt(offset) })

/** One term that reads to the end and commits. */
async function term(options: Partial<GroupReadOptions>, { client, warnings } = connect()) {
  const leadership = await clock.settle(client.acquire('copier'))
  const batches = leadership.read('in', { ...group, until: 'end', ...options })
  const values = await valuesOf(batches, ({ offsets }) => leadership.send([], { offsets }))
  await clock.settle(client.close())
  await clock.advance(50)
  return { values: values.sort(), warnings }
}

describe.each([
  ['latest', (): 'latest' => 'latest'],
  ['the present time', () => clock.wallNow()],
])('from %s', (_, from) => {
  async function firstTerm(partitions: number, options: Partial<GroupReadOptions> = {}): Promise<void> {
    createTopics(partitions)
    for (let partition = 0; partition < partitions; partition++) write(partition, ['old'])
    expect(await term({ from: from(), ...options })).toEqual({ values: [], warnings: [] })
  }

  test('partitions that were added between two terms are read from their start', async () => {
    await firstTerm(2)
    await grow(4)
    for (const partition of [2, 3]) write(partition, [`added ${partition}`])
    expect(await term({ from: from() })).toEqual({ values: ['added 2', 'added 3'], warnings: [] })
  })

  test('so they are after a term that committed only to an older partition', async () => {
    await firstTerm(1)
    await grow(2)
    write(0, ['new'])
    write(1, ['added'])
    expect((await term({ from: from(), partitions: [0] })).values).toEqual(['new'])
    expect(await term({ from: from() })).toEqual({ values: ['added'], warnings: [] })
  })

  test('so they are by the positions, after the group has lost its offsets', async () => {
    await firstTerm(1)
    await ask({ api: 'DeleteGroups', ...group })
    await grow(2)
    write(1, ['added'])
    expect((await term({ from: from(), partitions: [1] })).values).toEqual(['added'])
  })

  test.each([
    ['with topic ids', {}],
    ['without topic ids', redpanda],
  ])('so they are by the offsets, where no positions are kept, %s', async (_, server) => {
    const when = ({ request }: { request: object }) => 'topic' in request && request.topic === '__coordination_notes'
    cluster.rule({ api: 'CreateTopics', when, times: Number.POSITIVE_INFINITY }, { do: 'answer', errorCode: 29 })
    createTopics(1)
    expect((await term({ from: from() }, connectTo(server))).warnings).toEqual([
      expect.stringContaining('only in their consumer group'),
    ])
    await grow(2)
    write(1, ['added'])
    expect((await term({ from: from() }, connectTo(server))).values).toEqual(['added'])
  })

  test('a partition that earlier terms left out keeps from, with a warning', async () => {
    await firstTerm(2, { partitions: [0] })
    expect(await term({ from: from() })).toEqual({ values: [], warnings: [skipped(1)] })
  })

  test('a partition in which a consumer committed nothing keeps from, with a warning if that skips a message', async () => {
    createTopics(3)
    write(1, ['old'])
    await commitAsConsumer(0n)
    expect(await term({ from: from() })).toEqual({ values: [], warnings: [skipped(1)] })
  })

  test('shards begin without a warning, and a further shard reads an added partition from its start', async () => {
    const values: string[] = []
    const work = async (shard: Shard): Promise<void> => {
      for await (const { messages, offsets } of shard.read('in', { ...group, from: from() })) {
        values.push(...messages.map(({ value }) => String(value)))
        await shard.send([], { offsets })
      }
    }
    createTopics(3)
    for (const partition of [0, 1, 2]) write(partition, ['old'])
    const first = lead('a', 3, work)
    await until(() => [0, 1, 2].every((partition) => offsetOf(partition) === 1n))
    await clock.settle(first.client.close())
    await grow(4)
    write(3, ['added'])
    const second = lead('b', 4, work)
    await until(() => offsetOf(3) === 1n)
    expect(values).toEqual(['added'])
    expect([...first.warnings, ...second.warnings]).toEqual([])
  })

  test.each([
    [true, ['open', 'beside']],
    [false, ['beside']],
  ])('a reading begins before an open transaction (commit: %s)', async (committed, expected) => {
    createTopics(1)
    write(0, ['old'])
    const end = await openTransaction('other', { partition: 0, values: ['open'] })
    write(0, ['beside'])
    const { values } = follow(connect().client.read('in', { from: from() }))
    await clock.advance(1_000)
    await end(committed)
    await clock.advance(1_000)
    expect(values).toEqual(expected)
  })
})

test('a position that cannot be decoded gives a warning', async () => {
  createTopics(1)
  await term({ from: 'latest' })
  await ask({ api: 'DeleteGroups', ...group })
  const topic = '__coordination_notes'
  const partition = keyPartition(Buffer.from(group.groupId), notesPartitions)
  const key = encodePositionKey({ group: group.groupId, topic: 'in', partition: 0 })
  const idAndEpoch = await clock.settle(cluster.mint('later'))
  const identity = { transactionalId: 'later', ...idAndEpoch }
  await ask({ api: 'AddPartitionsToTxn', ...identity, topics: [{ topic, partitions: [partition] }] })
  const records = [{ key, value: Buffer.of(0, 9), headers: [], timestamp: 0n }]
  cluster.append(topic, partition, { ...idAndEpoch, baseSequence: 0, transactional: true, records })
  await ask({ api: 'EndTxn', ...identity, committed: true })
  await clock.advance(50)
  const { warnings } = await term({ from: 'latest' })
  expect(warnings).toEqual([expect.stringContaining('cannot be decoded, so a position')])
})

test.each<[string, number | Date, RegExp | undefined]>([
  ['an offset', 42, /from is 42.*oldest message.*\{ partition, offset \}/],
  ['seconds', 1_767_225_600.5, /Multiply seconds/],
  ['microseconds', 1_767_225_600_000_000, /skips all.*Divide microseconds/],
  ['0', 0, undefined],
  ['milliseconds', 1_767_225_600_000, undefined],
  ['a Date', new Date(42), undefined],
])('from with %s warns only if that is hardly a time in ms', async (_, from, warning) => {
  createTopics(2)
  const expected = warning === undefined ? [] : [expect.stringMatching(warning)]
  const { client, warnings } = connect()
  await valuesOf(client.read('in', { from, until: 'end' }))
  expect(warnings).toEqual(expected)
  expect((await term({ from })).warnings).toEqual(expected)
  const member = lead('b', 2, (shard) =>
    shard
      .read('in', { ...group, from })
      [Symbol.asyncIterator]()
      .next(),
  )
  await until(() => member.serving.size === 2)
  await clock.advance(100)
  expect(member.warnings).toEqual(expected)
})

test.each([5_000, 5_001, 9_000])(
  'maxMessages of %i warns once for each client if no batch is that large',
  async (maxMessages) => {
    createTopics(2)
    const expected = maxMessages > 5_000 ? [expect.stringMatching(`maxMessages is ${maxMessages}.*at most 5000`)] : []
    const { client, warnings } = connect()
    for (let call = 0; call < 2; call++) await valuesOf(client.read('in', { maxMessages, until: 'end' }))
    expect(warnings).toEqual(expected)
    expect((await term({ maxMessages, from: 'earliest' })).warnings).toEqual(expected)
    const member = lead('b', 2, (shard) =>
      shard
        .read('in', { ...group, from: 'earliest', maxMessages })
        [Symbol.asyncIterator]()
        .next(),
    )
    await until(() => member.serving.size === 2)
    await clock.advance(100)
    expect(member.warnings).toEqual(expected)
  },
)

test.each([false, true])(
  'an added partition waits for an undecided offset unless positions are kept: %s',
  async (areKept) => {
    const when = ({ request }: { request: object }) => 'topic' in request && request.topic === '__coordination_notes'
    if (!areKept) cluster.rule({ api: 'CreateTopics', when, times: 99 }, { do: 'answer', errorCode: 29 })
    createTopics(1)
    await term({ from: 'latest' })
    await grow(2)
    write(1, ['added'])
    const { leadership } = await leader()
    const end = await openTransaction('other', 0n)
    const { values } = follow(leadership.read('in', { ...group, from: 'latest', partitions: [1] }))
    await clock.advance(2_000)
    expect(values).toEqual(areKept ? ['added'] : [])
    await end(false)
    await clock.advance(2_000)
    expect(values).toEqual(['added'])
  },
)
