/** The findings of `verify` about the rows of a fleet's members. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { clock, newClient, useCluster } from '../support/memory.js'

useCluster()

async function join(memberId: string, address: string | undefined, name = 'tenants'): Promise<Fleet> {
  const fleet = new Fleet({ client: newClient({ memberId }), name, address })
  await clock.settle(fleet.join())
  return fleet
}

async function warnings(wanted = 'member-address'): Promise<readonly string[]> {
  const findings = await clock.settle(newClient().verify())
  return findings.filter(({ code, severity }) => code === wanted && severity === 'warning').map(({ found }) => found)
}

test.each(['localhost', 'app.localhost', '127.0.1.1', '[::1]', '[::ffff:7f00:1]'])('%s is loopback', async (host) => {
  await join('a', `http://${host}:3000`)
  expect(await warnings()).toEqual([`in the fleet 'tenants', 'a' has the loopback address http://${host}:3000`])
})

test('equal addresses are found however they are spelt, until one of the members leaves', async () => {
  await join('a', 'http://tenants.invalid')
  const second = await join('b', 'http://Tenants.invalid:80/')
  expect(await warnings()).toEqual(["in the fleet 'tenants', 'a' and 'b' have the same address http://tenants.invalid"])
  await clock.settle(second.leave())
  expect(await warnings()).toEqual([])
})

test('other ports, other fleets and members without an address are no findings', async () => {
  await join('a', 'http://127.localhost.invalid:1')
  await join('b', 'http://127.localhost.invalid:2')
  await join('c', 'http://127.localhost.invalid:1', 'devices')
  await join('d', undefined)
  await join('e', undefined)
  expect(await warnings()).toEqual([])
})

test('a member that claims entities is found while others own them by partition', async () => {
  const claiming = await join('a', undefined)
  await join('elsewhere', undefined, 'devices')
  expect(await warnings('placement')).toEqual([])
  const options = { name: 'tenants', placement: 'partition', durable: { initial: () => ({}) } } as const
  await clock.settle(new Fleet({ client: newClient({ memberId: 'b' }), ...options }).join())
  const ofShards = new Fleet({ client: newClient({ memberId: 'c' }), name: 'tenants' })
  void ofShards.lead('own', 1, ({ signal }) => once(signal, 'abort').then(() => undefined))
  await clock.advance(1_000)
  expect(await warnings('placement')).toEqual([
    "in the fleet 'tenants', 'a' claims single entities, but the others own them by partition",
  ])
  await clock.settle(claiming.leave())
  expect(await warnings('placement')).toEqual([])
})
