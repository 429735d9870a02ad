/** Single reads at a partition's leader: what a response proves about the log, and when a read is repeated. */
import { describe, expect, test } from 'vitest'
import { fetchAt, listOffset, nextBatchAt, retryRead } from '../../../src/kafka/requests/at-leader.js'
import { OperatingFailure } from '../../../src/kafka/requests/failures.js'
import { hasHoles } from '../../../src/kafka/requests/holes.js'
import { isDisplaced, landmarkOf, needsLandmark } from '../../../src/kafka/requests/log-landmark.js'
import type { FetchedBatch } from '../../../src/kafka/requests/record-types.js'
import { leaderOf } from '../../../src/kafka/requests/source.js'
import { unreachable } from '../../support/scripted-connection.js'
import { idAndEpoch, metadataOf, node, record, topicOf, world } from './support.js'

const place = { topic: 'jobs', partition: 1 }
const listed = (offset: bigint, errorCode = 0) => ({
  partitions: [{ partition: 1, errorCode, offset, leaderEpoch: 4 }],
})
const fetched = (batches: readonly FetchedBatch[] = [], errorCode = 0, highWatermark = 10n) => ({
  errorCode: 0,
  partitions: [{ partition: 1, errorCode, highWatermark, logStartOffset: 0n, batches }],
})

function batch(baseOffset: bigint, lastOffset: bigint, changes: Partial<FetchedBatch> = {}): FetchedBatch {
  const records = Array.from({ length: Number(lastOffset - baseOffset) + 1 }, (_, index) => ({
    ...record('a'),
    offset: baseOffset + BigInt(index),
  }))
  const usual = { partitionLeaderEpoch: 4, transactional: true, logAppendTime: true, maxTimestamp: 50n }
  return { ...idAndEpoch, ...usual, baseOffset, lastOffset, control: undefined, records, ...changes }
}

describe('the next batch', () => {
  const gap = { kind: 'none', end: 10n, isProven: true }
  const doubt = { ...gap, isProven: false }
  test.each([
    [
      'is the first that reaches the offset',
      fetched([batch(0n, 3n), batch(4n, 5n)]),
      listed(0n),
      { kind: 'found', batch: batch(4n, 5n) },
    ],
    ['is out of range', fetched([], 1), listed(0n), { kind: 'out-of-range' }],
    ['does not exist at the end of the log', fetched([], 0, 5n), listed(6n), { ...gap, end: 5n }],
    ['does not exist in a gap of the local log', fetched(), listed(0n), gap],
    ['does not exist in a gap at the start of the local log', fetched(), listed(5n), gap],
    ['may lie in tiered storage', fetched(), listed(6n), { kind: 'withheld' }],
    ['is in doubt if the server ignores tiers', fetched(), { ...listed(0n), ignoresTiers: true as const }, doubt],
    ['is in doubt if the server names no local start', fetched(), listed(-1n), doubt],
    ['is in doubt if the server refuses that question', fetched(), listed(0n, 35), doubt],
  ])('%s', async (_, first, start, expected) => {
    const cluster = world()
    cluster.connection.next('Fetch', first, fetched([batch(10n, 10n)])).next('ListOffsets', start)
    expect(await nextBatchAt(cluster, place, 5n, cluster.deadline(1))).toEqual(expected)
  })

  test.each([
    ['Fetch answered NOT_LEADER', [fetched([], 6)], listed(0n)],
    ['Fetch answered REQUEST_TIMED_OUT', [fetched(), fetched([], 7)], listed(0n)],
    ['Fetch answered FETCH_SESSION', [{ ...fetched(), errorCode: 70 }], listed(0n)],
    ['does not include the partition', [{ errorCode: 0, partitions: [] }], listed(0n)],
    ['ListOffsets answered NOT_LEADER', [fetched()], listed(0n, 6)],
    ['has no offset', [fetched()], { partitions: [] }],
    ['no batch for offset 5', [fetched(), fetched([batch(9n, 9n)])], listed(0n)],
  ])('proves nothing about a landmark after "%s"', async (text, fetches, start) => {
    const cluster = world()
    cluster.connection.next('Fetch', ...fetches).next('ListOffsets', start)
    const asked = isDisplaced(cluster, place, batch(4n, 5n), cluster.deadline(1))
    await expect(asked).rejects.toThrow(text)
    await expect(asked).rejects.toBeInstanceOf(OperatingFailure)
    expect(cluster.metadata.knownLeader('jobs', 1) === undefined).toBe(text.includes('NOT_LEADER'))
  })
})

test.each([
  ['the same batch', batch(4n, 5n), false],
  ['the batch without its newest record', batch(4n, 5n, { maxTimestamp: 49n }), false],
  ['only a later batch', batch(6n, 7n), false],
  ['a batch with another end', batch(5n, 6n), true],
  ['another producer', batch(4n, 5n, { producerId: 8n }), true],
  ['a newer time', batch(4n, 5n, { maxTimestamp: 51n }), true],
])('a landmark tells compaction from another log: %s', async (_, found, expected) => {
  const cluster = world()
  cluster.connection.next('Fetch', fetched([found]))
  expect(await isDisplaced(cluster, place, landmarkOf(batch(4n, 5n)), cluster.deadline(1))).toBe(expected)
})

test('a landmark is needed without a topic id, or for a newer epoch at a broker that reports no cuts', () => {
  const modern = { batches: [batch(0n, 0n)] }
  const old = { ...modern, ignoresLastFetchedEpoch: true } as const
  expect([-1, 0, 3, 4].map((epoch) => needsLandmark('id', epoch, old))).toEqual([false, true, true, false])
  expect([undefined, 'id'].map((id) => needsLandmark(id, 3, modern))).toEqual([true, false])
  expect(needsLandmark('id', 0, { ...old, batches: [] })).toBe(false)
})

test('a hole is a missing offset before, between or within batches, and a marker is none', () => {
  const marker = batch(2n, 2n, { control: 'commit', records: [] })
  expect(hasHoles(1n, [batch(0n, 1n), marker, batch(3n, 4n)])).toBe(false)
  for (const batches of [[marker], [batch(0n, 1n), batch(3n, 4n)], [batch(1n, 2n, { lastOffset: 3n })]])
    expect(hasHoles(1n, batches)).toBe(true)
})

test('the offset -1 is a response only for a time', async () => {
  const cluster = world()
  cluster.connection.next('ListOffsets', { partitions: [] }).always('ListOffsets', listed(-1n))
  await expect(listOffset(cluster, place, 5n, cluster.deadline(1))).rejects.toThrow('has no offset')
  await expect(listOffset(cluster, place, 'latest', cluster.deadline(1))).rejects.toThrow('has no offset')
  expect(await listOffset(cluster, place, 5n, cluster.deadline(1))).toBe(-1n)
})

test.each([
  ['up to its attempts if the leader is unreachable', unreachable, 3, 3, 'unreachable'],
  ['not after a timeout', 'silent', 1, 1, 'timeout'],
  ['not without the permission', fetched([], 29), 1, 1, "Read on topic 'jobs' is not allowed"],
  ['for one request timeout while brokers respond', fetched([], 6), 7, 8, 'Fetch answered NOT_LEADER'],
] as const)('a read is repeated at a freshly found leader, %s', async (_, step, least, most, text) => {
  const cluster = world()
  const { connection, runtime } = cluster
  const deadline = cluster.deadline(10)
  connection.always('Fetch', step)
  await expect(
    runtime.settle(retryRead(cluster, place, 3, deadline, () => fetchAt(cluster, place, 0n, deadline))),
  ).rejects.toThrow(text)
  const { length } = connection.of('Fetch')
  expect(length).toBeGreaterThanOrEqual(least)
  expect(length).toBeLessThanOrEqual(most)
  expect(connection.of('Metadata')).toHaveLength(length)
})

test('without a leader, a single read fails, and a reader waits and says why', async () => {
  const cluster = world()
  const leaderless = { ...metadataOf([]), topics: [topicOf('jobs', -1)] }
  cluster.connection.next('Metadata', leaderless, leaderless)
  await expect(fetchAt(cluster, place, 0n, cluster.deadline(1))).rejects.toThrow(
    "partition 1 of topic 'jobs' has no leader",
  )
  const stalls: unknown[] = []
  const source = { ...place, signal: new AbortController().signal, reportStall: (cause: unknown) => stalls.push(cause) }
  expect(await cluster.runtime.settle(leaderOf(cluster, source))).toMatchObject({ node })
  expect(stalls).toEqual([{ reason: 'unavailable', text: expect.stringContaining("'jobs' is unavailable") }])
})
