/** The console's list of fleets, when the console has started before them or cannot read them. */

import { expect, test } from 'vitest'
import { FleetRegistry } from '../../../src/cli/console/fleet-registry.js'
import { internalsOf } from '../../../src/client/shared-parts.js'
import { Fleet } from '../../../src/fleet/index.js'
import { durableFleets } from '../../../src/fleet/observe/durable-fleets.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'

useCluster()

test('a first member belongs to its fleet even before it has a row', async () => {
  const [client, member] = [newClient(), newClient({ memberId: 'a' })]
  const registry = new FleetRegistry(
    (name) => new Fleet({ client, name }),
    () => undefined,
    { durableFleets: (options) => durableFleets(internalsOf(client), options), runtime: clock, unservedChanged() {} },
  )
  await clock.settle(registry.refresh([], {}))
  await clock.settle(member.prepareTopic({ durable: ['accounts'] }))
  await clock.settle(member.acquire('accounts/a'))
  const roles = await clock.settle(client.roles())
  await clock.settle(registry.refresh(roles, {}))
  expect(roles.map((role) => registry.placeOf(role))).toEqual([{ fleet: 'accounts' }])
})

test('a fleet whose log stops responding keeps its members, and calls none live', async () => {
  const link = cluster.link()
  const [client, member] = [newClient({ kafka: link }), newClient({ memberId: 'a' })]
  await clock.settle(new Fleet({ client: member, name: 'accounts' }).join())
  const registry = new FleetRegistry(
    (name) => new Fleet({ client, name }),
    () => undefined,
  )
  async function places() {
    const roles = await clock.settle(member.roles())
    await clock.settle(registry.refresh(roles, { timeoutMs: 4_000 }))
    return roles.map((role) => registry.placeOf(role))
  }
  expect(await places()).toMatchObject([{ fleet: 'accounts', member: { state: 'live' } }])
  link.cut()
  expect(await places()).toMatchObject([{ fleet: 'accounts', member: { state: 'unproven' } }])
  link.heal()
  await clock.advance(30_000)
  expect(await places()).toMatchObject([{ fleet: 'accounts', member: { state: 'live' } }])
})
