/** The memory that a pending message costs its owner. */
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { clock, useCluster, withOrders } from '../../support/memory.js'
import { receiving, sender, statsOf } from './inboxes.js'

useCluster(withOrders)

test('the body of a pending message is not cached', async () => {
  const [a, leader] = [await receiving('a'), await sender()]
  const cachedBytes = (): number | undefined => internalsOf(a.client).fleets()[0]?.cachedBytes
  await clock.advance(1_000)
  const before = cachedBytes() ?? Number.NaN
  const timer = a.fleet.message('x', 'b'.repeat(1_000), { afterMs: 60_000 })
  await clock.settle(leader.send(Array.from({ length: 500 }, () => timer)))
  await clock.advance(1_000)
  expect(statsOf(a)?.pending).toBe(500)
  expect(cachedBytes()).toBeLessThanOrEqual(before)
})
