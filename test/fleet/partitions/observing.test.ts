/** What a process without the options `placement` and `durable` sees of a fleet that is owned by partition. */
import { expect, test } from 'vitest'
import type { EntityStatus } from '../../../src/fleet/index.js'
import { clock, cluster, useCluster, withOrders } from '../../support/memory.js'
import { joined, wallet } from '../durable/wallets.js'
import { membersOf, operatorOf } from '../operate/operator.js'
import { member, nameIn, namesIn } from './pods.js'

useCluster(withOrders)

const alice = nameIn(3)

/** Collects the watch's statuses as texts while the clock moves. `take` returns those since its last call. */
function follow(watch: AsyncIterable<EntityStatus>): { take(afterMs: number): Promise<readonly string[]> } {
  const seen: string[] = []
  void (async () => {
    for await (const { entity, partition = '-', owner = 'nobody', state } of watch)
      seen.push(`${entity} ${partition} ${state === 'expired' ? state : owner}`)
  })()
  return {
    async take(afterMs) {
      await clock.advance(afterMs)
      return [...new Set(seen.splice(0))]
    },
  }
}

test('an entity is described as its partition, and has its history', async () => {
  await member('a')
  const b = await member('b', { fleet: { address: 'http://b:3000' } })
  await clock.advance(2_000)
  const { term } = await wallet(b, alice)
  const observer = operatorOf('wallets')
  const status = await clock.settle(observer.describe(alice))
  expect(status).toMatchObject({ entity: alice, partition: 3, owner: 'b', address: 'http://b:3000', term })
  expect(await clock.settle(observer.describe('/@state/3'))).toEqual({ ...status, entity: '/@state/3' })
  expect(await clock.settle(observer.history(alice))).toMatchObject([{ owner: 'a' }, { owner: 'b', term }])
  expect(await clock.settle(observer.describe('/other/3'))).toEqual({ entity: '/other/3', state: 'vacant' })
})

test('members and entities count and list the partitions', async () => {
  await member('a')
  await member('b')
  await clock.advance(2_000)
  const observer = operatorOf('wallets')
  expect(await membersOf(observer)).toMatchObject([{ partitions: 2 }, { partitions: 2 }])
  expect(await clock.settle(observer.entities({ owner: 'b' }))).toMatchObject({
    total: 2,
    partitions: 4,
    entities: [2, 3].map((partition) => ({ entity: `/@state/${partition}`, partition })),
  })
})

test('a watch follows the partitions of its entities, from before the first member until after the last', async () => {
  const [, bob = ''] = namesIn(3, 2)
  const carol = nameIn(0)
  const watch = follow(operatorOf('wallets').watch([alice, bob, carol]))
  expect(await watch.take(100)).toEqual([alice, bob, carol].map((name) => `${name} - nobody`))
  const a = await member('a')
  expect(await watch.take(10_000)).toEqual([`${alice} 3 a`, `${bob} 3 a`, `${carol} 0 a`])
  const b = await member('b')
  expect(await watch.take(2_000)).toEqual([`${alice} 3 b`, `${bob} 3 b`])
  await clock.settle(Promise.all([a.fleet.leave(), b.fleet.leave()]))
  const last = new Map((await watch.take(500)).map((line) => [line.split(' ')[0], line.endsWith('nobody')]))
  expect(Object.fromEntries(last)).toEqual({ [alice]: true, [bob]: true, [carol]: true })
  await member('c')
  expect((await watch.take(2_000)).toSorted()).toEqual([`${alice} 3 c`, `${bob} 3 c`, `${carol} 0 c`].toSorted())
})

test("a watch of an entity sees the lease of its partition's owner expire", async () => {
  const link = cluster.link()
  await member('a', { client: { kafka: link, leaseMs: 6_000 } })
  await clock.advance(500)
  const observer = operatorOf('wallets')
  const watch = follow(observer.watch(alice))
  expect(await watch.take(5_000)).toEqual([`${alice} 3 a`])
  link.cut()
  expect(await watch.take(60_000)).toEqual([`${alice} 3 expired`])
  expect(observer.health().problem).toMatch('Dead members own 4 of the partitions')
})

test("a row that a member without durable has claimed is listed as that member's, and decides nothing", async () => {
  await wallet(await joined('old', { fleet: { durable: undefined } }), alice)
  const observer = operatorOf('wallets')
  const [named, all] = [follow(observer.watch(alice)), follow(observer.watch())]
  expect(await named.take(500)).toEqual([`${alice} - old`])
  await member('a')
  expect((await named.take(2_000)).at(-1)).toBe(`${alice} 3 a`)
  expect(await all.take(0)).toEqual([`${alice} - old`, ...[0, 1, 2, 3].map((n) => `/@state/${n} ${n} a`)])
  const { entities } = await clock.settle(observer.entities({ contains: alice }))
  expect(entities.map(({ owner, partition }) => [owner, partition])).toEqual([['old', undefined]])
  expect(await clock.settle(observer.describe(alice))).toMatchObject({ owner: 'a', partition: 3 })
})
