// The program of fleet.yaml: durable counters. Any pod takes a request, and a retry with the same Idempotency-Key counts once.
//
//   KAFKA_BROKERS=localhost:9092 SECRET=$(openssl rand -hex 32) node examples/kubernetes/fleet.mjs
//   curl -X POST localhost:3000/counters/visits -H 'Idempotency-Key: 1'
import { isIPv6 } from 'node:net'
import express from 'express'
import { CoordinationClient, gracefulShutdown, httpErrorOf, isCoordinationError } from 'mandate'
import { defineEntity } from 'mandate/entities'

const { KAFKA_BROKERS, POD_NAME, POD_IP = '127.0.0.1', PORT = 3000, CALL_PORT = 7070, SECRET } = process.env
const { FLEET = 'counters', VERSION, LEASE_MS = 15_000, STOP_MS = 20_000, ID_MS = 600_000 } = process.env

const Counter = defineEntity({
  name: FLEET,
  idMs: Number(ID_MS),
  initial: () => ({ count: 0 }),
  methods: { add: (state, amount) => (state.count += amount) },
})

const client = new CoordinationClient({
  kafka: { brokers: KAFKA_BROKERS },
  memberId: POD_NAME,
  leaseMs: Number(LEASE_MS),
})
let counters // Undefined while `serve` waits for Kafka.

const app = express()
app.get('/live', (_request, response) => response.sendStatus(200))
app.get('/ready', (_request, response) => response.sendStatus(counters?.fleet.health().hasJoined ? 200 : 503))
// For alerts. The field `problem` is left out, because it may hold addresses.
app.get('/healthy', (_request, response) => response.sendStatus(counters?.fleet.health().isHealthy ? 200 : 503))
// This route needs no Kafka, so it works during an outage.
app.get('/version', (_request, response) => response.json({ version: VERSION }))

app.post('/counters/:name', async (request, response) => {
  if (counters === undefined) return response.sendStatus(503)
  const count = await counters.get(request.params.name).add(1, { id: request.get('Idempotency-Key') })
  return response.json({ count })
})
app.use((error, _request, response, next) => {
  if (!isCoordinationError(error)) return next(error)
  const { status, headers } = httpErrorOf(error)
  if (status === 500) console.error(error)
  response.set(headers).sendStatus(status)
})

// The server listens before `serve`, so that the liveness probe passes while `serve` waits for Kafka.
const server = app.listen(Number(PORT))
server.keepAliveTimeout = 65_000
gracefulShutdown({ client, server, timeoutMs: Number(STOP_MS) })
const address = `http://${isIPv6(POD_IP) ? `[${POD_IP}]` : POD_IP}:${CALL_PORT}`
counters = await Counter.serve({ client, address, secret: SECRET, version: VERSION })
