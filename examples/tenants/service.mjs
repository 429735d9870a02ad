// One pod of a service that books tenants' numbered orders. Any pod takes a request; the tenant's owner answers it.
import { setTimeout as delay } from 'node:timers/promises'
import { fastify } from 'fastify'
import { Kafka, logLevel } from 'kafkajs'
import { CoordinationClient, gracefulShutdown, httpErrorOf, isCoordinationError } from 'mandate'
import { Fleet } from 'mandate/fleet'

const { KAFKA_BROKERS, SERVICE, POD_NAME, POD_IP, PORT, VERSION, LEASE_MS = 30_000 } = process.env
const kafka = new Kafka({ brokers: KAFKA_BROKERS.split(','), logLevel: logLevel.NOTHING })
const client = new CoordinationClient({ kafka, memberId: POD_NAME, leaseMs: Number(LEASE_MS) })

const fleet = new Fleet({
  client,
  name: SERVICE,
  address: `http://${POD_IP}:${PORT}`,
  version: VERSION,
  durable: { initial: () => ({ last: 0 }) },
})

/** The order and its number are committed together, so the number alone recognises a repeat and no `id` is needed. */
function book(tenant, order) {
  return tenant.update(async (state, turn) => {
    if (order <= state.last) return { order, isRepeated: true }
    if (order !== state.last + 1) throw Object.assign(new Error(`The next order is ${state.last + 1}`), { status: 409 })
    await delay(20) // Stands for the work between a request and its write, such as a call to another service.
    state.last = order
    const value = JSON.stringify({ tenant: tenant.name, order })
    turn.send({ topic: SERVICE, messages: [{ key: tenant.name, value }] })
    return { order, isRepeated: false }
  })
}

async function toOwner(request, reply) {
  if (await fleet.forward(request.params.id, request.raw, reply.raw)) reply.hijack()
}

const app = fastify()
app.put('/tenants/:id/orders/:number', { onRequest: toOwner }, async ({ params }) => {
  const tenant = await fleet.open(params.id)
  try {
    return await book(tenant, Number(params.number))
  } finally {
    await tenant.close()
  }
})
app.get('/ready', (_request, reply) => reply.code(fleet.health().hasJoined ? 200 : 503).send())

app.setErrorHandler((error, _request, reply) => {
  if (!isCoordinationError(error)) return reply.send(error)
  const { status, headers } = httpErrorOf(error)
  if (status === 500) console.error(error)
  return reply.code(status).headers(headers).send()
})

gracefulShutdown({ client, server: app.server, cleanup: () => app.close() })
await app.listen({ host: POD_IP, port: Number(PORT) })
await fleet.join()
