/** `leave` in each state of a membership, on the cluster in memory. */
import { expect, test } from 'vitest'
import type { Ownership } from '../../../src/fleet/index.js'
import { clock, cluster, failure, pause, record, useCluster, withOrders } from '../../support/memory.js'
import { join, leaveInDoubt, open, use } from '../members.js'

useCluster(withOrders)

const never = (): Promise<void> => new Promise(() => undefined)

async function msOf(promise: Promise<unknown>): Promise<number> {
  const from = clock.monotonicNow()
  await clock.settle(promise)
  return Math.round(clock.monotonicNow() - from)
}

test.each(['cut', 'silence'] as const)(
  'keeps its time after a %s of the network, and the process can join again',
  async (fault) => {
    const link = cluster.link()
    const one = await join('one', {}, link)
    const handle = await open(one)
    link[fault]()
    expect(await msOf(one.fleet.leave({ timeoutMs: 2_000 }))).toBeLessThanOrEqual(2_000)
    expect(await failure(handle.send(record('late')))).toMatchObject({ code: 'CLOSED' })
    link.heal()
    await clock.settle(one.fleet.join())
    await open(one)
  },
)

test('ends a join that no broker responds to', async () => {
  const link = cluster.link()
  const { fleet } = await join('one', {}, link)
  await clock.settle(fleet.leave())
  link.silence()
  const joining = fleet.join().catch((error: unknown) => error)
  await clock.advance(20_000)
  expect(await msOf(fleet.leave({ timeoutMs: 500 }))).toBeLessThanOrEqual(500)
  expect(await clock.settle(joining)).toMatchObject({ code: 'CLOSED' })
})

test('leaves no member behind, at whatever moment of a join it comes', async () => {
  const two = await join('two')
  const { fleet } = await join('one')
  await clock.settle(fleet.leave())
  for (let ms = 0; ms < 40; ms += 3) {
    await clock.settle(Promise.allSettled([fleet.join(), pause(ms).then(() => fleet.leave())]))
    await clock.advance(50)
    await open(two, `would be placed on the other member after ${ms} ms`)
  }
  expect(two.starts).toHaveLength(14)
})

test("removes the member's row in the next term if that commit gets no response", async () => {
  const one = await join('one', { finish: () => pause(100) })
  await use(one, 1)
  const two = await join('two')
  const leaving = one.fleet.leave({ timeoutMs: 60_000 })
  await clock.advanceUntil(() => two.starts.length > 0, 1_000)
  const doubt = leaveInDoubt('drop', 'one')
  await clock.settle(leaving)
  expect(doubt.treated).toHaveLength(1)
  expect(cluster.committed('__coordination_fleet').at(-1)?.value).toBeNull()
})

test.each([-1, Number.NaN, '5s', null])('leaves in order, and then refuses a timeoutMs of %j', async (timeoutMs) => {
  const one = await join('one', { finish: () => pause(1_000).then<string, never>(() => 'saved') })
  await use(one, 1)
  const two = await join('two')
  const leaving = one.fleet.leave({ timeoutMs: timeoutMs as number })
  await expect(clock.settle(leaving)).rejects.toMatchObject({ code: 'CONFIG', option: 'timeoutMs' })
  expect(two.starts[0]?.last?.note).toBe('saved')
})

test('leaves time for `finish` when handles stay open and the time is short', async () => {
  const one = await join('one')
  await open(one)
  await clock.settle(one.fleet.leave({ timeoutMs: 1_000 }))
  expect(one.finishes).toEqual(['acme'])
})

test('is cut short by a second call', async () => {
  const one = await join('one', { finish: never })
  await use(one, 1)
  void one.fleet.leave({ timeoutMs: Number.POSITIVE_INFINITY })
  await clock.advance(100)
  expect(await msOf(one.fleet.leave({ timeoutMs: 300 }))).toBeLessThanOrEqual(300)
})

test("refuses the writes of an unfinished entity before the member's row goes", async () => {
  let unfinished: Ownership | undefined
  const one = await join('one', {
    finish: (entity) => {
      unfinished = entity
      return never()
    },
  })
  await use(one, 1)
  void one.fleet.leave({ timeoutMs: 900 })
  await clock.advance(500)
  const removal = cluster.rule({ api: 'Produce' }, { do: 'delay', ms: 50 })
  expect(await failure(removal.hit().then(() => unfinished?.send(record('late'))))).toMatchObject({ code: 'CLOSED' })
})

test('starts no entity after the next join while its `finish` still runs', async () => {
  const one = await join('one', { finish: () => pause(3_000) })
  await use(one, 1)
  await clock.settle(one.fleet.leave({ timeoutMs: 300 }))
  await clock.settle(one.fleet.join())
  expect(await msOf(one.fleet.open('t0'))).toBeGreaterThan(2_000)
})
