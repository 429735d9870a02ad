/** Transactions that are open in a partition and over for their coordinator. The cluster in memory loses no marker, so the tests append the records. */
import { expect, test } from 'vitest'
import { sleep, wallNow } from '../../../src/base/runtime.js'
import { parseEntityName } from '../../../src/format/fleet/names.js'
import { fleetPartitions } from '../../../src/format/fleet/topic.js'
import { rolePartition } from '../../../src/format/partition.js'
import type { ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import { clock, cluster, failure, newClient, record, useCluster, values, withOrders } from '../../support/memory.js'
import { entityRecord, fleet } from '../fleet-member.js'
import { joinWatched, leaseMs, removedRows } from '../watched-fleet.js'

useCluster(withOrders)

function hang(id: string, topic = 'orders', partition = 0, row?: ProducedRecord): void {
  const { producerId = -1n, producerEpoch = -1 } = cluster.transactionalId(id) ?? {}
  const records = [row ?? { key: null, value: Buffer.from('hangs'), headers: [], timestamp: wallNow(clock) }]
  cluster.append(topic, partition, { producerId, producerEpoch, baseSequence: 0, transactional: true, records })
}

test.each(['dead', 'living'])('that of a %s member is aborted after one lease and within two', async (state) => {
  const [a, b] = [await joinWatched('a'), await joinWatched('b')]
  hang('tenants/a')
  if (state === 'dead') a.link.cut()
  await clock.settle(b.entity.send(record('behind')))
  await clock.advance(leaseMs)
  expect(values()).toEqual([])
  await clock.advance(leaseMs + 100)
  expect(values()).toEqual(['behind'])
  expect(b.warnings).toMatchObject([{ transactionalId: 'tenants/a', topic: 'orders', partition: 0, offset: '0' }])
  await clock.advance(leaseMs)
  expect(a.entity.signal.aborted).toBe(state === 'dead')
})

test('that of another id is reported once, and its epoch is not bumped', async () => {
  const { entity, warnings } = await joinWatched('a')
  const idAndEpoch = await cluster.mint('tenants-2/a')
  hang('tenants-2/a')
  await clock.settle(entity.send(record('behind')))
  await clock.advance(4 * leaseMs)
  const ageMs = expect.closeTo(2 * leaseMs, -3)
  expect(warnings).toMatchObject([{ transactionalId: 'tenants-2/a', topic: 'orders', partition: 0, ageMs }])
  expect(cluster.transactionalId('tenants-2/a')).toMatchObject(idAndEpoch)
})

test('a transaction that is only long is left alone', async () => {
  const { entity, warnings } = await joinWatched('a')
  await clock.settle(entity.send(record('first')))
  const client = newClient({ leaseMs: 20 * leaseMs })
  const leadership = await clock.settle(client.acquire('tenants/slow'))
  await clock.settle(
    leadership.transact(async (transaction) => {
      await transaction.send(record('slow'))
      await sleep(clock, 3 * leaseMs)
    }),
  )
  await clock.advance(100)
  expect([values(), warnings]).toEqual([['first', 'slow'], []])
})

test("an eviction does not commit the dead member's hanging rows", async () => {
  const [a, b] = [await joinWatched('a'), await joinWatched('b')]
  const partition = rolePartition(fleet, fleetPartitions)
  hang('tenants/a', '__coordination_fleet', partition, entityRecord(parseEntityName(fleet, 'b')))
  a.link.cut()
  await clock.advance(leaseMs + 2_000)
  expect(await failure(b.fleet.open('a'))).toBeUndefined()
  expect(removedRows()).toEqual(['load', 'member'])
})

test('no age is negative after the clock was set back', async () => {
  const { entity, warnings } = await joinWatched('a')
  await cluster.mint('other')
  hang('other')
  await clock.settle(entity.send(record('behind')))
  clock.stepWall(-600_000)
  await clock.advance(3 * leaseMs)
  expect(warnings).toContainEqual(expect.objectContaining({ transactionalId: 'other', ageMs: 0 }))
})
