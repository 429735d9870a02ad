/** Every view stops on a log whose transactional bits were cleared, and none stops at a stray record that looks alike. */
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import type { CoordinationClient } from '../../../src/index.js'
import type { ConnectableCluster } from '../../../src/kafka/requests/connection.js'
import { LeaseStore } from '../../../src/leases/index.js'
import { join, open } from '../../fleet/members.js'
import { ask, recordOf } from '../../support/input-topic.js'
import { warningsTo, withCause } from '../../support/logger.js'
import { clock, cluster, failure, newClient, useCluster, withOrders } from '../../support/memory.js'
import { clearingBits } from './cleared-bits.js'

useCluster(withOrders)

const [states, fleets, notes] = ['__coordination_state', '__coordination_fleet', '__coordination_notes']

function clientOf(memberId: string, kafka: ConnectableCluster = cluster, warnings: string[] = []): CoordinationClient {
  return newClient({ kafka, memberId, logger: warningsTo(warnings, withCause) })
}

async function readFrom(client: CoordinationClient): Promise<void> {
  const leadership = await client.acquire('copier')
  for await (const { offsets } of leadership.read('orders', { groupId: 'copies', until: 'end' })) {
    await leadership.send([], { offsets })
  }
  await leadership.resign()
}

interface View {
  readonly name: string
  readonly topic: string
  write(): Promise<unknown>
  read(client: CoordinationClient): Promise<unknown>
}

const lead = () => clock.settle(clientOf('a').acquire('billing'))
const own = async () => open(await join('a'))
const fleetOf = (client: CoordinationClient) => new Fleet({ client, name: 'tenants' })
const views: readonly View[] = [
  { name: 'a role', topic: states, write: lead, read: (client) => client.describe('billing') },
  { name: 'an entity', topic: fleets, write: own, read: (client) => fleetOf(client).describe('acme') },
  {
    name: 'a note',
    topic: notes,
    write: async () => clock.settle((await lead()).note('cursor 7')),
    read: (client) => client.describe('billing', { notes: true }),
  },
  {
    name: 'the lease store',
    topic: fleets,
    write: () => clock.settle(new LeaseStore({ client: clientOf('a') }).acquire('group', 0, 'node', 60_000)),
    read: (client) => new LeaseStore({ client }).owners('group'),
  },
  {
    name: 'a position',
    topic: notes,
    write: async () => {
      cluster.append('orders', 0, { records: [recordOf('1')] })
      await clock.settle(readFrom(clientOf('a')))
      await ask({ api: 'DeleteGroups', groupId: 'copies' })
    },
    read: readFrom,
  },
]

describe.each(views)('$name', ({ topic, write, read }) => {
  test.each([false, true])('is refused if the bits are cleared (markers removed: %s)', async (removesMarkers) => {
    await write()
    await clock.advance(50)
    const client = clientOf('b', clearingBits(cluster, { covers: (name) => name === topic, removesMarkers }))
    expect(await failure(read(client))).toMatchObject({ code: 'TOPIC', topic, setting: 'transactional bit' })
  })

  test('is read beside the records of an idempotent producer, before and behind its own', async () => {
    const stray = (baseSequence: number): void => {
      for (let partition = 0; partition < 16; partition++) {
        const batch = { producerId: 424_242n, producerEpoch: 0, baseSequence, records: [recordOf('stray', 'stray')] }
        cluster.append(topic, partition, batch)
      }
    }
    const configs = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
    cluster.createTopic(topic, { partitions: 16, configs })
    stray(0)
    await write()
    stray(1)
    expect(await failure(read(clientOf('b')))).toBeUndefined()
  })
})

test('a member does not join, and so claims nothing, however far the compaction has come', async () => {
  await own()
  await clock.advance(50)
  const batches = Array.from({ length: 16 }, (_, partition) => cluster.batches(fleets, partition)).flat()
  const written = batches.filter(({ control }) => control === undefined)
  expect(written.length).toBeGreaterThan(1)
  for (const { baseOffset } of written) {
    const covers = (topic: string, batch: { baseOffset: bigint }) => topic === fleets && batch.baseOffset <= baseOffset
    const client = clientOf(`b${baseOffset}`, clearingBits(cluster, { covers, removesMarkers: false }))
    expect(await failure(fleetOf(client).join())).toMatchObject({ code: 'TOPIC', setting: 'transactional bit' })
  }
})

test('a reader that stood still during a compaction stops, although it knows the producer with its bit', async () => {
  const leadership = await lead()
  let isCompacted = false
  const link = cluster.link()
  const client = clientOf('b', clearingBits(link, { covers: () => isCompacted, removesMarkers: false }))
  expect(await clock.settle(client.describe('billing'))).toMatchObject({ holder: 'a' })
  link.silence()
  await clock.advance(20_000)
  await clock.settle(leadership.renew())
  isCompacted = true
  link.heal()
  await clock.advance(20_000)
  expect(await failure(client.describe('billing'))).toMatchObject({ code: 'TOPIC', setting: 'transactional bit' })
})

test('verify names the cleared bits as an error', async () => {
  await lead()
  const client = clientOf('b', clearingBits(cluster, { covers: () => true, removesMarkers: false }))
  expect(await clock.settle(client.verify())).toContainEqual(
    expect.objectContaining({ severity: 'error', topic: states, found: 'cleared transactional bits' }),
  )
})
