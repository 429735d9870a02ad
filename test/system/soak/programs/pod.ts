/**
 * A pod of the soak: measures its own start, and then does every kind of work at a fixed pace until SIGTERM.
 *
 * It stores nothing for good: entities leave no note, and durable ones are forgotten. So whatever grows is a leak.
 */
import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { Registry } from 'prom-client'
import { Fleet } from '../../../../src/fleet/index.js'
import { CoordinationClient, isCoordinationError } from '../../../../src/index.js'
import { LeaseStore } from '../../../../src/leases/index.js'
import { collectMetrics } from '../../../../src/metrics/index.js'
import { ProcessGauge } from '../../leaks/holding.js'
import {
  forgetAfterMs,
  idleMs,
  idMs,
  type Kind,
  leaseMs,
  type PodEvent,
  partitions,
  stepMs,
  type Task,
  topics,
} from '../workload.js'

const loadMs = performance.now()
const task: Task = JSON.parse(process.argv[2] ?? '{}')
const memberId = `pod-${String(task.number).padStart(5, '0')}`
const roles = ['pump', 'valve']
const job = 'report'
/** Only a new leader sweeps the registrations of killed standbys, so no term lasts for the whole run. */
const stepsPerTerm = 3
const entitiesPerStep = 5
const passingCodes: readonly string[] = [
  ...['TRANSPORT', 'TRANSACTION_ABORTED', 'COMMIT_UNKNOWN'],
  ...['LEASE_EXPIRED', 'FENCED', 'NOT_OWNER', 'CLOSED'],
]

const shutdown = new AbortController()
const { signal } = shutdown
const gauge = new ProcessGauge(signal)
const say = (event: PodEvent): void => console.log(JSON.stringify(event))
const ignore = (): void => {}

const client = new CoordinationClient({
  kafka: { brokers: task.brokers },
  topic: topics.coordination,
  memberId,
  leaseMs,
  logger: {
    debug: ignore,
    info: ignore,
    warn: (fields, message) => say({ event: 'warned', message: withError(fields, message) }),
    error: (fields, message) => say({ event: 'warned', message: withError(fields, message) }),
  },
})
const registry = new Registry()
collectMetrics({ client, registry })
const devices = new Fleet({ client, name: 'devices', idleMs, forgetAfterMs, start: () => ({}) })
const durable = { initial: () => ({ count: 0 }), idMs, partitions }
const orders = new Fleet({ client, name: 'orders', idleMs, forgetAfterMs, durable })
const store = new LeaseStore({ client })

function withError(fields: object, message: string): string {
  return 'err' in fields ? `${message}: ${fields.err}` : message
}

function trackFailure(kind: Kind, error: unknown): void {
  if (isCoordinationError(error) && passingCodes.includes(error.code)) {
    if (!signal.aborted) say({ event: 'failed', kind, message: `${error.code} ${error.message}` })
  } else if (error !== signal.reason) {
    say({ event: 'fault', message: `${kind}: ${error instanceof Error ? error.stack : error}` })
  }
}

/** Throws on, so that the library sees the failure too. Work that was told to stop has not failed. */
async function counted(kind: Kind, stop: AbortSignal, work: () => Promise<unknown>): Promise<void> {
  try {
    await work()
    say({ event: 'done', kind })
  } catch (error) {
    if (error !== stop.reason) trackFailure(kind, error)
    throw error
  }
}

async function paced(step: () => Promise<unknown>): Promise<void> {
  while (!signal.aborted) await Promise.all([step(), delay(stepMs)])
}

const repeat = (kind: Kind, step: () => Promise<unknown>): Promise<void> =>
  paced(() => counted(kind, signal, step).catch(ignore))

let names = 0
/** Placement gives most new names to other members, and nobody forwards them. So this tries further names. */
async function openNew<Handle>(fleet: { open(name: string): Promise<Handle> }): Promise<Handle> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await fleet.open(`${memberId}-${names++}`)
    } catch (error) {
      if (!isCoordinationError(error, 'NOT_OWNER') || attempt === 40) throw error
    }
  }
}

const stored = new Set<string>()
/** Durable entities whose work has ended without `forget`, here or in a pod that is gone. */
const abandoned = new Set<string>()
type Order = Awaited<ReturnType<typeof orders.open>>

async function withOrder(work: (order: Order) => Promise<void>): Promise<void> {
  const order = await openNew(orders)
  stored.add(order.name)
  say({ event: 'stores', names: [...stored] })
  try {
    try {
      await work(order)
    } finally {
      await order.close()
    }
    await forget(order.name)
  } catch (error) {
    abandoned.add(order.name)
    throw error
  }
}

async function forget(name: string): Promise<void> {
  await orders.forget(name)
  stored.delete(name)
  abandoned.delete(name)
}

async function forgetAbandoned(): Promise<void> {
  for (const name of [...abandoned]) {
    await forget(name).catch((error: unknown) => {
      // A killed owner keeps its entities until its lease has expired.
      if (!isCoordinationError(error, 'NOT_OWNER')) trackFailure('durable entities', error)
    })
  }
}

async function countOnce(order: Order, expected: number): Promise<void> {
  const add = (): Promise<number> => order.update((state) => ++state.count, { id: `request-${expected}` })
  const calledAt = performance.now()
  assert.equal(await add(), expected)
  const isRemembered = performance.now() - calledAt < idMs / 2
  if (isRemembered) assert.equal(await add(), expected)
}

/** One entity lives as long as its pod, and gets a new id with each step. */
async function useIds(): Promise<void> {
  await withOrder(async (order) => {
    for (let count = 1; !signal.aborted; count++) {
      await Promise.all([countOnce(order, count), delay(stepMs)])
      say({ event: 'done', kind: 'ids' })
    }
  }).catch((error: unknown) => trackFailure('ids', error))
}

async function useDevice(): Promise<void> {
  await using device = await openNew(devices)
  await device.send({ topic: topics.events, messages: [{ key: device.name, value: 'seen' }] })
}

let leases = 0
/** Every second lease is left to expire. */
async function useLease(): Promise<void> {
  const partition = task.number * 100_000 + (leases++ % 100_000)
  await store.heartbeat('service', memberId, `http://${memberId}:3000`, leaseMs, ['batches'])
  assert.ok(await store.acquire('batches', partition, memberId, leaseMs), 'a new lease is free')
  if (partition % 2 === 0) await store.release('batches', partition, memberId)
}

function leadOneTerm(role: string): Promise<unknown> {
  return client.lead(
    role,
    async (leadership) => {
      for (let step = 0; step < stepsPerTerm && !leadership.signal.aborted; step++) {
        const write = async (): Promise<void> => {
          await leadership.lastNote()
          const record = { topic: topics.events, messages: [{ key: role, value: 'led' }] }
          await leadership.send(record, { note: `${memberId} ${step}` })
        }
        await Promise.all([counted('roles', leadership.signal, write).catch(ignore), delay(stepMs)])
      }
      return true
    },
    { signal },
  )
}

/** The time counts from the first run, so that a standby keeps its place in the queue. */
async function scheduleOneTerm(): Promise<void> {
  const over = new AbortController()
  let runs = 0
  await client.schedule(
    job,
    `*/${stepMs / 1_000} * * * * *`,
    async (leadership, run) => {
      const record = { topic: topics.events, messages: [{ key: job, value: String(run.dueAt) }] }
      await counted('jobs', leadership.signal, () => leadership.send(record))
      if (++runs >= stepsPerTerm) over.abort()
    },
    { signal: over.signal },
  )
}

/** The group has the fleet's name, so its positions lie in the partition of the fleet's log. */
function copyInput(): Promise<void> {
  return devices.lead('input', partitions, async (shard) => {
    for await (const { messages, offsets } of shard.read(topics.input, { groupId: 'devices', from: 'earliest' })) {
      const copies = messages.map(({ value }) => ({ value }))
      await counted('shards', shard.signal, () => shard.send({ topic: topics.output, messages: copies }, { offsets }))
    }
  })
}

async function drain(changes: AsyncIterable<unknown>): Promise<void> {
  for await (const change of changes) assert.ok(change)
}

/** Reads every topic of the library, as the first calls of a service do. */
async function start(): Promise<void> {
  await Promise.all([
    devices.join(),
    orders.join().then(() => withOrder((order) => countOnce(order, 1))),
    store.owners('batches'),
    client.runs(job),
    ...roles.map((role) => client.describe(role, { notes: true })),
  ])
}

async function answerCommands(): Promise<void> {
  for await (const line of createInterface({ input: process.stdin })) {
    const { id, abandon = [] } = JSON.parse(line)
    for (const name of abandon) abandoned.add(name)
    if (id === undefined) continue
    await registry.metrics()
    const problem = devices.health().problem ?? orders.health().problem
    console.log(JSON.stringify({ event: 'answer', id, problem, holding: await gauge.holding() }))
  }
  // The run is gone.
  if (!signal.aborted) process.exit(1)
}

process.once('SIGTERM', () => {
  shutdown.abort()
  // The process must end by itself, so nothing of the client may be left.
  void client.close().then(() => process.stdin.destroy())
})
void answerCommands()

const startedAt = performance.now()
for (let isStarted = false; !isStarted; ) {
  isStarted = await start().then(
    () => true,
    async (error: unknown) => {
      trackFailure('durable entities', error)
      return await delay(stepMs, signal.aborted)
    },
  )
}
say({ event: 'started', ms: performance.now() - startedAt, bytes: gauge.bytesRead, loadMs })

const lanes = [
  ...roles.map((role) => paced(() => leadOneTerm(role))),
  paced(scheduleOneTerm),
  copyInput(),
  repeat('leases', useLease),
  repeat('entities', () => Promise.all(Array.from({ length: entitiesPerStep }, useDevice))),
  repeat('durable entities', () => withOrder((order) => countOnce(order, 1))),
  paced(useIds),
  paced(forgetAbandoned),
  drain(client.watch(undefined, { signal, notes: true })),
  drain(devices.watch(undefined, { signal })),
]
for (const lane of lanes) {
  lane
    .catch((error: unknown) => error)
    .then((error) => {
      if (!signal.aborted) say({ event: 'fault', message: `a loop of the pod has ended: ${error}` })
    }, ignore)
}
