/** A member that has read a stale replica claims what another member owns. On the cluster in memory. */
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { aborted } from '../../support/aborted.js'
import { clock, failure, newClient, record, useCluster, withOrders } from '../../support/memory.js'
import { entityRecord, FleetMember } from '../fleet-member.js'
import { join, open } from '../members.js'

useCluster(withOrders)

async function claimBlindly(name: string): Promise<void> {
  const second = await clock.settle(FleetMember.join(newClient({ memberId: 'second' })))
  await clock.settle(second.write([entityRecord(name as EntityName, second)]))
}

test('the first owner of an entity stops without `finish`, warns, and keeps its other entities', async () => {
  const first = await join('first')
  const [taken, kept] = [await open(first, 'acme'), await open(first, 'other')]
  await claimBlindly('acme')
  await clock.settle(aborted(taken.signal))
  expect(await failure(taken.send(record('late')))).toMatchObject({ code: 'NOT_OWNER', owner: 'second' })
  expect(await failure(first.fleet.open('acme'))).toMatchObject({ code: 'NOT_OWNER', owner: 'second' })
  expect(first.finishes).toEqual([])
  expect(first.warnings).toEqual([expect.stringContaining("'second' has claimed 'acme'")])
  await clock.settle(kept.send(record('on')))
})

test('the first owner of a partition stops its entities', async () => {
  const durable = { initial: () => ({}), partitions: 1 }
  const first = new Fleet({
    client: newClient({ memberId: 'first' }),
    name: 'tenants',
    placement: 'partition',
    durable,
  })
  await clock.settle(first.join())
  const entity = await clock.settle(first.open('acme'))
  await claimBlindly('/@state/0')
  await clock.settle(aborted(entity.signal))
  expect(await failure(first.open('acme'))).toMatchObject({ code: 'NOT_OWNER' })
})
