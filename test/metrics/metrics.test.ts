/** The page of a real prom-client registry, for whole clients on the cluster in memory. */
import { Gauge, type OpenMetricsContentType, Registry, register } from 'prom-client'
import { beforeEach, describe, expect, test, vi } from 'vitest'
import type { ClientOptions, CoordinationClient } from '../../src/index.js'
import { collectMetrics, type MetricsOptions } from '../../src/metrics/index.js'
import { debit, joined, outcomes, overwrite, wallet } from '../fleet/durable/wallets.js'
import { join, open } from '../fleet/members.js'
import { receiving, sender } from '../fleet/messages/inboxes.js'
import { add, nameIn, partitionPod } from '../fleet/partitions/pods.js'
import { copy, lead } from '../fleet/shards/leaders.js'
import { createTopics, openTransaction } from '../support/input-topic.js'
import { warningsTo } from '../support/logger.js'
import { clock, cluster, failure, newClient, pause, record, useCluster, withOrders } from '../support/memory.js'
import { scrape } from './scrape.js'

useCluster(withOrders)

let registry: Registry
let events: object[]
let warnings: string[]
beforeEach(() => {
  registry = new Registry()
  events = []
  warnings = []
})

function member(memberId: string, options: Partial<MetricsOptions> = {}, kafka: ClientOptions['kafka'] = cluster) {
  const logger = { ...warningsTo(warnings), debug: (fields: object) => events.push(fields) }
  const client = newClient({ kafka, memberId, logger, leaseMs: 6_000 })
  collectMetrics({ client, registry, ...options })
  return client
}

test('a scrape collects the roles once for all gauges, and the next one collects them again', async () => {
  const client = member('a')
  const leadership = await clock.settle(client.acquire('r'))
  const health = vi.spyOn(client, 'health')
  expect(await scrape(registry)).toMatchObject({ 'mandate_held{role="r"}': 1, 'mandate_healthy{role="r"}': 1 })
  expect(health).toHaveBeenCalledTimes(1)
  await clock.settle(leadership.resign())
  expect(await registry.metrics()).not.toMatch(/^mandate_held/m)
  expect(health).toHaveBeenCalledTimes(2)
})

describe('a role', () => {
  test('shows its leader, its standby and the hand-over between them', async () => {
    const other = new Registry()
    const leadership = await clock.settle(member('a').acquire('r'))
    const standby = member('b', { registry: other })
    await clock.settle(standby.tryAcquire('r'))
    await failure(standby.acquire('r', { signal: AbortSignal.abort() }))
    const next = standby.acquire('r')
    await clock.settle(leadership.renew())
    await clock.advance(500)
    expect(await scrape(registry)).toMatchObject({
      'mandate_held{role="r"}': 1,
      'mandate_term{role="r"}': Number(leadership.term),
      'mandate_lease_remaining_seconds{role="r"}': expect.closeTo(leadership.remainingMs() / 1_000),
      'mandate_renewal_duration_seconds_count{role="r"}': 1,
    })
    expect(await scrape(other)).toMatchObject({ 'mandate_held{role="r"}': 0, 'mandate_healthy{role="r"}': 1 })
    await clock.settle(Promise.all([leadership.resign(), next]))
    expect(await registry.metrics()).not.toMatch(/^mandate_(held|term)/m)
    expect(await scrape(other)).toMatchObject({
      'mandate_acquisitions_total{role="r",outcome="won"}': 1,
      'mandate_acquisitions_total{role="r",outcome="taken"}': 1,
      'mandate_acquisitions_total{role="r",outcome="aborted"}': 1,
      'mandate_handover_duration_seconds_bucket{le="0.25",role="r"}': 1,
      'mandate_failover_duration_seconds_count{role="r"}': 0,
      'mandate_failed_terms_total{role="r",reason="abandoned"}': 0,
    })
  })

  test('shows a loss, and a failover that took a lease', async () => {
    const link = cluster.link()
    await clock.settle(member('a', {}, link).acquire('r'))
    const next = member('b').acquire('r')
    await clock.advance(3_000)
    link.silence()
    await clock.settle(next)
    await clock.advance(6_000)
    expect(await scrape(registry)).toMatchObject({
      'mandate_held{role="r"}': 1,
      'mandate_healthy{role="r"}': 0,
      'mandate_late_renewals_total{role="r"}': 1,
      'mandate_losses_total{role="r",reason="lease_expired"}': 1,
      'mandate_losses_total{role="r",reason="fenced"}': 0,
      'mandate_failover_duration_seconds_sum{role="r"}': expect.closeTo(6, 0),
      'mandate_failed_terms_total{role="r",reason="abandoned"}': 1,
    })
  })

  test('counts the abandoned term of a process that it replaces under the same member id', async () => {
    const link = cluster.link()
    await clock.settle(member('a', { registry: new Registry() }, link).acquire('r'))
    link.cut()
    await clock.settle(member('a').acquire('r'))
    expect(await scrape(registry)).toMatchObject({ 'mandate_failed_terms_total{role="r",reason="abandoned"}': 1 })
  })

  test('counts a function that throws or times out, but not one that returns or is told to stop', async () => {
    const client = member('a')
    await failure(client.lead('r', () => Promise.reject(new Error('Broken'))))
    await failure(client.lead('r', () => new Promise(() => {}), { progressTimeoutMs: 10_000 }))
    await clock.settle(client.lead('r', async () => 'done'))
    const stop = new AbortController()
    const stops = async (): Promise<void> => {
      stop.abort()
      throw new Error('Stopped')
    }
    await clock.settle(client.lead('r', stops, { signal: stop.signal }))
    expect(await scrape(registry)).toMatchObject({
      'mandate_acquisitions_total{role="r",outcome="won"}': 4,
      'mandate_failed_terms_total{role="r",reason="error"}': 2,
      'mandate_failed_terms_total{role="r",reason="abandoned"}': 0,
    })
  })

  test('counts calls by outcome, and the records of each commit without the lease', async () => {
    const leadership = await clock.settle(member('a').acquire('r'))
    // The next write carries the lease.
    await clock.advance(1_500)
    await clock.settle(Promise.all(['1', '2', '3'].map((value) => leadership.send(record(value)))))
    await clock.settle(leadership.transact((transaction) => transaction.send(record('4'))))
    await clock.settle(leadership.renew())
    await failure(leadership.transact(() => Promise.reject(Object.assign(new Error('no'), { code: 'ORDER_17' }))))
    cluster.rule({ api: 'EndTxn', times: 100 }, { do: 'dropAnswer' })
    await failure(leadership.send(record('5')))
    expect(events).toContainEqual(expect.objectContaining({ event: 'transaction', outcome: 'unknown' }))
    expect(await scrape(registry)).toMatchObject({
      'mandate_guarded_writes_total{role="r",outcome="committed"}': 4,
      'mandate_guarded_writes_total{role="r",outcome="error"}': 1,
      'mandate_guarded_writes_total{role="r",outcome="commit_unknown"}': 1,
      'mandate_guarded_write_duration_seconds_count{role="r"}': 4,
      'mandate_transaction_records_count{role="r"}': 2,
      'mandate_transaction_records_sum{role="r"}': 4,
    })
  })
})

test('a standby shows each series at 0 that it raises as a leader, so that `increase` sees the first event', async () => {
  const schedule = (client: CoordinationClient) =>
    void client.schedule('job', '* * * * * *', async () => undefined, { missed: 'skip' })
  const link = cluster.link()
  const first = member('a', { registry: new Registry() }, link)
  schedule(first)
  await clock.advance(2_000)
  schedule(member('b'))
  const pod = await join('pod-7', { start: ({ name }) => (name === 'bad' ? JSON.parse('') : { owner: '' }) })
  collectMetrics({ client: pod.client, registry })
  const before = await scrape(registry)
  link.cut()
  await failure(pod.fleet.open('bad'))
  await failure((await open(pod)).send({ topic: 'missing', messages: [{ value: '1' }] }))
  await clock.advance(15_000)
  await clock.settle(pod.fleet.leave())
  const raised = Object.entries(await scrape(registry)).flatMap(([series, value]) =>
    series.includes('_total{') && value !== before[series] ? [series] : [],
  )
  expect(raised).toEqual(
    expect.arrayContaining([
      'mandate_runs_total{role="job",outcome="skipped",reason="no-leader"}',
      'mandate_guarded_writes_total{role="tenants/*",outcome="refused"}',
      'mandate_entity_steps_total{fleet="tenants",step="start",outcome="error"}',
      'mandate_entity_steps_total{fleet="tenants",step="release",outcome="vacated"}',
    ]),
  )
  expect(raised.filter((series) => before[series] !== 0)).toEqual([])
})

test('a fleet counts the entities of a dead member until it is evicted', async () => {
  const [link, ownLink] = [cluster.link(), cluster.link()]
  const dying = await join('pod-1', { placement: 'here' }, link)
  for (const name of ['a', 'b', 'c']) await open(dying, name)
  collectMetrics({ client: (await join('pod-2', {}, ownLink)).client, registry })
  const orphans = async () => (await scrape(registry))['mandate_fleet_orphaned_entities{fleet="tenants"}']
  await clock.advance(2_000)
  expect(await orphans()).toBe(0)
  link.cut()
  ownLink.silence()
  await clock.advance(45_000)
  expect(await orphans()).toBe(3)
  ownLink.heal()
  await clock.advance(90_000)
  expect(await orphans()).toBe(0)
})

test('a fleet shows its load, and that it is saturated and stranded', async () => {
  const pod = await join('pod-7', { load: () => 0.95 })
  collectMetrics({ client: pod.client, registry })
  await open(pod)
  for (const flag of [0, 1]) {
    await clock.advance(21_000)
    expect(await scrape(registry)).toMatchObject({
      'mandate_fleet_load{fleet="tenants"}': 0.95,
      'mandate_fleet_saturated{fleet="tenants"}': flag,
      'mandate_fleet_stranded{fleet="tenants"}': flag,
    })
  }
})

test('a member that was decommissioned is no longer saturated', async () => {
  const { client, fleet } = await join('pod-7', { load: () => 1 })
  collectMetrics({ client, registry })
  await clock.advance(36_000)
  await clock.settle(fleet.drain('pod-7', { forGood: true, keepServing: false }))
  await clock.advance(11_000)
  expect((await scrape(registry))['mandate_fleet_saturated{fleet="tenants"}'] ?? 0).toBe(0)
})

test('a fleet shows its entities and the oldest unserved one, and names neither them nor its member', async () => {
  const pod = await join('pod-7', { start: ({ name }) => (name === 'hung' ? new Promise(() => {}) : { owner: '' }) })
  collectMetrics({ client: pod.client, registry })
  await clock.settle((await open(pod, 'acme')).send(record('1')))
  void pod.fleet.open('hung').catch(() => undefined)
  await clock.advance(5_000)
  expect(await scrape(registry)).toMatchObject({
    'mandate_fleet_healthy{fleet="tenants"}': 1,
    'mandate_fleet_entities{fleet="tenants"}': 2,
    'mandate_fleet_oldest_unserved_seconds{fleet="tenants"}': expect.closeTo(5, 0),
    'mandate_entity_steps_total{fleet="tenants",step="claim",outcome="won"}': 2,
    'mandate_entity_steps_total{fleet="tenants",step="start",outcome="done"}': 1,
    'mandate_guarded_writes_total{role="tenants/*",outcome="committed"}': 1,
  })
  expect(await registry.metrics()).not.toMatch(/pod-7|acme|hung/)
  await clock.advance(30_000)
  expect(await scrape(registry)).toMatchObject({
    'mandate_fleet_healthy{fleet="tenants"}': 0,
    'mandate_healthy{role="tenants/*"}': 1,
  })
  await clock.settle(pod.fleet.leave({ timeoutMs: 1_000 }))
  expect(await registry.metrics()).not.toMatch(/^mandate_fleet/m)
})

test('the reader of a shard counts as waiting while a transaction holds it up', async () => {
  createTopics(1)
  const end = await openTransaction('other', { partition: 0, values: ['1'] })
  collectMetrics({ client: lead('reader', 1, copy).client, registry })
  await clock.advance(20_000)
  const series = 'mandate_shard_readers_waiting{fleet="billing",reason="open-transaction"}'
  expect((await scrape(registry))[series]).toBe(1)
  await end(true)
  await clock.advance(2_000)
  expect((await scrape(registry))[series]).toBe(0)
})

test('a durable fleet counts its loads, its updates and its indexed keys, and another fleet has none of them', async () => {
  const pod = await joined('a', { partitions: 1 })
  for (const { client } of [pod, await join('b')]) collectMetrics({ client, registry })
  const steps = (step: string, outcome: string) =>
    `mandate_entity_steps_total{fleet="wallets",step="${step}",outcome="${outcome}"}`
  const keys = 'mandate_fleet_indexed_keys{fleet="wallets"}'
  const before = await scrape(registry)
  await overwrite('bad', 'no JSON', 0)
  const [acme, bad] = [await wallet(pod), await wallet(pod, 'bad')]
  await outcomes([acme.update(debit(1)), acme.update(() => pause(200)), acme.update(debit(500)), bad.update(debit(1))])
  await clock.advance(1_000)
  const counted = {
    [steps('load', 'done')]: 2,
    [steps('update', 'done')]: 2,
    [steps('update', 'error')]: 1,
    [steps('update', 'schema')]: 1,
    // The two entities, and the partition count.
    [keys]: 3,
  }
  const after = await scrape(registry)
  expect(before).toMatchObject(Object.fromEntries(Object.keys(counted).map((series) => [series, 0])))
  expect(after).toMatchObject(counted)
  expect(after['mandate_entity_step_duration_seconds_count{fleet="wallets",step="load"}']).toBe(2)
  expect(after['mandate_entity_step_duration_seconds_sum{fleet="wallets",step="update"}']).toBeGreaterThanOrEqual(0.2)
  expect(
    Object.keys(after).filter((series) =>
      /tenants.*"(load|update)"|(indexed|cached).*tenants|fleet_partitions|_message|_stuck_/.test(series),
    ),
  ).toEqual([])
})

test('messages are counted, and ten stuck entities are named until they recover', async () => {
  let isBroken = true
  const receive = (): void => {
    if (isBroken) throw new Error('Broken')
  }
  const [a, leader] = [await receiving('a', { receive }), await sender()]
  collectMetrics({ client: a.client, registry })
  const names = Array.from({ length: 12 }, (_, index) => `e${index}`)
  const timer = a.fleet.message('later', 1, { afterMs: 3_600_000 })
  await clock.settle(leader.send([timer, ...names.map((name) => a.fleet.message(name, 1))]))
  async function gaugesAfter(ms: number): Promise<object> {
    await clock.advance(ms)
    const page = await scrape(registry)
    const [pending, seconds, stuck] = ['pending_messages', 'oldest_due_message_seconds', 'stuck_entities'].map(
      (name) => page[`mandate_fleet_${name}{fleet="wallets"}`],
    )
    const named = Object.keys(page).filter((series) => series.startsWith('mandate_fleet_stuck_entity{'))
    return { pending, seconds, stuck, named }
  }
  expect(await gaugesAfter(5_000)).toEqual({
    pending: 13,
    seconds: expect.closeTo(5, 0),
    stuck: 12,
    named: Array(10).fill(expect.stringMatching(/\{fleet="wallets",entity="e\d+"\}$/)),
  })
  isBroken = false
  expect(await gaugesAfter(15_000)).toEqual({ pending: 1, seconds: 0, stuck: 0, named: [] })
})

test.each(['leave', 'close'])('the gauges of messages keep no value after %s', async (end) => {
  const { client, fleet } = await receiving('a', { receive: () => Promise.reject(new Error('Broken')) })
  collectMetrics({ client, registry })
  await clock.settle((await sender()).send([fleet.message('acme', 1)]))
  await clock.advance(10_000)
  const raised = async (): Promise<readonly unknown[]> =>
    Object.entries(await scrape(registry)).filter(
      ([name, value]) => /^mandate_fleet_.*(message|stuck)/.test(name) && value !== 0,
    )
  expect(await raised()).toHaveLength(4)
  await clock.settle(end === 'leave' ? fleet.leave() : client.close())
  expect(await raised()).toEqual([])
})

test('a fleet that is owned by partition shows the partitions, keys and cached values of this member alone', async () => {
  const [a, b] = [partitionPod('a'), partitionPod('b')]
  await clock.settle(a.fleet.join())
  await clock.settle(Promise.all([0, 1, 2, 3].map((partition) => add(a, nameIn(partition), 1))))
  collectMetrics({ client: a.client, registry })
  const gauges = async (): Promise<number[]> => {
    await clock.advance(2_000)
    const page = await scrape(registry)
    const names = ['partitions', 'entities', 'indexed_keys', 'cached_bytes']
    return names.map((name) => page[`mandate_fleet_${name}{fleet="wallets"}`] ?? Number.NaN)
  }
  const alone = await gauges()
  await clock.settle(b.fleet.join())
  const shared = await gauges()
  // The topic's layout has two keys in the partition 0.
  expect([alone.slice(0, 3), shared.slice(0, 3)]).toEqual([
    [4, 4, 6],
    [2, 2, 4],
  ])
  expect(shared[3]).toBeGreaterThan(0)
  expect(shared[3]).toBeLessThan(alone[3] ?? 0)
})

describe('the label of roles', () => {
  test('has at most a hundred values, and one for the rest', async () => {
    const client = member('a')
    const signal = AbortSignal.abort()
    await Promise.allSettled(Array.from({ length: 300 }, (_, index) => client.acquire(`job-${index}`, { signal })))
    expect(new Set((await registry.metrics()).match(/role="[^"]*"/g)).size).toBe(101)
    expect(await scrape(registry)).toMatchObject({
      'mandate_acquisitions_total{role="(other)",outcome="aborted"}': 200,
    })
    expect(warnings).toEqual([expect.stringContaining('group roles with roleLabel')])
  })

  test.each([
    ['groups them', () => 'job', 'job'],
    ['throws', () => JSON.parse(''), '(other)'],
    ['gives no text', () => JSON.parse('null'), '(other)'],
  ])('takes a function that %s', async (_, roleLabel, label) => {
    const client = member('a', { roleLabel })
    await clock.settle(Promise.all([client.acquire('job-1'), client.acquire('job-2')]))
    expect(await scrape(registry)).toMatchObject({ [`mandate_held{role="${label}"}`]: 2 })
  })

  test('applies roleLabel in every metric that has a role', async () => {
    const labelled = (id: string, kafka?: ClientOptions['kafka']) => member(id, { roleLabel: () => 'job' }, kafka)
    const link = cluster.link()
    const first = await clock.settle(labelled('a').acquire('job-1'))
    const second = labelled('b', link).acquire('job-1')
    await clock.settle(first.send(record('1')))
    await clock.advance(500)
    const before = await scrape(registry)
    await clock.settle(Promise.all([first.resign(), second]))
    const client = labelled('c')
    const third = client.acquire('job-1')
    await clock.advance(3_000)
    link.silence()
    await clock.settle(third)
    await clock.advance(10_000)
    await failure(client.lead('job-2', () => Promise.reject(new Error('Broken'))))
    let runs = 0
    void client.schedule('job-3', '* * * * * *', () => (runs++ === 0 ? pause(1) : new Promise(() => {})))
    void client.schedule('job-4', '@yearly', async () => undefined)
    await clock.advance(30_000)
    await clock.settle(client.pause('job-4'))
    await clock.advance(1_000)

    const withRole = registry.getMetricsAsArray().filter((one) => Reflect.get(one, 'labelNames').includes('role'))
    const series = [before, await scrape(registry)].flatMap(Object.entries).filter(([name]) => name.includes('role='))
    expect(series.filter(([name]) => !name.includes('role="job"'))).toEqual([])
    // A metric that this test leaves at 0 could still ignore the label.
    const isRaised = (metric: string) => series.some(([name, value]) => name.startsWith(metric) && value > 0)
    expect(withRole.length).toBeGreaterThan(10)
    expect(withRole.map(({ name }) => name).filter((name) => !isRaised(name))).toEqual([])
  })
})

describe('a registry', () => {
  test('serves clients that come and go, and counts each once', async () => {
    const first = member('a')
    collectMetrics({ client: first, registry })
    await clock.settle(first.acquire('r'))
    await clock.settle(first.depose('r'))
    await clock.advance(3_000)
    await clock.settle(first.close())
    await clock.settle(member('b').acquire('r'))
    expect(await scrape(registry)).toMatchObject({
      'mandate_held{role="r"}': 1,
      'mandate_healthy{role="r"}': 1,
      'mandate_acquisitions_total{role="r",outcome="won"}': 2,
      // Nobody was waiting when the role became free.
      'mandate_handover_duration_seconds_count{role="r"}': 0,
    })
    expect(register.getMetricsAsArray()).toEqual([])
  })

  test('may be cleared, and may speak OpenMetrics', async () => {
    const other = new Registry<OpenMetricsContentType>()
    other.setContentType(Registry.OPENMETRICS_CONTENT_TYPE)
    const client = member('a', { registry: other })
    other.clear()
    collectMetrics({ client, registry: other })
    await clock.settle(client.acquire('r'))
    expect(await scrape(other)).toMatchObject({ 'mandate_acquisitions_total{role="r",outcome="won"}': 1 })
  })

  test('is left alone if it has the metrics of another copy of the package', () => {
    new Gauge({ name: 'mandate_held', help: 'Of another copy.', registers: [registry] })
    expect(() => member('a')).toThrow('second copy of this package')
    expect(registry.getMetricsAsArray()).toHaveLength(1)
  })
})

test.each<object>([{ registry: {} }, { client: {} }, { roleLabel: 'job' }, { prefix: 'x' }])(
  '%j is refused',
  (options) => {
    expect(() => member('a', options)).toThrow(
      expect.objectContaining({ code: 'CONFIG', option: Object.keys(options)[0] }),
    )
  },
)
