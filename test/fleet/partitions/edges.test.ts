/** Rare courses of events in a fleet that is owned by partition. */
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { clock, cluster, failure, newClient, until, useCluster, withOrders } from '../../support/memory.js'
import { stored } from '../durable/wallets.js'
import { carryOut } from '../operate/operator.js'
import { add, member, namesIn } from './pods.js'

useCluster({ ...withOrders, brokers: 3 })

test.each([
  ['without start', {}],
  ['with start', { start: () => undefined }],
])('expired ids are deleted although their load takes longer than idleMs, %s', async (_, hooks) => {
  const a = await member('a', { idMs: 2_000, cacheBytes: 0, fleet: { idleMs: 0, ...hooks } })
  for (let index = 0; index < 20; index++) await clock.settle(add(a, 'acme', 1, `${index}`.padEnd(100, 'x')))
  expect((await stored()).size).toBeGreaterThan(3)
  cluster.rule(
    { times: Number.POSITIVE_INFINITY, when: ({ request }) => request.api === 'Fetch' && request.maxWaitMs === 0 },
    { do: 'delay', ms: 5 },
  )
  await clock.advance(10_000)
  expect([...(await stored()).keys()]).toEqual(['/placement', 'acme'])
})

test('an open that waits for the last partition to move rejects when the lease expires', async () => {
  const a = await member('a')
  const [held = '', other = ''] = namesIn(3, 2)
  const entity = await clock.settle(a.fleet.open(held))
  void a.fleet.drain('a', { keepServing: false }).catch(() => undefined)
  await until(() => entity.signal.aborted)
  cluster.rule({ times: Number.POSITIVE_INFINITY, when: () => true }, { do: 'drop' })
  const opening = a.fleet.open(other, { signal: new AbortController().signal })
  let hasSettled = false
  void Promise.allSettled([opening]).then(() => {
    hasSettled = true
  })
  await until(() => hasSettled, 30_000)
  expect(await failure(opening)).toMatchObject({ code: 'NOT_OWNER', reason: 'expired' })
})

test('an entity that a member without durable hands over is released, so that a drain can end', async () => {
  const plain = new Fleet({ client: newClient({ memberId: 'plain' }), name: 'wallets' })
  await clock.settle(plain.join())
  const handle = await clock.settle(plain.open('acme'))
  handle.signal.addEventListener('abort', () => void handle.close())
  const a = await member('a')
  await carryOut(plain.leave())
  await member('b')
  await carryOut(a.fleet.drain('a'))
  await clock.advance(60_000)
  const members = await clock.settle(a.fleet.members())
  expect(members.find(({ memberId }) => memberId === 'a')).toMatchObject({ owned: 0 })
})
