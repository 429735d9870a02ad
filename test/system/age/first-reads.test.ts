/** A first read that takes longer than every timeout, on a cluster in memory whose link gives one batch in half a second. */
import { expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { Fleet } from '../../../src/fleet/index.js'
import type { CoordinationClient } from '../../../src/index.js'
import type { ApiResponse } from '../../../src/kafka/requests/api-table.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { LeaseStore } from '../../../src/leases/index.js'
import { interposed } from '../../support/interposed.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'

const name = 'orders'
const commits = 40
const stateTopic = `__coordination_fleet-${name}`
const patiently = { withinMs: 3_600_000 }
const shortRetention = {
  'cleanup.policy': 'compact',
  'compression.type': 'uncompressed',
  'message.timestamp.type': 'LogAppendTime',
  'delete.retention.ms': '40000',
}

const fleetOf = (client: CoordinationClient) =>
  new Fleet({ client, name, placement: 'here', durable: { initial: () => ({ count: 0 }), partitions: 1 } })

async function update(client: CoordinationClient, times = 1): Promise<number> {
  const fleet = fleetOf(client)
  await fleet.join()
  const entity = await fleet.open('acme')
  let count = 0
  for (let time = 0; time < times; time++) count = await entity.update((state) => ++state.count)
  return count
}

/** Leaves a long log in each of the library's topics. */
async function fill(): Promise<void> {
  await using client = newClient()
  const store = new LeaseStore({ client })
  for (let commit = 1; commit <= commits; commit++) {
    const leadership = await client.acquire(name)
    await leadership.send({ topic: 'input', messages: [{ value: 'first' }] }, { note: String(commit) })
    await leadership.resign()
    await store.heartbeat(name, 'node', 'here', 1_000)
  }
  await update(client, commits)
}

function slowClient(slowTopic?: string) {
  const link = { isFrozen: false, failsEvery: Number.POSITIVE_INFINITY }
  let slowResponses = 0
  const logged: { readonly message: string; readonly fields: Record<string, unknown> }[] = []
  const log = (fields: object, message: string) => void logged.push({ message, fields: { ...fields } })
  const kafka = interposed(cluster, async ({ request }, pass) => {
    const response = await pass()
    const { api, topic, skipsMarkers } = request as { api: string; topic?: string; skipsMarkers?: boolean }
    if (api !== 'Fetch' || skipsMarkers !== true || topic !== (slowTopic ?? topic)) return response
    const { errorCode, partitions } = response as ApiResponse<'Fetch'>
    if (partitions.every(({ batches }) => batches.length <= 2)) return response
    await sleep(clock, 500)
    if (++slowResponses % link.failsEvery === 0) throw new RequestFailure('closed', 'the link broke', { written: true })
    const cut = partitions.map((one) => ({ ...one, batches: one.batches.slice(0, link.isFrozen ? 0 : 1) }))
    return { errorCode, partitions: cut } as typeof response
  })
  const logger = { debug: () => undefined, info: log, warn: log, error: log }
  return { client: newClient({ kafka, logger }), logged, link }
}

useCluster({ topics: ['input'] })

test.each<[string, (client: CoordinationClient) => Promise<unknown>, unknown, string?]>([
  ['describe', async (client) => (await client.describe(name)).state, 'vacant'],
  ['roles', (client) => client.roles(), []],
  ['tryAcquire', async (client) => (await client.tryAcquire(name))?.role, name],
  ['history', async (client) => (await client.history(name)).length, commits],
  ['fleet.history', async (client) => (await fleetOf(client).history('acme')).length, 1],
  ['runs', (client) => client.runs(name), []],
  ['lastNote', async (client) => (await (await client.acquire(name)).lastNote())?.text, String(commits)],
  ['fleet.members', (client) => fleetOf(client).members(), []],
  ['the lease store', (client) => new LeaseStore({ client }).owners(name), []],
  ['update', update, commits + 1, stateTopic],
])('%s waits while the read makes progress', async (_, call, expected, slowTopic) => {
  await clock.settle(fill())
  const { client, logged } = slowClient(slowTopic)
  const startedAt = clock.monotonicNow()
  expect(await clock.settle(call(client), patiently)).toEqual(expected)
  expect(clock.monotonicNow() - startedAt).toBeGreaterThan(35_000)
  expect(logged.filter(({ fields }) => fields.event === undefined)).toEqual([])
  await clock.settle(client.close())
})

test('health and the log say how far the read is, and health stays good', async () => {
  await clock.settle(fill())
  const { client, logged } = slowClient()
  const acquired = client.acquire(name)
  await clock.advance(45_000)
  const reading = [{ topic: '__coordination_state', percent: expect.any(Number), elapsedMs: 45_000 }]
  expect(client.health()).toMatchObject({ isHealthy: true, reading })
  expect(fleetOf(client).health()).toMatchObject({ reading })
  await clock.settle(acquired, patiently)
  expect(client.health().reading).toBeUndefined()
  const percents = logged.filter(({ fields }) => fields.event === 'reading').map(({ fields }) => Number(fields.percent))
  expect(percents).toEqual([...new Set(percents)].sort((a, b) => a - b))
  expect([percents[0], percents.at(-1)]).toEqual([expect.toSatisfy((percent) => percent < 5), 100])
  await clock.settle(client.close())
})

test('a call times out once the read stands still, or at a time that its caller gave', async () => {
  await clock.settle(fill())
  const { client, link } = slowClient()
  await expect(clock.settle(client.describe(name, { timeoutMs: 5_000 }))).rejects.toThrow(
    /within 5000 ms: about \d+ % of topic '__coordination_state' was read/,
  )
  const described = client.describe(name).catch((error: unknown) => error)
  await clock.advance(20_000)
  link.isFrozen = true
  expect(await clock.settle(described, { withinMs: 15_001 })).toMatchObject({ code: 'TRANSPORT' })
  await clock.settle(client.close())
})

test.each([
  ['__coordination_state', (client: CoordinationClient) => client.acquire(name)],
  [stateTopic, update],
])('a read of %s that always outlasts the retention stops, and names the setting', async (topic, call) => {
  cluster.createTopic(topic, { partitions: 1, configs: shortRetention })
  await clock.settle(fill())
  const { client, logged } = slowClient(topic)
  await expect(clock.settle<unknown>(call(client), patiently)).rejects.toMatchObject({
    code: 'TOPIC',
    setting: 'delete.retention.ms',
    message: expect.stringContaining('Raise delete.retention.ms'),
  })
  expect(logged.filter(({ message }) => message.endsWith('reading it again automatically'))).toHaveLength(2)
  await clock.settle(client.close())
})

test('a call times out if errors keep making the read outlast the retention', async () => {
  cluster.createTopic('__coordination_state', { partitions: 1, configs: shortRetention })
  await clock.settle(fill())
  const { client, link } = slowClient()
  link.failsEvery = 15
  await expect(clock.settle(client.describe(name), { withinMs: 60_000 })).rejects.toMatchObject({ code: 'TRANSPORT' })
  await clock.settle(client.close())
})
