// One pod of a service that books tenants' numbered orders. Any pod takes a request; the tenant's owner answers it.
import { fastify } from 'fastify'
import { Kafka, logLevel } from 'kafkajs'
import { CoordinationClient } from 'mandate'
import { Fleet } from 'mandate/fleet'
import { openLedger } from './ledger.mjs'

const { KAFKA_BROKERS, SERVICE, POD_NAME, POD_IP, PORT, VERSION, LEASE_MS = 30_000 } = process.env
const kafka = new Kafka({ brokers: KAFKA_BROKERS.split(','), logLevel: logLevel.NOTHING })
const client = new CoordinationClient({ kafka, memberId: POD_NAME, leaseMs: Number(LEASE_MS) })
const ledger = openLedger(client, SERVICE)

const fleet = new Fleet({
  client,
  name: SERVICE,
  address: `http://${POD_IP}:${PORT}`,
  version: VERSION,
  // The broker refuses this `send` once another pod owns the tenant.
  start: (tenant, last) => ledger.account(tenant.name, (record) => tenant.send(record), last?.note),
  finish: (tenant) => tenant.state.note(),
})

async function toOwner(request, reply) {
  if (await fleet.forward(request.params.id, request.raw, reply.raw)) reply.hijack()
}

const app = fastify()
app.put('/tenants/:id/orders/:number', { onRequest: toOwner }, async ({ params }) => {
  const tenant = await fleet.open(params.id)
  try {
    return await tenant.state.book(Number(params.number))
  } finally {
    await tenant.close()
  }
})
app.get('/ready', (_request, reply) => reply.code(fleet.health().isReady ? 200 : 503).send())

async function stop() {
  // Requests still come while the tenants move, so the server closes second.
  await fleet.leave()
  await app.close()
  ledger.close()
  await client.close()
}
process.once('SIGTERM', () => void stop())
await app.listen({ host: POD_IP, port: Number(PORT) })
await fleet.join()
