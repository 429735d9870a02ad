// The same service on one Redis lock for each tenant, for comparison. It refreshes its locks, drops a tenant whose lock is lost, and checks the
// lock before each write. But nothing refuses the write of a pod that has not yet heard of its loss.
import { randomUUID } from 'node:crypto'
import { fastify } from 'fastify'
import { Redis } from 'ioredis'
import { Kafka, logLevel } from 'kafkajs'
import { CoordinationClient } from 'mandate'
import { Mutex } from 'redis-semaphore'
import { openLedger } from './ledger-for-redis.mjs'

const { KAFKA_BROKERS, REDIS, SERVICE, POD_IP, PORT, LEASE_MS = 30_000 } = process.env
const brokers = KAFKA_BROKERS.split(',')
const kafka = new Kafka({ brokers: [...brokers], logLevel: logLevel.NOTHING })
// This client only reads the topic. It leads nothing and fences nothing.
const reader = new CoordinationClient({ kafka, createTopic: false })
const ledger = openLedger(reader, SERVICE)
let producer = newProducer()
await producer.connect()
const redis = new Redis(REDIS)
const lockTimeout = Number(LEASE_MS)
/** By tenant: a promise of its lock and account, or of undefined if another pod was first. */
const held = new Map()
let isLeaving = false

/** After a timeout, kafkajs keeps writing to a silent broker for minutes. So a producer serves until its first one. */
function newProducer() {
  // kafkajs never gets past a silent first broker, so each producer begins with the next one.
  brokers.push(brokers.shift())
  const settings = { brokers: [...brokers], requestTimeout: 10_000, logLevel: logLevel.NOTHING }
  // A repeated Produce could double an order, and that would not be the lock's fault.
  const own = new Kafka(settings).producer({ retry: { retries: 0 } })
  own.on(own.events.REQUEST_TIMEOUT, () => {
    if (producer === own) producer = newProducer()
    void own.disconnect()
  })
  return own
}

async function produce(record) {
  const own = producer
  await own.connect()
  return await own.send(record)
}

async function claim(tenant) {
  const lock = new Mutex(redis, `${SERVICE}:${tenant}`, {
    identifier: `http://${POD_IP}:${PORT}#${randomUUID()}`,
    lockTimeout,
    refreshInterval: lockTimeout / 3,
    onLockLost: () => held.delete(tenant),
  })
  if (!(await lock.tryAcquire())) return void held.delete(tenant)
  const send = (record) => (lock.isAcquired ? produce(record) : Promise.reject(new Error('The lock is lost')))
  return { lock, account: ledger.account(tenant, send) }
}

const app = fastify()
app.put('/tenants/:id/orders/:number', async ({ params: { id, number }, url, headers }, reply) => {
  const owner = held.has(id) ? null : await redis.get(`mutex:${SERVICE}:${id}`)
  if (owner === null && !held.has(id)) held.set(id, claim(id))
  const own = await held.get(id)
  if (own !== undefined) return await own.account.book(Number(number))
  if (owner === null || headers['x-hop'] !== undefined) return reply.code(503).send()
  try {
    const init = { method: 'PUT', headers: { 'x-hop': '1' }, signal: AbortSignal.timeout(lockTimeout) }
    const answer = await fetch(new URL(url, owner), init)
    return reply.code(answer.status).send(await answer.text())
  } catch (error) {
    return reply.code(error.cause?.code === 'ECONNREFUSED' ? 503 : 502).send()
  }
})
app.get('/ready', (_request, reply) => reply.code(isLeaving ? 503 : 200).send())

async function stop() {
  isLeaving = true
  // The locks are released only when no request runs any more.
  await app.close()
  await Promise.all([...held.values()].map(async (own) => (await own)?.lock.release()))
  ledger.close()
  await Promise.all([redis.quit(), producer.disconnect(), reader.close()])
}
process.once('SIGTERM', () => void stop())
await app.listen({ host: POD_IP, port: Number(PORT) })
