/** Work that runs on after its term was lost can commit nothing, so it must not keep its shard from other members. */
import { expect, test } from 'vitest'
import { deferred } from '../../../src/base/deferred.js'
import { Fleet } from '../../../src/fleet/index.js'
import { clock, cluster, newClient, useCluster, withOrders } from '../../support/memory.js'
import { type Leader, lead, leaseMs } from './leaders.js'

useCluster(withOrders)

const aborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener('abort', resolve))
const obedient = (memberId: string, shards = 1) => lead(memberId, shards, ({ signal }) => aborted(signal))

/** A member whose work ignores its signal until `release` is called. */
async function stubborn(shards = 1) {
  const hang = deferred<void>()
  const one = lead('one', shards, ({ signal }) => Promise.all([hang.promise, aborted(signal)]))
  await clock.advance(3_000)
  expect(one.serving.size).toBe(shards)
  return { ...one, release: () => hang.resolve() }
}

/** The first member is back before the others, so it keeps its shards. */
async function outage(first: Leader, ...others: Leader[]): Promise<void> {
  for (const { link } of [first, ...others]) link.cut()
  await clock.advance(2 * leaseMs)
  for (const { link, fleet } of [first, ...others]) {
    link.heal()
    await clock.advanceUntil(() => fleet.health().isReady, 30_000)
  }
}

test('a shard that fenced work blocks goes to an idle member after 5 s, and stays there', async () => {
  const one = await stubborn()
  const two = obedient('two')
  await clock.advance(3_000)
  await outage(one, two)
  await clock.advanceUntil(() => two.serving.has(0), 7_000)
  expect(await clock.settle(two.fleet.describe('/set/0'))).toMatchObject({ owner: 'two', reason: 'blocked' })
  expect(one.warnings).toContainEqual(expect.stringContaining("'/set/0' moves to 'two'"))
  expect(one.warnings).not.toContainEqual(expect.stringContaining('next used'))
  one.release()
  await clock.advance(60_000)
  expect([one.starts, two.starts]).toEqual([[0], [0]])
})

test.each([
  [6, 60],
  [6, 6],
  [3, 12],
  [4, 36],
])('if the work of all %i members blocks their %i shards, none gets over twice its share', async (members, shards) => {
  const hang = deferred<void>()
  /** By shard, the member that has last begun its work. */
  const places = new Map<number, number>()
  const all = Array.from({ length: members }, (_, member) =>
    lead(`m${member}`, shards, ({ number, signal }) => {
      places.set(number, member)
      return Promise.all([isBlocking && hang.promise, aborted(signal)])
    }),
  )
  let isBlocking = false
  await clock.advance(10_000)
  isBlocking = true
  // The first outage makes each shard start again, with work that blocks.
  for (const _ of ['restart', 'block']) {
    for (const { link } of all) link.cut()
    await clock.advance(2 * leaseMs)
    for (const { link } of all) link.heal()
    for (let second = 0; second < 30; second++) {
      await clock.advance(1_000)
      const loads = all.map((_, member) => [...places.values()].filter((place) => place === member).length)
      expect(Math.max(...loads)).toBeLessThanOrEqual((2 * shards) / members)
    }
  }
  expect(all.flatMap(({ warnings }) => warnings)).toContainEqual(expect.stringContaining('lost term still runs'))
  hang.resolve()
})

test('a member that is alone waits for its fenced work, and never runs the shard twice', async () => {
  const one = await stubborn()
  await outage(one)
  await clock.advance(60_000)
  expect(one.starts).toEqual([0])
  one.release()
  await clock.advance(100)
  expect(one.starts).toEqual([0, 0])
})

test('a member that joins later gets the blocked shard at once', async () => {
  const one = await stubborn()
  await outage(one)
  await clock.advance(61_000)
  const two = obedient('two')
  await clock.advanceUntil(() => two.serving.has(0), 2_000)
  one.release()
})

test('a leave does not wait for fenced work', async () => {
  const one = await stubborn()
  await outage(one)
  await clock.advance(1_500)
  const since = clock.monotonicNow()
  await clock.settle(one.fleet.leave())
  expect(clock.monotonicNow() - since).toBeLessThan(1_000)
  one.release()
})

test('a handoff stops waiting for work whose term is lost meanwhile', async () => {
  const one = await stubborn(2)
  const two = obedient('two', 2)
  await clock.advance(5_000)
  expect(two.starts, 'work that is not fenced is awaited').toEqual([])
  await outage(one, two)
  await clock.advanceUntil(() => two.serving.has(1), 2_000)
  one.release()
})

test('the wait doubles each time that a shard returns', async () => {
  const one = await stubborn(2)
  await outage(one)
  await clock.advance(6_000)
  const startedAt: number[] = []
  lead('two', 2, ({ signal }) => {
    startedAt.push(clock.monotonicNow())
    return aborted(signal)
  })
  // Both shards are blocked in `one`, and the plan always sends one of them back.
  await clock.advanceUntil(() => startedAt.length === 7, 90_000)
  const waits = startedAt.slice(2).map((at, index) => Math.round((at - (startedAt[index + 1] ?? 0)) / 1_000))
  expect(waits).toEqual([5, 10, 10, 20, 20])
  expect(one.starts).toHaveLength(2)
  one.release()
})

test('a member with too many shards gives back another one than the blocked one', async () => {
  const two = obedient('two', 2)
  await clock.advance(3_000)
  const hang = deferred<void>()
  const one = lead('one', 2, ({ number, signal }) => (number === 1 ? hang.promise : aborted(signal)))
  await clock.advance(3_000)
  expect(one.starts).toEqual([1])
  await outage(one, two)
  await clock.advance(7_000)
  expect(two.serving).toEqual(new Set([1]))
  expect(one.serving).toContain(0)
  const starts = two.starts.length
  await clock.advance(120_000)
  expect(two.starts).toHaveLength(starts)
  hang.resolve()
})

test("a fleet's watch that is cut off does not call the owner's lease held", async () => {
  obedient('one')
  await clock.advance(3_000)
  const link = cluster.link()
  const fleet = new Fleet({ client: newClient({ kafka: link }), name: 'billing' })
  const told: string[] = []
  void (async () => {
    for await (const { state } of fleet.watch('/set/0')) told.push(state)
  })().catch(() => undefined)
  await clock.advance(5_000)
  link.cut()
  await clock.advance(leaseMs + 2_000)
  expect(told).toEqual(['held', 'unknown'])
  link.heal()
  await clock.advance(20_000)
  expect(told).toEqual(['held', 'unknown', 'held'])
})
