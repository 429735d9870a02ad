/** What a member reads before the plan gives it a partition, and that it reads nothing more while all is well. */
import { describe, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { keyPartition } from '../../../src/format/partition.js'
import { clock, cluster, durationOf, useCluster, withOrders } from '../../support/memory.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import { type Pod, type PodOptions, stateTopic } from '../durable/wallets.js'
import { add, member } from './pods.js'

useCluster(withOrders)

const partitions = 12
const all = Array.from({ length: partitions }, (_, partition) => partition)
const times = Number.POSITIVE_INFINITY
const names = Array.from({ length: 400 }, (_, index) => `e${index}`)
const nameIn = (partition: number): string =>
  names.find((name) => keyPartition(Buffer.from(name), partitions) === partition) ?? ''

const join = (id: string, options?: PodOptions): Promise<Pod> => member(id, { partitions, cacheBytes: 0, ...options })
const ofVersion = (version: string): PodOptions => ({ fleet: { version } })

/** Members that have settled. Each partition has 100 keys, so the size of an index tells how many partitions it has. */
async function settled(ids: string, options?: PodOptions, recordBytes = 1): Promise<Pod[]> {
  const pods: Pod[] = []
  for (const id of ids) pods.push(await join(id, options))
  const value = Buffer.alloc(recordBytes)
  for (const partition of all) {
    for (let index = 0; index < 100; index++) {
      const records = [{ key: Buffer.from(`stored${index}`), value, headers: [], timestamp: 0n }]
      cluster.append(stateTopic, partition, { records })
    }
  }
  await clock.advance(10_000)
  return pods
}

const indexed = ({ client }: Pod): number => Math.floor((internalsOf(client).fleets()[0]?.indexedKeys ?? 0) / 100)

async function owners({ fleet }: Pod): Promise<readonly (string | undefined)[]> {
  const { entities } = await clock.settle(fleet.entities())
  return all.map((partition) => entities.find(({ entity }) => entity === `/@state/${partition}`)?.owner)
}

/** Delays each Fetch that begins a partition or continues its first read, and counts them. */
function firstReads(ms = 0): { count: number } {
  const seen = { count: 0 }
  const when: Parameters<typeof cluster.rule>[0]['when'] = ({ request }) => {
    const topic = request.api === 'Fetch' ? request.topics[0] : undefined
    const isFirst = topic?.topic === stateTopic && topic.partitions.some(({ offset }) => offset < 100n)
    if (isFirst) seen.count += 1
    return isFirst
  }
  cluster.rule({ times, when }, { do: 'delay', ms })
  return seen
}

/** Holds up the next renewal of a member. Resolves when that is due, 10 s into its lease. */
async function silence(id: string, ms: number): Promise<void> {
  let isDue = false
  const when: Parameters<typeof cluster.rule>[0]['when'] = ({ request }) => {
    const isOwn = request.api === 'EndTxn' && request.transactionalId === `wallets/${id}`
    isDue ||= isOwn
    return isOwn
  }
  cluster.rule({ when }, { do: 'delay', ms })
  await clock.advanceUntil(() => isDue, 15_000)
}

test.each<[string, PodOptions]>([
  ['default options', {}],
  ['one version', ofVersion('1')],
  ['rare renewals', { client: { leaseMs: 30_000, renewIntervalMs: 24_000 } }],
  ['a short lease', { client: { leaseMs: 1_500 } }],
])('nothing more is read while all is well, with %s', async (_, options) => {
  const pods = await settled('abc', options)
  const reads = firstReads()
  await clock.advance(70_000)
  expect([reads.count, ...pods.map(indexed)]).toEqual([0, 4, 4, 4])
})

describe('a peer that misses a renewal', () => {
  test('has its partitions read at half its lease, each by the member that gets it after the eviction', async () => {
    const runtime = new SimulatedProcess('c', clock, { seed: 1, wallOffsetMs: 0 })
    await join('c', { client: { runtime } })
    const [a, b] = (await settled('ab')) as [Pod, Pod]
    const before = await owners(a)
    await silence('c', 600_000)
    runtime.kill()
    await clock.advance(4_000)
    expect([a, b].map(indexed)).toEqual([4, 4])
    await clock.advance(3_000)
    expect([a, b].map(indexed)).toEqual([6, 6])
    expect(await owners(a)).toEqual(before)
    const reads = firstReads()
    await clock.advance(25_000)
    expect(await owners(a)).not.toContain('c')
    expect([reads.count, indexed(a), indexed(b)]).toEqual([0, 6, 6])
  })

  test('keeps its partitions if it renews, and the others drop them', async () => {
    const pods = (await settled('abc')) as [Pod, Pod, Pod]
    const before = await owners(pods[0])
    await silence('c', 8_000)
    await clock.advance(7_000)
    expect(pods.map(indexed)).toEqual([6, 6, 4])
    await clock.advance(4_000)
    expect(pods.map(indexed)).toEqual([4, 4, 4])
    expect(await owners(pods[0])).toEqual(before)
  })
})

describe('a new member of a deploy', () => {
  const migrations = [(state: object) => ({ balance: 100, ...state })]

  test.each(['abc', 'cba', 'bca'])('has read what it gets when the old ones stop in the order %s', async (order) => {
    const old = await settled('abc', ofVersion('1'))
    const reads = firstReads()
    const fresh: Pod[] = []
    for (const id of order) {
      const before = await owners(old['abc'.indexOf(id)] as Pod)
      fresh.push(await join(`new-${id}`, ofVersion('2')))
      await clock.advance(5_000)
      expect(await owners(fresh[0] as Pod)).toEqual(before)
      reads.count = 0
      await clock.settle((old['abc'.indexOf(id)] as Pod).fleet.leave())
      await clock.advance(3_000)
      expect([reads.count, ...fresh.map(indexed)]).toEqual([0, ...fresh.map(() => 4)])
    }
  })

  test.each<[string, PodOptions]>([
    ['a version', ofVersion('2')],
    ['a shape', { migrations }],
    ['both', { migrations, ...ofVersion('2') }],
  ])('with %s lets no caller wait for a slow read', async (_, options) => {
    const [a] = (await settled('abc', options.fleet && ofVersion('1'), 60_000)) as [Pod]
    firstReads(1_200)
    const fresh = await join('d', options)
    await clock.advance(60_000)
    const before = await owners(a)
    expect(await durationOf(a.fleet.leave())).toBeLessThan(2_000)
    for (const partition of all.filter((one) => before[one] === 'a'))
      expect(await durationOf(add(fresh, nameIn(partition), 1))).toBeLessThan(1_000)
  })

  test('reads three shares at most, and only for as long as a deploy may take', async () => {
    await settled('abcd', ofVersion('1'))
    const fresh = await join('g', ofVersion('2'))
    await clock.advance(5_000)
    expect(indexed(fresh)).toBe(9)
    await clock.advance(15 * 60_000)
    expect(indexed(fresh)).toBe((await owners(fresh)).filter((owner) => owner === 'g').length)
  })
})

test('first reads are completed one after another', async () => {
  const [a] = (await settled('ab', ofVersion('1'), 60_000)) as [Pod]
  const begun = new Set<number>()
  const when: Parameters<typeof cluster.rule>[0]['when'] = ({ request }) => {
    const asked = request.api === 'Fetch' && request.topics[0]?.topic === stateTopic ? request.topics[0].partitions : []
    begun.add(asked.filter(({ offset }) => offset > 10n && offset < 100n).length)
    return asked.some(({ offset }) => offset < 100n)
  }
  cluster.rule({ times, when }, { do: 'delay', ms: 500 })
  const fresh = await join('c', ofVersion('2'))
  await clock.advanceUntil(() => indexed(fresh) === partitions, 60_000)
  expect(Math.max(...begun)).toBe(1)
  expect(await owners(a)).not.toContain('c')
})
