// Two replicas on a cluster in memory, in virtual time: `npx vitest run`.
import { CoordinationClient } from 'mandate'
import { ManualClock, MemoryCluster } from 'mandate/testing'
import { pino } from 'pino'
import { expect, onTestFinished, test, vi } from 'vitest'
import { takeCommand } from './api.js'
import { commandsTopic, recordOf, requestsTopic } from './command.js'
import type { Intake } from './intake.js'
import { type Deliver, lead, role } from './leader.js'
import { rememberMs } from './recent-ids.js'

const devices = ['pump', 'valve']
const logger = pino({ level: 'silent' })
const leaseMs = 30_000
const progressTimeoutMs = 60_000

// On a busy machine, many virtual minutes take longer than vitest's default of 5 s.
vi.setConfig({ testTimeout: 60_000 })

async function openSite() {
  const clock = new ManualClock()
  const cluster = new MemoryCluster({ runtime: clock })
  for (const topic of [requestsTopic, commandsTopic]) cluster.createTopic(topic, { partitions: 1 })
  const clients: CoordinationClient[] = []
  onTestFinished(async () => void (await clock.settle(Promise.all(clients.map((client) => client.close())))))

  function connect() {
    const link = cluster.link()
    const client = new CoordinationClient({ kafka: link, runtime: clock, leaseMs, logger })
    clients.push(client)
    return { link, client }
  }

  // The cluster in memory has no kafkajs producer, so a role of the test writes the requests.
  const writer = await clock.settle(connect().client.acquire('intake'))
  const intake: Intake = {
    store: async (command) => void (await writer.send({ topic: requestsTopic, messages: [recordOf(command)] })),
  }
  const delivered: string[] = []
  const offline = new Set<string>()
  /** Deliveries that never end. */
  const hanging = new Set<string>()

  /** Returns the replica's network. Cutting it stands for a crash. */
  async function startReplica(name: string) {
    const { link, client } = connect()
    const deliver: Deliver = async ({ signal }, { key, headers }, step) => {
      const delivery = `${name} sends ${headers.id} to ${key}`
      if (hanging.has(delivery)) await new Promise(() => {})
      while (offline.has(String(key)) && !signal.aborted) {
        step()
        await new Promise<void>((resolve) => clock.setTimer(1_000, resolve))
      }
      signal.throwIfAborted()
      delivered.push(delivery)
      step()
    }
    void client.lead(role, (leadership) => lead(leadership, devices, deliver), { onError: 'retry', progressTimeoutMs })
    await clock.advance(5_000)
    return link
  }

  async function post(id: string, device: string): Promise<void> {
    const body = Buffer.from(JSON.stringify({ id, device, action: 'open' }))
    expect(await clock.settle(takeCommand({ intake, devices, logger }, body))).toMatchObject({ status: 202 })
    await clock.advance(1_000)
  }

  return { clock, delivered, offline, hanging, startReplica, post }
}

test('the standby continues after a crash, and recognises a retried id', async () => {
  const { clock, delivered, startReplica, post } = await openSite()
  const first = await startReplica('a')
  await startReplica('b')
  await post('c1', 'pump')
  first.cut()
  await post('c1', 'pump')
  await post('c2', 'pump')
  await post('c2', 'pump')
  await clock.advance(2 * leaseMs)
  expect(delivered).toEqual(['a sends c1 to pump', 'b sends c2 to pump'])
})

test('an offline device holds up no other, and its commands outlast the leader', async () => {
  const { clock, delivered, offline, startReplica, post } = await openSite()
  const first = await startReplica('a')
  await startReplica('b')
  offline.add('pump')
  await post('c1', 'pump')
  await post('c2', 'valve')
  expect(delivered).toEqual(['a sends c2 to valve'])
  first.cut()
  await clock.advance(2 * leaseMs)
  offline.clear()
  await clock.advance(5_000)
  expect(delivered).toEqual(['a sends c2 to valve', 'b sends c1 to pump'])
})

test('the leader keeps its role while a device is offline', async () => {
  const { clock, delivered, offline, startReplica, post } = await openSite()
  await startReplica('a')
  await startReplica('b')
  offline.add('pump')
  await post('c1', 'pump')
  await clock.advance(1.5 * progressTimeoutMs)
  offline.clear()
  await clock.advance(5_000)
  expect(delivered).toEqual(['a sends c1 to pump'])
})

test('the standby takes over from a loop that hangs, even while another loop retries', async () => {
  const { clock, delivered, offline, hanging, startReplica, post } = await openSite()
  await startReplica('a')
  await startReplica('b')
  offline.add('pump')
  hanging.add('a sends c2 to valve')
  await post('c1', 'pump')
  await post('c2', 'valve')
  await clock.advance(progressTimeoutMs + 5_000)
  expect(delivered).toEqual(['b sends c2 to valve'])
})

test('a timely retry is recognised however late a leader comes, and an old id is forgotten', async () => {
  const { clock, delivered, startReplica, post } = await openSite()
  const first = await startReplica('a')
  await post('c1', 'pump')
  first.cut()
  await post('c1', 'pump')
  await clock.advance(2 * rememberMs)
  await startReplica('b')
  await clock.advance(2 * leaseMs)
  expect(delivered).toEqual(['a sends c1 to pump'])
  await post('c1', 'pump')
  expect(delivered).toEqual(['a sends c1 to pump', 'b sends c1 to pump'])
})
