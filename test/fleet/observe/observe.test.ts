/** `describe`, `members`, `watch` and `health` of a process that never joins. */
import { expect, test } from 'vitest'
import type { EntityStatus } from '../../../src/fleet/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import { clock, cluster, failure, newClient, useCluster, withOrders } from '../../support/memory.js'
import { join, open } from '../members.js'

useCluster(withOrders)

function observer() {
  const client = newClient()
  return { client, fleet: new Fleet({ client, name: 'tenants' }) }
}

async function next(watch: AsyncIterator<EntityStatus>): Promise<string> {
  const { value } = await clock.settle(watch.next())
  return `${value.entity} ${value.owner ?? value.state}`
}

test('a missing topic is an empty fleet, and a watch goes on when it is made', async () => {
  const { fleet } = observer()
  expect(await clock.settle(fleet.members())).toEqual([])
  expect(await clock.settle(fleet.describe('/orders/3'))).toEqual({ entity: '/orders/3', state: 'vacant' })
  const watch = fleet.watch('acme')
  expect(await next(watch)).toBe('acme vacant')
  const one = await join('one')
  await open(one, 'unwatched')
  await open(one)
  expect(await next(watch)).toBe('acme one')
})

test('an entity is described with its owner, its term and the reason', async () => {
  const one = await join('one')
  const { term } = await open(one)
  await join('two')
  const { fleet } = observer()
  const json = JSON.parse(JSON.stringify(await clock.settle(fleet.describe('acme'))))
  expect(json).toMatchObject({ owner: 'one', address: 'http://one:3000', term: String(term), reason: 'placement' })
  const left = one.fleet.leave()
  await clock.advance(100)
  expect(await clock.settle(fleet.members())).toMatchObject([
    { memberId: 'one', state: 'draining', owned: 1, weight: 1 },
    { memberId: 'two', state: 'live', owned: 0 },
  ])
  await clock.settle(left)
  await clock.advance(10_000)
  expect(await clock.settle(fleet.describe('acme'))).toMatchObject({ state: 'held', owner: 'two', reason: 'drain' })
})

test('a slow watch of all entities gets the newest state alone', async () => {
  const one = await join('one')
  await open(one)
  const watch = observer().fleet.watch()
  expect(await next(watch)).toBe('acme one')
  await open(one, 'brief')
  for (const entity of ['brief', 'acme']) await clock.settle(one.fleet.forget(entity))
  await open(one, 'last')
  expect([await next(watch), await next(watch)]).toEqual(['acme vacant', 'last one'])
})

test('the last good news does not stay when all members have died', async () => {
  const link = cluster.link()
  await open(await join('one', {}, link))
  const { fleet } = observer()
  const watch = fleet.watch()
  await next(watch)
  link.cut()
  const diedAt = clock.wallNow()
  await clock.advance(31_000)
  expect((await clock.settle(watch.next())).value).toMatchObject({ state: 'expired', owner: 'one' })
  expect((await clock.settle(fleet.describe('acme'))).state).toBe('expired')
  const [dead] = await clock.settle(fleet.members())
  expect(dead?.state).toBe('expired')
  expect(dead?.heardAt).toBeLessThanOrEqual(diedAt)
  expect(await clock.settle(observer().fleet.members())).toMatchObject([{ state: 'expired' }])
  await clock.advance(30_000)
  expect(fleet.health()).toMatchObject({ isHealthy: false, problem: expect.stringContaining('own 1 of') })
  await join('two')
  expect(await next(watch)).toBe('acme vacant')
  expect(fleet.health().isHealthy).toBe(true)
})

test('a watch that waits ends by return, by its signal and with its client, and leaves no timer', async () => {
  const one = await join('one')
  const { client, fleet } = observer()
  const stop = new AbortController()
  const returned = fleet.watch()
  const [first, second, third] = [
    returned.next(),
    fleet.watch(undefined, { signal: stop.signal }).next(),
    fleet.watch().next(),
  ]
  await clock.advance(100)
  await returned.return?.()
  expect((await first).done).toBe(true)
  stop.abort('enough')
  expect(await failure(second)).toBe('enough')
  await clock.settle(one.client.close())
  expect(await failure(Promise.all([third, client.close()]))).toMatchObject({ code: 'CLOSED' })
  await clock.advance(6_000)
  expect(clock.pendingTimers).toBe(0)
})

test('a process that has just started calls a healthy owner held, as it calls the member live', async () => {
  await open(await join('one'))
  expect((await clock.settle(observer().fleet.describe('acme'))).state).toBe('held')
  expect((await clock.settle(observer().fleet.entities())).entities).toMatchObject([{ state: 'held' }])
})
