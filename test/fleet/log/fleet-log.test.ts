/** The log of a fleet as a client reads it, on the cluster in memory. */
import { describe, expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import type { FleetLog } from '../../../src/fleet/log/fleet-log.js'
import { openFleetLog } from '../../../src/fleet/log/fleet-log.js'
import { sessionOf } from '../../../src/fleet/log/fleet-view.js'
import type { FleetKey } from '../../../src/format/fleet/key.js'
import type { FleetName } from '../../../src/format/fleet/names.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import type { CoordinationClient } from '../../../src/index.js'
import { termOf } from '../../../src/roles/term/leadership.js'
import type { TableListener } from '../../../src/topics/table/table-view.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'
import { entityRecord, FleetMember, fleet, memberRecord } from '../fleet-member.js'

const topic = '__coordination_fleet'
const entity = parseEntityName(fleet, 'acme')

useCluster({ timings: { markerMs: 20 } })

const clientOf = (memberId: string, options: object = {}): CoordinationClient => newClient({ memberId, ...options })

const deadline = (ms = 10_000): { expiresAt: number } => ({ expiresAt: clock.monotonicNow() + ms })

function open(client: CoordinationClient, name: FleetName = fleet, create = true): Promise<FleetLog> {
  return clock.settle(openFleetLog(internalsOf(client).services, name, { create }, deadline()))
}

const join = (memberId: string): Promise<FleetMember> => clock.settle(FleetMember.join(clientOf(memberId)))

function listenTo(log: FleetLog): { readonly told: string[]; readonly unlisten: () => void } {
  const told: string[] = []
  const listener: TableListener<FleetKey> = {
    changed: (keys) => told.push(`changed ${keys?.map(({ kind }) => kind).join(' ')}`),
    hidden: (keys) => told.push(`hidden ${keys.map(({ kind }) => kind).join(' ')}`),
    ended: ({ code }) => told.push(`ended ${code}`),
  }
  return { told, unlisten: log.listen(listener) }
}

describe('opening', () => {
  test('makes the topic like that of the coordination', async () => {
    const log = await open(clientOf('one'))
    expect({ topic: log.topic, view: log.view.entities.newest.size }).toEqual({ topic, view: 0 })
    expect(cluster.batches(topic, 15)).toEqual([])
    const named = await open(clientOf('two', { topic: 'mine' }))
    expect(named.topic).toBe('mine_fleet')
  })

  test('makes no topic for a process that only reads, nor against `createTopic`', async () => {
    await expect(open(clientOf('one'), fleet, false)).rejects.toMatchObject({ code: 'TOPIC', setting: 'existence' })
    cluster.createTopic('__coordination_state', { configs: { 'cleanup.policy': 'compact' } })
    await expect(open(clientOf('one', { createTopic: false }))).rejects.toMatchObject({ code: 'TOPIC', topic })
  })

  test('refuses a topic with another number of partitions, in which fleets would lie elsewhere', async () => {
    cluster.createTopic(topic, { partitions: 12, configs: { 'cleanup.policy': 'compact' } })
    const misfit = { code: 'TOPIC', setting: 'partitions', found: '12', wanted: '16' }
    await expect(open(clientOf('one'))).rejects.toMatchObject(misfit)
  })

  test('ends with the client, and leaves no timer behind', async () => {
    const client = clientOf('one')
    const log = await open(client)
    await clock.settle(client.close())
    await expect(log.readToEnd(deadline())).rejects.toMatchObject({ code: 'CLOSED' })
    await clock.advance(60_000)
    expect(clock.pendingTimers).toBe(0)
  })
})

describe('reading', () => {
  test('shows the rows of others once their markers were read, and until then their keys', async () => {
    const [one, other] = [await join('one'), await join('other')]
    expect(sessionOf(other.log.view, parseMemberId('one'))).toBe(one.session)
    const { told } = listenTo(other.log)
    let offset = -1n
    const { session, client } = one
    const written = termOf(one.leadership).producer.runTransaction(async (transaction, within) => {
      const records = [entityRecord(entity, { client, session })]
      const [offsets] = await transaction.send([{ topic, partition: one.log.partition, records }], within)
      offset = offsets?.[0] ?? -1n
    })
    await clock.settle(written)
    await clock.settle(other.log.readTo(offset, deadline()))
    const { producerId } = one.leadership.token
    expect([...other.log.openRows()].map((row) => ({ offset: row.offset, producerId: row.producerId }))).toEqual([
      { offset, producerId },
    ])
    expect({ owner: other.log.ownerOf(entity), told }).toEqual({ owner: undefined, told: [] })
    await clock.settle(other.log.readMarker(producerId, offset, deadline()))
    expect(other.log.ownerOf(entity)).toEqual({ member: 'one', session, term: offset })
    expect({ open: [...other.log.openRows()], told }).toEqual({ open: [], told: ['changed entity'] })
  })

  test('to an end that was asked for now, past the open transactions of others', async () => {
    const [one, other] = [await join('one'), await join('other')]
    const { partition } = one.log
    const hanging = termOf(one.leadership).producer.runTransaction(async (transaction, within) => {
      await transaction.send([{ topic, partition, records: [memberRecord(one.client)] }], within)
      await new Promise(() => undefined)
    })
    hanging.catch(() => undefined)
    await clock.advance(50)
    const offset = await clock.settle(other.write([memberRecord(other.client)]))
    expect((await clock.settle(one.log.readToEnd(deadline()))).end).toBeGreaterThan(offset)
    expect(sessionOf(one.log.view, parseMemberId('other'))).toBe(offset)
  })

  test('of two fleets by one client does not make one wait for the other', async () => {
    const client = clientOf('one')
    const other = parseFleetName('devices')
    const logs = [await open(client), await open(client, other)]
    await clock.advance(1_000)
    const startedAt = clock.monotonicNow()
    const writer = await join('writer')
    await clock.settle(logs[0]?.readTo(writer.session, deadline()) ?? Promise.reject())
    expect(clock.monotonicNow() - startedAt).toBeLessThan(1_000)
    // A log that is opened again does not wait behind the poll of the one before it.
    logs[1]?.close()
    await open(client, other)
    expect(clock.monotonicNow() - startedAt).toBeLessThan(1_000)
  })

  test('that paused for longer than tombstones are kept begins anew, and shows the old view until then', async () => {
    cluster.createTopic(topic, {
      partitions: 16,
      configs: {
        'cleanup.policy': 'compact',
        'delete.retention.ms': '8000',
        'message.timestamp.type': 'LogAppendTime',
      },
    })
    const one = await join('one')
    await clock.settle(one.claim(entity))
    const reader = await open(clientOf('reader'))
    const { told } = listenTo(reader)
    clock.leap(4_000)
    await clock.settle(one.release(entity))
    await clock.settle(reader.readToEnd(deadline()))
    expect(told).toContain('changed undefined')
    expect(reader.ownerOf(entity)).toBeUndefined()
  })
})

test('a row that somebody wrote outside a transaction changes nothing, and is reported to whoever has to write the row again', async () => {
  const one = await join('one')
  await clock.settle(one.claim(entity))
  const { told, unlisten } = listenTo(one.log)
  const forged = entityRecord(entity)
  const batch = { records: [forged], producerId: -1n, producerEpoch: -1, transactional: false }
  cluster.append(topic, one.log.partition, batch)
  await clock.settle(one.log.readToEnd(deadline()))
  expect(one.log.ownerOf(entity)).toMatchObject({ member: 'one' })
  expect(told).toEqual(['hidden entity'])
  unlisten()
  cluster.append(topic, one.log.partition, batch)
  await clock.settle(one.log.readToEnd(deadline()))
  expect(told).toEqual(['hidden entity'])
})

test('a topic that was made again ends the log with an error that says so', async () => {
  const log = await open(clientOf('one'))
  const { told } = listenTo(log)
  cluster.deleteTopic(topic)
  cluster.createTopic(topic, { partitions: 16, configs: { 'cleanup.policy': 'compact' } })
  await clock.advance(20_000)
  expect(told).toEqual(['ended TOPIC'])
  await expect(log.readToEnd(deadline())).rejects.toMatchObject({ code: 'TOPIC', topic, setting: 'topic id' })
})
