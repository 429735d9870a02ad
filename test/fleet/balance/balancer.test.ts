/** Members that measure, publish and move their load, on a cluster in memory. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { decodeFleetKey } from '../../../src/format/fleet/key.js'
import { decodeLoadRow } from '../../../src/format/fleet/load.js'
import { clock, cluster, pause, record, useCluster, withOrders } from '../../support/memory.js'
import type { Process } from '../members.js'
import { join, open, use } from '../members.js'
import { carryOut, operatorOf } from '../operate/operator.js'

useCluster(withOrders)

const membersOf = ({ fleet }: Process) => clock.settle(fleet.members())

const loadRows = () =>
  cluster
    .committed('__coordination_fleet')
    .filter(({ key }) => key !== null && decodeFleetKey(key).kind === 'load')
    .map(({ value }) => value && decodeLoadRow(value))

/** A member that is full with `capacity` entities. */
function joinWithCapacity(memberId: string, capacity: number, finishMs = 0): Promise<Process> {
  let count = 0
  return join(memberId, {
    idleMs: 3_600_000,
    load: () => count / capacity,
    start: () => {
      count += 1
      return { owner: memberId }
    },
    finish: async () => {
      if (finishMs > 0) await pause(finishMs)
      count -= 1
      return 'saved'
    },
  })
}

test('a saturated member is stranded until a newcomer relieves it', async () => {
  const a = await joinWithCapacity('a', 8)
  await use(a, 8)
  await clock.advance(41_000)
  expect(await membersOf(a)).toMatchObject([{ load: 1, isStranded: true, hottest: 't0' }])
  expect(a.warnings).toEqual([expect.stringContaining('Add members')])

  const b = await joinWithCapacity('b', 8)
  await clock.advance(90_000)
  expect(await membersOf(a)).toMatchObject([
    { owned: 5, load: 0.625, isStranded: false },
    { owned: 3, load: 0.375, isStranded: false },
  ])
  expect(b.starts[0]).toEqual({ name: 't0', last: { memberId: 'a', isClean: true, note: 'saved' } })
  expect(await clock.settle(a.fleet.describe('t0'))).toMatchObject({ owner: 'b', reason: 'load' })
})

test.each([
  [8, 5],
  [2, 1],
])('slow handoffs count as done: a member that is full with %i keeps %i, and is not stranded', async (full, kept) => {
  const a = await joinWithCapacity('a', full, 42_000)
  await use(a, full)
  await joinWithCapacity('b', full)
  await clock.advance(72_000)
  expect(a.finishes).toHaveLength(full - kept)
  expect(a.warnings.filter((text) => text.includes('Add members'))).toEqual([])
})

test('plan leaves out an entity that an operator is moving', async () => {
  const operator = operatorOf()
  const a = await join('a', { load: () => 0.6, finish: () => pause(60_000) })
  await use(a, 10)
  await join('b')
  await clock.advance(41_000)
  const planned = async () => (await clock.settle(operator.plan())).map(({ entity }) => entity)
  expect(await planned()).toEqual(['t1'])
  await carryOut(operator.move('t1'))
  expect(await planned()).toEqual(['t2'])
})

test('plan shows an operator the move that follows, and moves nothing', async () => {
  const operator = operatorOf()
  expect(await clock.settle(operator.plan())).toEqual([])
  let load = 0
  const a = await join('a', { load: () => load })
  await use(a, 10)
  const b = await join('b')
  const callFor = async (seconds: number): Promise<void> => {
    for (let left = seconds; left > 0; left--) {
      await (await open(a, 't7')).close()
      await clock.advance(1_000)
    }
  }
  await clock.advance(31_000)
  load = 0.6
  await callFor(15)
  expect(await clock.settle(operator.plan())).toEqual([{ entity: 't7', from: 'a', to: 'b', reason: 'spread' }])
  await callFor(13)
  expect(b.starts).toEqual([])
  await clock.advance(5_000)
  expect(b.starts).toMatchObject([{ name: 't7' }])
})

test('a member publishes what its entities send, and nothing while it is idle', async () => {
  const handle = await open(await join('a'))
  await clock.advance(11_000)
  expect(loadRows()).toEqual([])
  await clock.settle(Promise.all(Array.from({ length: 10 }, () => handle.send(record('x'.repeat(50_000))))))
  await clock.advance(30_000)
  expect(loadRows()).toMatchObject([{ records: 2, bytes: expect.closeTo(100_000, -4), axes: { sends: 0 } }, null])
})

test('a member publishes what its shards read', async () => {
  const a = await join('a')
  const handle = await open(a)
  await clock.settle(handle.send(record('x'.repeat(500_000))))
  await clock.advance(6_000)
  void a.fleet.lead('readers', 1, async (shard) => {
    for await (const { offsets } of shard.read('orders', { groupId: 'readers' })) await shard.send([], { offsets })
  })
  await clock.advance(5_000)
  expect(loadRows()[1]?.bytes).toBeCloseTo(100_000, -4)
})

test.each(['leaves', 'is evicted'])('the load row goes when its member %s', async (end) => {
  const link = cluster.link()
  const a = await join('a', { load: () => 0.3 }, link)
  await join('b')
  await clock.advance(11_000)
  if (end === 'leaves') await clock.settle(a.fleet.leave())
  else link.cut()
  await clock.advance(45_000)
  expect(loadRows().map((row) => row?.axes.custom)).toEqual([0.3, 0.3, undefined])
})

test('a dead member that cannot be evicted shows no load, and its entities count as unserved', async () => {
  const link = cluster.link()
  await open(await join('a', { load: () => 0.3 }, link))
  const b = await join('b')
  await clock.advance(6_000)
  link.cut()
  cluster.rule({ api: 'InitProducerId', times: 1e6 }, { do: 'answer', errorCode: 51 })
  await clock.advance(70_000)
  expect((await membersOf(b))[0]).toMatchObject({ state: 'expired', load: 0 })
  expect(b.fleet.health()).toMatchObject({ isHealthy: false, unservedMs: expect.closeTo(46_000, -4) })
})

test('the entities of a member whose own lease has expired count as unserved, until it is back', async () => {
  const link = cluster.link()
  const a = await join('a', {}, link)
  await open(a)
  link.cut()
  await clock.advance(70_000)
  expect(a.fleet.health()).toMatchObject({ isHealthy: false, unservedMs: expect.closeTo(42_000, -4) })
  link.heal()
  await clock.advance(40_000)
  expect(a.fleet.health()).toMatchObject({ isHealthy: true, unservedMs: 0 })
})

test('shards that relieved a member stay away for 10 minutes', { timeout: 120_000 }, async () => {
  let load = 1
  const a = await join('a', { load: () => load })
  for (const { fleet } of [a, await join('b')])
    void fleet.lead('work', 6, async ({ signal }) => void (await once(signal, 'abort')))
  const ownedAfter = async (ms: number): Promise<readonly number[]> => {
    await clock.advance(ms)
    return (await membersOf(a)).map(({ owned }) => owned)
  }
  expect(await ownedAfter(36_000)).toEqual([2, 4])
  load = 0
  expect(await ownedAfter(590_000)).toEqual([2, 4])
  expect(await ownedAfter(20_000)).toEqual([3, 3])
})

test.each<[string, () => unknown, number, number]>([
  ['throws', () => JSON.parse('{'), 0, 1],
  ['rejects', () => Promise.reject(new Error('no')), 0, 1],
  ['gives NaN', () => Number.NaN, 0, 1],
  ['gives more than 1', () => 1.2, 1, 0],
])('a `load` that %s', async (_, given, load, warnings) => {
  const a = await join('a', { load: given as () => number })
  await clock.advance(11_000)
  expect(await membersOf(a)).toMatchObject([{ load }])
  expect(a.warnings).toHaveLength(warnings)
})

test('a `load` that is no function is refused', async () => {
  await expect(join('a', { load: 0.5 as never })).rejects.toMatchObject({ code: 'CONFIG', option: 'load' })
})
