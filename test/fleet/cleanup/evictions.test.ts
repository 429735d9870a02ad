/** When a member is evicted, and when it is spared. */
import { expect, test } from 'vitest'
import { lastOutage } from '../../../src/fleet/cleanup/eviction-order.js'
import { code } from '../../../src/testing/memory/codes.js'
import type { Rule } from '../../../src/testing/memory/fault-rules.js'
import { clock, cluster, useCluster, withOrders } from '../../support/memory.js'
import { joinWatched, leaseMs, removedRows } from '../watched-fleet.js'

useCluster(withOrders)

const evictions = (): number => removedRows().filter((kind) => kind === 'member').length
const isOf = (member: string) => (arrived: { readonly request: object }) =>
  Object(arrived.request).transactionalId === `tenants/${member}`

/** The member's coordinator responds with errors. */
function refuse(member: string): Rule {
  const match = { when: isOf(member), times: Number.POSITIVE_INFINITY }
  return cluster.rule(match, { do: 'answer', errorCode: code.coordinatorLoadInProgress })
}

test.each([
  [[5], 1, undefined],
  [[5], 2, undefined],
  [[5, 9], 4, 9],
  [[5, 9], 5, undefined],
  [[5, 15], 2, undefined],
  [[40, 5, 9], 3, 9],
])('leases of 10 ms that ended at %j, of %i other members, point to an outage at %s', (expiries, others, outage) => {
  expect(lastOutage(expiries, others, 10)).toBe(outage)
})

test('members that die together are evicted a renewal interval after their leases have ended', async () => {
  const dead = [await joinWatched('a'), await joinWatched('b'), await joinWatched('c')]
  await joinWatched('d')
  for (const { link } of dead) link.cut()
  await clock.advance(leaseMs + 1_000)
  // The first lease that ends is a single one.
  expect(evictions()).toBeLessThanOrEqual(1)
  await clock.advance(1_500)
  expect(evictions()).toBe(3)
})

test('the first member that is back after a long outage gives the others time to renew', async () => {
  const [first, late] = [await joinWatched('a'), await joinWatched('b')]
  const outage = refuse('a')
  late.link.cut()
  await clock.advance(3 * leaseMs)
  outage.remove()
  await clock.advanceUntil(() => first.fleet.health().isReady, 2 * leaseMs)
  await clock.advance(3_500)
  expect(evictions()).toBe(0)
  await clock.advance(2_000)
  expect(evictions()).toBe(1)
})

test('a member that comes back while the epoch bump of its eviction is on its way keeps its entities', async () => {
  const [back] = [await joinWatched('a'), await joinWatched('b')]
  const bump = cluster.rule({ api: 'InitProducerId', when: isOf('a') }, { do: 'delay', ms: 4_000 })
  back.link.cut()
  await clock.settle(bump.hit())
  back.link.heal()
  await clock.advance(2 * leaseMs)
  expect(evictions()).toBe(0)
  expect((await clock.settle(back.fleet.open('a'))).term).toBe(back.entity.term)
})

test('an eviction that another process fences is repeated without a warning', async () => {
  const [dead, evictor] = [await joinWatched('a'), await joinWatched('b')]
  dead.link.cut()
  const commit = cluster.rule({ api: 'EndTxn', when: isOf('a') }, { do: 'delay', ms: 1_000 })
  await clock.settle(commit.hit())
  // The epoch bump fences the open transaction, and is told to wait for its abort.
  await expect(clock.settle(cluster.mint('tenants/a'))).rejects.toThrow('51')
  await clock.advance(2 * leaseMs)
  expect(evictions()).toBe(1)
  expect(evictor.warnings).toEqual([])
})

test('an eviction that cannot bump the epoch does not hold up a member that leaves', async () => {
  const [dead, leaver] = [await joinWatched('a'), await joinWatched('b')]
  await leaver.entity.close()
  dead.link.cut()
  await clock.settle(refuse('a').hit())
  await expect(clock.settle(leaver.fleet.leave(), { withinMs: 1_000 })).resolves.toBeUndefined()
})
