/** Records of the library that commit with a `send`: the positions of tracked offsets, and the role's note. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Leadership, Sendable } from '../../src/index.js'
import { noStamp } from '../../src/kafka/wire/bytes/record-buffer.js'
import type { SendOptions } from '../../src/producer/records.js'
import { prepareSend } from '../../src/producer/records.js'
import { TrackedOffsets } from '../../src/producer/tracked-offsets.js'
import { fakeEntity, fakeLeadership } from '../../src/testing/index.js'
import { join, leaveInDoubt, open } from '../fleet/members.js'
import { clock, cluster, failure, newClient, record, useCluster, withOrders, written } from '../support/memory.js'

useCluster(withOrders)

const notes = '__coordination_notes'
const fleet = '__coordination_fleet'

const acquire = (options: { compression?: 'gzip' } = {}): Promise<Leadership> =>
  clock.settle(newClient(options).acquire('pump'))

const ways = {
  send: (leadership: Leadership, records: Sendable, options: SendOptions) => leadership.send(records, options),
  transact: (leadership: Leadership, records: Sendable, options: SendOptions) =>
    leadership.transact((transaction) => transaction.send(records, options)),
}

function tracked(topic: string): TrackedOffsets {
  const partitions = [{ partition: 0, offset: 7n, leaderEpoch: 3, metadata: null }]
  const position = prepareSend({ topic, messages: [{ key: 'where', value: 'position', partition: 5 }] }, noStamp, clock)
  return new TrackedOffsets({ consumerGroupId: 'g', topics: [{ topic: 'orders', partitions }] }, [position])
}

const positionsIn = async (topic: string) => (await written(topic)).filter(({ value }) => String(value) === 'position')

describe.each(Object.entries(ways))('by %s', (_, send) => {
  test('tracked offsets commit with their epoch, and their positions are plain and not counted', async () => {
    const leadership = await acquire({ compression: 'gzip' })
    const commits = cluster.rule({ api: 'TxnOffsetCommit' }, { do: 'delay', ms: 0 })
    const produces = cluster.rule({ api: 'Produce', times: 9 }, { do: 'delay', ms: 0 })
    const counts: unknown[] = []
    const count = (message: unknown): void => void counts.push(message)
    subscribe('mandate:transaction', count)
    onTestFinished(() => void unsubscribe('mandate:transaction', count))
    const positions = await clock.settle(send(leadership, record('x'), { offsets: tracked(notes) }))
    expect(positions).toMatchObject([{ topic: 'orders', offset: 0n }])
    expect(commits.treated[0]?.request).toMatchObject({ topics: [{ partitions: [{ offset: 7n, leaderEpoch: 3 }] }] })
    expect((await positionsIn(notes)).map(({ partition, headers }) => [partition, headers])).toEqual([[5, {}]])
    const produced = produces.treated.flatMap(({ request }) => (request.api === 'Produce' ? request.topics : []))
    expect(produced.map(({ topic, partitions }) => [topic, partitions[0]?.batch.compression])).toEqual([
      ['orders', 'gzip'],
      [notes, undefined],
    ])
    expect(counts.at(-1)).toMatchObject({ outcome: 'committed', guardedRecords: 1 })
  })

  test('a note makes its topic, commits with the records, and is the last note at once', async () => {
    const leadership = await acquire()
    for (const note of ['first', 'second']) {
      const ends = cluster.rule({ api: 'EndTxn', times: 9 }, { do: 'delay', ms: 0 })
      expect(await clock.settle(send(leadership, record(note), { note }))).toHaveLength(1)
      expect(await clock.settle(leadership.lastNote())).toMatchObject({ text: note, term: leadership.term })
      expect(ends.treated).toHaveLength(1)
      ends.remove()
    }
  })

  test('the note of a refused call is not stored', async () => {
    const leadership = await acquire()
    await clock.settle(leadership.note('before'))
    const large = { topic: 'orders', messages: [{ value: Buffer.alloc(2_000_000) }] }
    expect(await failure(send(leadership, large, { note: 'after' }))).toMatchObject({ code: 'REFUSED' })
    expect(await clock.settle(leadership.lastNote())).toMatchObject({ text: 'before' })
  })

  test.each([5, '\ud800', 'x'.repeat(65_537)])('a bad note is CONFIG (%#)', async (note) => {
    const sent = send(fakeLeadership({ role: 'pump' }), record('x'), { note: note as string })
    await expect(sent).rejects.toMatchObject({ code: 'CONFIG' })
  })

  test('a fake leadership keeps the note apart from the records', async () => {
    const leadership = fakeLeadership({ role: 'pump' })
    await send(leadership, record('x'), { note: 'cursor' })
    expect(await leadership.lastNote()).toMatchObject({ text: 'cursor' })
    expect(leadership.committed).toHaveLength(1)
  })
})

test('note() does not overtake the note of an earlier send that waits for its topic', async () => {
  const leadership = await acquire()
  const sent = leadership.send({ topic: 'late', messages: [{ value: 'x' }] }, { note: 'first' })
  const noted = leadership.note('second')
  await clock.advance(1_000)
  cluster.createTopic('late')
  await clock.settle(Promise.all([sent, noted]))
  expect(await clock.settle(leadership.lastNote())).toMatchObject({ text: 'second' })
})

test('the positions of an entity have no stamp, also when its call is repeated under a new token', async () => {
  const entity = await open(await join('a'))
  leaveInDoubt('drop', 'a')
  expect(await clock.settle(entity.send(record('x'), { offsets: tracked(fleet) }))).toHaveLength(1)
  expect(cluster.batches('orders', 0).map(({ control }) => control)).toContain('abort')
  expect((await positionsIn(fleet)).map(({ headers }) => headers)).toEqual([{}])
})

test('an entity refuses a note, and so does a fake one', async () => {
  for (const entity of [await open(await join('a')), fakeEntity({ name: 'acme' })]) {
    expect(await failure(entity.send(record('x'), { note: 'n' }))).toMatchObject({
      code: 'CONFIG',
      option: 'note',
      message: expect.stringContaining('Only leadership.send() takes a note'),
    })
  }
})

test.each(['__coordination_state', fleet, notes])('nobody sends to %s', async (topic) => {
  const leadership = await acquire()
  const entity = await open(await join('a'))
  const own = { topic, messages: [{ value: 'x' }] }
  for (const send of [() => leadership.send(own), () => ways.transact(leadership, own, {}), () => entity.send(own)]) {
    expect(await failure(send())).toMatchObject({ code: 'CONFIG', option: 'topic' })
  }
})

test('a fake leadership records 150,000 messages of one call', async () => {
  const leadership = fakeLeadership({ role: 'pump' })
  await leadership.send({ topic: 'orders', messages: Array.from({ length: 150_000 }, () => ({ value: 'x' })) })
  expect(leadership.committed.length).toBe(150_000)
}, 60_000)

test('a call that runs again keeps its timestamp, its positions and its note, which names the member', async () => {
  const leadership = await clock.settle(newClient({ memberId: 'a' }).acquire('pump'))
  await clock.settle(leadership.send({ topic: 'orders', messages: [] }, { note: 'first' }))
  cluster.rule({ api: 'AddPartitionsToTxn' }, { do: 'answer', errorCode: 3 })
  const dated = { topic: 'orders', messages: [{ value: 'x', timestamp: 1_234 }] }
  expect(await clock.settle(leadership.send(dated, { note: 'second', offsets: tracked(notes) }))).toHaveLength(1)
  expect(await clock.settle(leadership.lastNote())).toMatchObject({ text: 'second', memberId: 'a' })
  expect(await positionsIn(notes)).toMatchObject([{ partition: 5 }])
  expect(cluster.batches('orders', 0)[0]?.records).toMatchObject([{ timestamp: 1_234n }])
})

test('offsets of no topic cost no request', async () => {
  const leadership = await acquire()
  const added = cluster.rule({ api: 'AddOffsetsToTxn' }, { do: 'delay', ms: 0 })
  await clock.settle(leadership.send(record('x'), { offsets: { consumerGroupId: 'g', topics: [] } }))
  expect(added.treated).toEqual([])
})
