/**
 * A replica with a wrong clock that has one job a second in four ways: two of `schedule`, and two of node-cron behind a Redis lock.
 *
 * Each job writes its record with a plain producer, so no fence hides a second run.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { Redis } from 'ioredis'
import cron from 'node-cron'
import { Mutex } from 'redis-semaphore'
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'

export interface ReplicaSettings {
  readonly brokers: string[]
  readonly redis: string
  /** The coordination topic, and the prefix of all other names. */
  readonly name: string
  readonly leaseMs: number
  readonly clockOffsetMs: number
}

export type Way = 'skip' | 'run' | 'mutex' | 'key'

export interface Execution {
  /** Tells a record that the producer sent twice from a second run. */
  readonly id: string
  readonly way: Way
  readonly dueAt: number
  readonly attempt: number
  /** By the machine's true clock. */
  readonly at: number
}

const { brokers, redis, name, leaseMs, clockOffsetMs } = JSON.parse(process.argv[2] ?? '') as ReplicaSettings
const trueNow = Date.now
Date.now = () => trueNow() + clockOffsetMs
globalThis.Date = new Proxy(Date, {
  construct: (target, given) => Reflect.construct(target, given.length === 0 ? [Date.now()] : given),
})

const kafka = kafkaAt(brokers, { connectionTimeout: 30_000 })
const producer = kafka.producer()
await producer.connect()

async function job(way: Way, dueAt: number, attempt = 1): Promise<void> {
  const execution: Execution = { id: randomUUID(), way, dueAt, attempt, at: trueNow() }
  await producer.send({ topic: `${name}-executions`, messages: [{ value: JSON.stringify(execution) }] })
  process.stdout.write(`${JSON.stringify({ event: 'ran', ...execution })}\n`)
  await delay(50)
}

const everySecond = '* * * * * *'
const locks = new Redis(`redis://${redis}`)
const dueOf = (date: Date): number => date.getTime() - date.getMilliseconds()
cron.schedule(everySecond, async ({ date }) => {
  const mutex = new Mutex(locks, name, { lockTimeout: leaseMs, acquireAttemptsLimit: 1, onLockLost: () => {} })
  if (!(await mutex.tryAcquire())) return
  try {
    await job('mutex', dueOf(date))
  } finally {
    await mutex.release()
  }
})
cron.schedule(everySecond, async ({ date }) => {
  if (await locks.set(`${name}:${dueOf(date)}`, '', 'EX', 3_600, 'NX')) await job('key', dueOf(date))
})

const client = new CoordinationClient({ kafka, topic: name, leaseMs })
await Promise.all(
  (['skip', 'run'] as const).map((way) =>
    client.schedule(`${name}-${way}`, everySecond, (_, run) => job(way, run.dueAt, run.attempt), { interrupted: way }),
  ),
)
