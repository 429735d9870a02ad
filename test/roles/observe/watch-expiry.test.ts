/** When a watch says that a lease expired: by what stands in the log, also where the observer was cut off meanwhile. */
import { expect, test } from 'vitest'
import { clock, cluster, freshCluster, newClient } from '../../support/memory.js'

test('an observer that was cut off takes no healthy leader for expired, and a dead one within a moment', async () => {
  freshCluster()
  const [leadersLink, observersLink] = [cluster.link(), cluster.link()]
  const leader = newClient({ kafka: leadersLink })
  const observer = newClient({ kafka: observersLink })
  const leadership = await clock.settle(leader.acquire('orders'))
  const told: string[] = []
  const stop = new AbortController()
  const watching = (async () => {
    for await (const { state } of observer.watch('orders', { signal: stop.signal })) told.push(state)
  })().catch(() => undefined)
  await clock.advance(20_000)
  observersLink.silence()
  await clock.advance(90_000)
  observersLink.heal()
  await clock.advance(20_000)
  expect(leadership.signal.aborted).toBe(false)
  expect(told).toEqual(['held', 'unknown', 'held'])

  leadersLink.cut()
  await clock.advance(30_100)
  expect(told.slice(3)).toEqual(['expired'])
  stop.abort()
  await clock.settle(watching)
  await clock.settle(Promise.all([leader.close(), observer.close()]))
})

test("another role's renewals do not put off the news that a lease has expired", async () => {
  freshCluster()
  const link = cluster.link()
  await clock.settle(newClient({ kafka: link, leaseMs: 6_000 }).acquire('orders'))
  await clock.settle(newClient({ leaseMs: 6_000 }).acquire('refunds'))
  const told: string[] = []
  void (async () => {
    for await (const { role, state } of newClient().watch(['orders', 'refunds'])) told.push(`${role} ${state}`)
  })().catch(() => undefined)
  await clock.advance(5_000)
  link.cut()
  await clock.advance(6_100)
  expect(told.slice(2)).toEqual(['orders expired'])
})

test.each([
  ['silence', 'orders'],
  ['cut', 'orders'],
  ['silence', undefined],
] as const)('after a %s, a watch of %s names no leader whose lease has run out', async (outage, roles) => {
  freshCluster()
  const link = cluster.link()
  const first = await clock.settle(newClient({ memberId: 'first', leaseMs: 6_000 }).acquire('orders'))
  const told: unknown[] = []
  void (async () => {
    for await (const { state, leader, holder } of newClient({ kafka: link }).watch(roles))
      told.push([state, leader, holder])
  })().catch(() => undefined)
  await clock.advance(5_000)
  link[outage]()
  await clock.settle(first.resign())
  await clock.settle(newClient({ memberId: 'second', leaseMs: 6_000 }).acquire('orders'))
  await clock.advance(8_000)
  expect(told.slice(1)).toEqual([['unknown', undefined, undefined]])
  await clock.advance(100_000)
  expect(told).toHaveLength(2)
  link.heal()
  await clock.advance(20_000)
  expect(told.slice(2)).toEqual([['held', 'second', 'second']])
})

test('a watch that was cut off while the leader died yields the expiry once it can read', async () => {
  freshCluster()
  const [leadersLink, link] = [cluster.link(), cluster.link()]
  await clock.settle(newClient({ kafka: leadersLink, leaseMs: 6_000 }).acquire('orders'))
  const told: string[] = []
  void (async () => {
    for await (const { state } of newClient({ kafka: link }).watch('orders')) told.push(state)
  })().catch(() => undefined)
  await clock.advance(5_000)
  leadersLink.cut()
  await clock.advance(1_000)
  link.cut()
  await clock.advance(30_000)
  link.heal()
  await clock.advance(20_000)
  expect(told).toEqual(['held', 'unknown', 'expired'])
})
