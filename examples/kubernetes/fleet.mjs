// The program of fleet.yaml: durable counters. Any pod takes a request, and a retry with the same Idempotency-Key counts once.
//
//   KAFKA_BROKERS=localhost:9092 node examples/kubernetes/fleet.mjs
//   curl -X POST localhost:3000/counters/visits -H 'Idempotency-Key: 1'
import { once } from 'node:events'
import { isIPv6 } from 'node:net'
import express from 'express'
import { CoordinationClient, gracefulShutdown, httpErrorOf, isCoordinationError } from 'mandate'
import { Fleet } from 'mandate/fleet'

const { KAFKA_BROKERS, POD_NAME, POD_IP = '127.0.0.1', PORT = 3000 } = process.env
const { FLEET = 'counters', VERSION, LEASE_MS = 15_000, STOP_MS = 20_000 } = process.env

const client = new CoordinationClient({
  kafka: { brokers: KAFKA_BROKERS },
  memberId: POD_NAME,
  leaseMs: Number(LEASE_MS),
})
const counters = new Fleet({
  client,
  name: FLEET,
  address: `http://${isIPv6(POD_IP) ? `[${POD_IP}]` : POD_IP}:${PORT}`,
  version: VERSION,
  placement: 'partition',
  durable: { initial: () => ({ count: 0 }) },
})

const app = express()
app.get('/live', (_request, response) => response.sendStatus(200))
app.get('/ready', (_request, response) => response.sendStatus(counters.health().hasJoined ? 200 : 503))
// For alerts. The field `problem` is left out, because it may hold addresses.
app.get('/healthy', (_request, response) => response.sendStatus(counters.health().isHealthy ? 200 : 503))
// This route needs no Kafka, so it works during an outage.
app.get('/version', (_request, response) => response.json({ version: VERSION }))

app.post('/counters/:name', async (request, response) => {
  const { name } = request.params
  if (await counters.forward(name, request, response)) return
  const counter = await counters.open(name)
  try {
    const count = await counter.update((state) => ++state.count, { id: request.get('Idempotency-Key') })
    response.json({ count })
  } finally {
    await counter.close()
  }
})
app.use((error, _request, response, next) => {
  if (!isCoordinationError(error)) return next(error)
  const { status, headers } = httpErrorOf(error)
  if (status === 500) console.error(error)
  response.set(headers).sendStatus(status)
})

// The server listens before `join`, so that the liveness probe passes while `join` waits for Kafka.
const server = app.listen(Number(PORT))
server.keepAliveTimeout = 65_000
gracefulShutdown({ client, server, timeoutMs: Number(STOP_MS) })
await once(server, 'listening')
await counters.join()
