/** What a pass of the cleaner leaves: holes, empty batches, tombstones and markers up to their horizon, and nothing moved. */
import { expect, test } from 'vitest'
import type { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import type { ProducerIdAndEpoch } from '../../system/conformance/client.js'
import { modelOf } from './model.js'

const topic = 'compacted'
const retentionMs = 1_000
const configs = { 'cleanup.policy': 'compact', 'delete.retention.ms': String(retentionMs) }

const record = (key: string, value: string | null): { key: Buffer; value: Buffer | null } => ({
  key: Buffer.from(key),
  value: value === null ? null : Buffer.from(value),
})

/** Base and last offset of each batch, with the offsets of its records, or what it decides. */
function shape(cluster: MemoryCluster): unknown[] {
  return cluster
    .batches(topic, 0)
    .map(({ baseOffset, lastOffset, control, records }) => [
      baseOffset,
      lastOffset,
      control ?? records.map(({ offset }) => offset),
    ])
}

test('a record that a later one of its key follows goes, and its batch keeps its offsets', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic, { configs })
  await clock.settle(client.produce(topic, [record('a', '1'), record('b', '1'), record('a', '2')]))
  await clock.settle(client.produce(topic, [record('c', '1')]))
  cluster.clean(topic, 0)
  expect(shape(cluster)).toEqual([
    [0n, 2n, [1n, 2n]],
    [3n, 3n, [3n]],
  ])
  expect(cluster.position(topic, 0)).toMatchObject({ endOffset: 4n, highWatermark: 4n })
  cluster.clean(topic, 0)
  expect(shape(cluster)).toEqual([
    [0n, 2n, [1n, 2n]],
    [3n, 3n, [3n]],
  ])
})

test('a pass goes no further than it is told', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic, { configs })
  for (const value of ['1', '2', '3']) await clock.settle(client.produce(topic, [record('a', value)]))
  cluster.clean(topic, 0, 2n)
  expect(shape(cluster)).toEqual([
    [1n, 1n, [1n]],
    [2n, 2n, [2n]],
  ])
})

test('the last batch of a producer stays, empty, and a reader passes through it', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic, { configs })
  const write = async (id: string, value: string): Promise<ProducerIdAndEpoch> => {
    const idAndEpoch = await client.bumped(id)
    await client.begin(id, idAndEpoch, topic)
    await client.produce(topic, [record('a', value)], { transactionalId: id, idAndEpoch })
    await client.ended(id, idAndEpoch, true)
    return idAndEpoch
  }
  const [first] = [await clock.settle(write('first', '1')), await clock.settle(write('second', '2'))]
  cluster.clean(topic, 0)
  expect(shape(cluster)).toEqual([
    [0n, 0n, []],
    [1n, 1n, 'commit'],
    [2n, 2n, [2n]],
    [3n, 3n, 'commit'],
  ])
  expect(cluster.batches(topic, 0)[0]).toMatchObject({ ...first, transactional: true })
  const log = await clock.settle(client.log(topic))
  expect(log.map(({ baseOffset, records }) => [baseOffset, records.length])).toEqual([
    [0n, 0],
    [1n, 0],
    [2n, 1],
    [3n, 0],
  ])
})

test('a tombstone outlives the first pass that meets it by its retention, and goes with the next one', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic, { configs })
  await clock.settle(client.produce(topic, [record('a', '1')]))
  await clock.settle(client.produce(topic, [record('a', null)]))
  await clock.settle(client.produce(topic, [record('b', '1')]))
  const both = [
    [1n, 1n, [1n]],
    [2n, 2n, [2n]],
  ]
  await clock.advance(2 * retentionMs)
  cluster.clean(topic, 0)
  expect(shape(cluster)).toEqual(both)
  await clock.advance(retentionMs)
  cluster.clean(topic, 0)
  expect(shape(cluster)).toEqual(both)
  await clock.advance(1)
  cluster.clean(topic, 0)
  expect(shape(cluster)).toEqual([[2n, 2n, [2n]]])
})

test('a marker stays with the data of its transaction, then as long as a tombstone; aborted data goes at once', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic, { configs })
  const idAndEpoch = await clock.settle(client.bumped('id'))
  for (const [round, committed] of [false, true, true].entries()) {
    await clock.settle(client.begin('id', idAndEpoch, topic))
    const batch = { transactionalId: 'id', idAndEpoch, baseSequence: round }
    await clock.settle(client.produce(topic, [record('a', `${round}`)], batch))
    await clock.settle(client.ended('id', idAndEpoch, committed))
  }
  cluster.clean(topic, 0)
  const kept = [
    [4n, 4n, [4n]],
    [5n, 5n, 'commit'],
  ]
  expect(shape(cluster)).toEqual([[1n, 1n, 'abort'], [3n, 3n, 'commit'], ...kept])
  await clock.advance(retentionMs + 1)
  cluster.clean(topic, 0)
  // Its data was still there when the pass before began, so the second marker was met without it only now.
  expect(shape(cluster).slice(-2)).toEqual(kept)
  await clock.advance(retentionMs + 1)
  cluster.clean(topic, 0)
  expect(shape(cluster)).toEqual(kept)
})

test('nothing at or above the last stable offset is touched', async () => {
  const { clock, cluster, client } = modelOf()
  cluster.createTopic(topic, { configs })
  await clock.settle(client.produce(topic, [record('a', '1')]))
  await clock.settle(client.produce(topic, [record('a', '2')]))
  const idAndEpoch = await clock.settle(client.bumped('id'))
  await clock.settle(client.begin('id', idAndEpoch, topic))
  await clock.settle(client.produce(topic, [record('a', '3')], { transactionalId: 'id', idAndEpoch }))
  await clock.settle(client.produce(topic, [record('a', '4')]))
  cluster.clean(topic, 0)
  expect(shape(cluster)).toEqual([
    [1n, 1n, [1n]],
    [2n, 2n, [2n]],
    [3n, 3n, [3n]],
  ])
})
