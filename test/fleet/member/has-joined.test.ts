/** `health().hasJoined`, which a readiness probe asks, beside `isReady`. */
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { clock, cluster, newClient, until, useCluster } from '../../support/memory.js'
import { join } from '../members.js'

useCluster()

test('is true from the end of join to the call of leave, also while the lease has expired', async () => {
  const link = cluster.link()
  const fleet = new Fleet({ client: newClient({ kafka: link }), name: 'tenants' })
  link.cut()
  const joining = fleet.join()
  await clock.advance(120_000)
  expect(fleet.health().hasJoined).toBe(false)
  link.heal()
  await clock.settle(joining)
  link.cut()
  await clock.advance(120_000)
  expect(fleet.health()).toMatchObject({ hasJoined: true, isReady: false, isHealthy: false })
  link.heal()
  await until(() => fleet.health().isReady)
  const leaving = fleet.leave()
  expect(fleet.health().hasJoined).toBe(false)
  await clock.settle(leaving)
  expect(fleet.health().hasJoined).toBe(false)
})

test('stays true during a drain, and ends with a decommission', async () => {
  const [one, two] = [await join('one'), await join('two')]
  await clock.settle(two.fleet.drain('one'))
  await until(() => !one.fleet.health().isReady)
  expect(one.fleet.health().hasJoined).toBe(true)
  await clock.settle(two.fleet.drain('one', { forGood: true }))
  await until(() => !one.fleet.health().hasJoined)
})

test('ends when a later process has the member id', async () => {
  const [earlier, later] = [await join('one'), await join('one')]
  await clock.advance(100)
  expect([earlier.fleet.health().hasJoined, later.fleet.health().hasJoined]).toEqual([false, true])
})
