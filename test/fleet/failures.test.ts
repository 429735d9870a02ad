/** What goes wrong around a fleet, and how it is reported or fixed. On the cluster in memory. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { describe, expect, test } from 'vitest'
import type { FleetOptions } from '../../src/fleet/index.js'
import { Fleet } from '../../src/fleet/index.js'
import { encodeFleetKey } from '../../src/format/fleet/key.js'
import { parseEntityName } from '../../src/format/fleet/names.js'
import { parseMemberId } from '../../src/format/names.js'
import { rolePartition } from '../../src/format/partition.js'
import { diagnosticChannelName } from '../../src/telemetry/diagnostics.js'
import { MemoryCluster } from '../../src/testing/memory/cluster.js'
import type { ArrivedRequest } from '../../src/testing/memory/fault-rules.js'
import { rounds } from '../support/form.js'
import { clock, cluster, failure, newClient, record, useCluster, values, withOrders } from '../support/memory.js'
import { fleet } from './fleet-member.js'
import { join, open } from './members.js'

useCluster(withOrders)

describe('an option that cannot be used is refused before any request, and named', () => {
  const make = (options: Partial<FleetOptions<undefined>>, memberId = 'one') => {
    const client = newClient({ memberId })
    return () => new Fleet({ client, name: 'tenants', ...options })
  }

  test.each(['http://0.0.0.0:3000', 'http://0:3000', 'http://[::]:3000', 'http://*:3000', 'pod-1:3000', ''])(
    'the address %j',
    (address) => {
      expect(make({ address })).toThrow(expect.objectContaining({ code: 'CONFIG', option: 'address' }))
    },
  )

  test.each([
    ['http://fd00::7:3000', 'in brackets'],
    ['https://2001:db8:0:0:0:0:0:7', 'in brackets'],
    ['fd00::7', 'in brackets'],
    ['http://::ffff:10.0.0.7:3000', 'in brackets'],
    ['http://[fe80::7%eth0]:3000', 'without %'],
    ['ws://10.0.0.7:3000', 'write http:// for ws://'],
    ['wss://10.0.0.7:3000', 'write https:// for wss://'],
    ['10.0.0.7:3000', 'begin it with http://'],
    ['[fd00::7]:3000', 'begin it with http://'],
  ])('the address %j, with a remedy', (address, remedy) => {
    expect(make({ address })).toThrow(remedy)
  })

  test('names that are too long together', async () => {
    const name = 'f'.repeat(200)
    expect(make({ name }, 'm'.repeat(49))).toThrow(/member id .* the limit is 48 \(249 minus the prefix /)
    expect(make({ name }, 'm'.repeat(48))).not.toThrow()
    const one = await join('one')
    expect(await failure(one.fleet.open('e'.repeat(242)))).toMatchObject({ code: 'CONFIG', option: 'entity' })
    const handle = await open(one, 'e'.repeat(241))
    await clock.settle(handle.send(record('of a long name')))
  })
})

test('of two processes with one member id the later one stays', async () => {
  const earlier = await join('one')
  const handle = await open(earlier)
  const later = await join('one')
  await clock.advance(100)
  expect(handle.signal.reason).toMatchObject({ code: 'SUPERSEDED' })
  expect(earlier.fleet.health().isReady).toBe(false)
  expect(await failure(earlier.fleet.open('another'))).toMatchObject({ code: 'SUPERSEDED' })
  expect(await failure(earlier.fleet.join())).toMatchObject({ code: 'SUPERSEDED' })
  expect(earlier.fleet.health().isHealthy).toBe(false)
  await open(later)
  await clock.advance(60_000)
  expect(later.fleet.health().isReady).toBe(true)
  expect(later.starts).toEqual([{ name: 'acme', last: { memberId: 'one', isClean: false } }])
})

test('callers wait for a `start` that hangs no longer than a lease, and `health` names the entity', async () => {
  const one = await join('one', { start: () => new Promise(() => undefined) })
  const from = clock.monotonicNow()
  expect(await failure(one.fleet.open('acme'))).toMatchObject({ code: 'NOT_OWNER', reason: 'moving' })
  expect(clock.monotonicNow() - from).toBeLessThan(31_000)
  await clock.advance(1_000)
  expect(one.fleet.health()).toMatchObject({
    isReady: true,
    isHealthy: false,
    problem: expect.stringContaining('acme'),
  })
})

test('a caller that gives up before the entity is claimed leaves no claim behind', async () => {
  const one = await join('one', { placement: 'here' })
  const two = await join('two', { placement: 'here' })
  for (let ms = 0; ms < 12; ms++) {
    const entity = `after ${ms} ms`
    const timeout = new AbortController()
    const given = one.fleet.open(entity, { signal: timeout.signal }).then(
      () => undefined,
      (error: unknown) => error,
    )
    await clock.advance(ms)
    timeout.abort(new Error('gone'))
    const error = await given
    // It may have got the handle in time, or begun with `start`. Then the entity goes idle in order.
    if (error === undefined || one.starts.some(({ name }) => name === entity)) continue
    expect(String(error)).toBe('Error: gone')
    await clock.advance(100)
    await open(two, entity)
  }
  expect(two.starts.length).toBeGreaterThan(0)
})

test('rows that a Kafka tool deletes are reported and written again, so that compaction keeps the owners', async () => {
  const reasons: string[] = []
  const note = (message: unknown): void => void reasons.push(Object(message).reason)
  subscribe(diagnosticChannelName('foreign-record'), note)
  const one = await join('one')
  const handle = await open(one)
  const topic = '__coordination_fleet'
  const partition = rolePartition(fleet, 16)
  const keys = [
    encodeFleetKey({ kind: 'entity', fleet, entity: parseEntityName(fleet, 'acme') }),
    encodeFleetKey({ kind: 'member', fleet, member: parseMemberId('one') }),
  ]
  const before = cluster.committed(topic).length
  for (const key of keys) {
    const records = [{ key, value: null, headers: [], timestamp: 0n }]
    cluster.append(topic, partition, { records, producerId: -1n, producerEpoch: -1, transactional: false })
  }
  await clock.advance(1_000)
  const newest = keys.map((key) => cluster.committed(topic).findLast((row) => row.key?.equals(key)))
  expect(newest.map((row) => row?.value === null)).toEqual([false, false])
  expect(cluster.committed(topic).length).toBe(before + 4)
  unsubscribe(diagnosticChannelName('foreign-record'), note)
  expect(reasons).toEqual([expect.stringContaining("entity 'acme'"), expect.stringContaining("member 'one'")])
  await clock.settle(handle.send(record('goes on')))
  await clock.advance(5)
  expect(values()).toEqual(['goes on'])
  const two = await join('two')
  expect(await failure(two.fleet.open('acme'))).toMatchObject({ code: 'NOT_OWNER', owner: 'one' })
})

test('a process that may not evict other members is no member', async () => {
  const ofAll = ({ request }: ArrivedRequest) => request.api === 'EndTxn' && request.transactionalId === 'tenants/'
  cluster.rule({ when: ofAll }, { do: 'answer', errorCode: 53 })
  const error = await failure(join('one'))
  expect(error).toMatchObject({
    code: 'UNAUTHORIZED',
    operation: 'Write',
    resource: expect.stringContaining("'tenants/'"),
  })
  const two = await join('two')
  await open(two)
})

describe('the fleet topic', () => {
  const topic = '__coordination_fleet'

  test('is named when it is missing and may not be made', async () => {
    const client = newClient({ createTopic: false })
    const joining = new Fleet({ client, name: 'tenants', address: 'http://one:3000' }).join()
    expect(await failure(joining)).toMatchObject({ code: 'TOPIC', topic })
  })

  test('is named when it has wrong settings', async () => {
    cluster.createTopic(topic, { partitions: 3 })
    expect(await failure(join('one'))).toMatchObject({ code: 'TOPIC', topic, setting: expect.any(String) })
  })

  test('ends all handles when it is deleted', async () => {
    const one = await join('one')
    const handle = await open(one)
    cluster.deleteTopic(topic)
    await clock.advanceUntil(() => handle.signal.aborted, 30_000)
    expect(handle.signal.reason).toMatchObject({ code: 'TOPIC', topic })
    expect(await failure(one.fleet.open('acme'))).toMatchObject({ code: 'TOPIC' })
    expect(one.fleet.health()).toMatchObject({ isReady: false, problem: expect.stringContaining(topic) })
  })

  test('takes no records of an entity', async () => {
    const handle = await open(await join('one'))
    expect(await failure(handle.send({ topic, messages: [{ value: 'x' }] }))).toMatchObject({ code: 'CONFIG' })
  })
})

test('a topic with one replica is reported at the first write', async () => {
  const three = new MemoryCluster({ runtime: clock, brokers: 3 })
  three.createTopic('poor', { partitions: 1, replicationFactor: 1 })
  three.createTopic('sound', { partitions: 1, replicationFactor: 3 })
  const one = await join('one', {}, three)
  const handle = await open(one)
  for (const topic of ['sound', 'poor', 'poor']) await clock.settle(handle.send({ topic, messages: [{ value: 'x' }] }))
  expect(one.warnings).toEqual([expect.stringContaining("Topic 'poor' has one replica")])
})

test('names that differ in case or escapes stay different entities over restarts', async () => {
  const names = ['a b', 'a/b', 'a%2Fb', 'a?b#c', 'A', 'a', 'ä']
  for (let restart = 0; restart <= 3; restart++) {
    const one = await join('one', { finish: ({ name }) => name })
    for (const name of names) await (await open(one, name)).close()
    expect(one.starts.map(({ name, last }) => (restart === 0 ? name : last?.note))).toEqual(names)
    await clock.settle(one.client.close())
  }
})

test.each(['here', 'count'] as const)(
  'six members that open one entity as they join start it once (%s)',
  async (placement) => {
    for (let round = 0; round < rounds(1, 30); round++) {
      const started: string[] = []
      const clients = [...'abcdef'].map((memberId) => newClient({ memberId }))
      const opens = clients.map(async (client) => {
        const start = () => started.push(client.memberId)
        const member = new Fleet({
          client,
          name: `round-${round}`,
          address: `http://${client.memberId}`,
          placement,
          start,
        })
        await member.join()
        return await member.open('main').then(
          () => 'opened',
          (error: unknown) => Object(error).code,
        )
      })
      expect((await clock.settle(Promise.all(opens))).sort()).toEqual([...Array(5).fill('NOT_OWNER'), 'opened'])
      expect(started).toHaveLength(1)
      await clock.settle(Promise.all(clients.map((client) => client.close())))
    }
  },
)
