// The program of role.yaml: one pod leads, and copies each record of one topic to another exactly once. Both topics must exist.
//
//   KAFKA_BROKERS=localhost:9092 node examples/kubernetes/role.mjs
import { createServer } from 'node:http'
import { CoordinationClient, gracefulShutdown, isCoordinationError } from 'mandate'
import { collectMetrics } from 'mandate/metrics'
import { register } from 'prom-client'

const { KAFKA_BROKERS, POD_NAME, PORT = 3000, LEASE_MS = 15_000, STOP_MS = 20_000 } = process.env
const { ROLE = 'copier', FROM_TOPIC = 'orders', TO_TOPIC = 'dispatched' } = process.env

const client = new CoordinationClient({
  kafka: { brokers: KAFKA_BROKERS },
  memberId: POD_NAME,
  leaseMs: Number(LEASE_MS),
  exitNotice: true, // After a crash, a standby leads at once. Keep this only while all effects are fenced.
})
collectMetrics({ client, registry: register }) // For the alerts of examples/monitoring.

let hasReachedKafka = false
const checks = new Map([
  ['/live', () => true],
  ['/ready', () => hasReachedKafka], // A standby is ready too, or a rollout would never end.
  ['/healthy', () => hasReachedKafka && client.health().isHealthy], // For alerts. Before `lead`, a client is healthy.
])
async function sendMetrics(response) {
  response.setHeader('content-type', register.contentType).end(await register.metrics())
}
const server = createServer((request, response) => {
  const check = checks.get(request.url)
  if (request.url === '/metrics') sendMetrics(response).catch(() => response.writeHead(500).end())
  else if (check === undefined) response.writeHead(404).end()
  else response.writeHead(check() ? 200 : 503).end()
}).listen(Number(PORT))
gracefulShutdown({ client, server, timeoutMs: Number(STOP_MS) })

async function copy(leadership) {
  console.log(`leading: term ${leadership.term}`)
  for await (const { messages, offsets } of leadership.read(FROM_TOPIC, { groupId: ROLE, acrossPartitions: true })) {
    const copies = messages.map(({ key, value }) => ({ key, value }))
    await leadership.send({ topic: TO_TOPIC, messages: copies }, { offsets })
  }
}

try {
  // The first status of a watch waits for Kafka. A pod with wrong settings never gets it, and so stops the rollout.
  for await (const _status of client.watch([ROLE])) break
  hasReachedKafka = true
  await client.lead(ROLE, copy, { onError: 'retry' })
} catch (error) {
  if (!isCoordinationError(error, 'CLOSED')) throw error // CLOSED: the pod was stopped while it waited for Kafka.
}
