// One replica of the control plane. Start several: each takes commands, and the leader dispatches them.
//
//   PORT=3001 node --import tsx main.ts
import { createServer, type IncomingMessage } from 'node:http'
import { CoordinationClient, gracefulShutdown, isCoordinationError } from 'mandate'
import { collectMetrics } from 'mandate/metrics'
import { Counter, Registry } from 'prom-client'
import { postCommand, type Reply } from './api.js'
import { httpDelivery } from './delivery.js'
import { KafkaIntake } from './intake.js'
import { lead, role } from './leader.js'
import { deviceUrls, host, leaseMs, logger, memberId, nextKafka, port, progressTimeoutMs } from './settings.js'

// With `exitNotice`, a standby leads at once after an exception. That is safe, because the devices refuse older terms.
const client = new CoordinationClient({ kafka: nextKafka(), memberId, leaseMs, logger, exitNotice: true })
const intake = new KafkaIntake(nextKafka)
const devices = [...deviceUrls.keys()]

const registry = new Registry()
collectMetrics({ client, registry })
const deliver = httpDelivery(deviceUrls, logger, registry)
const requests = new Counter({
  name: 'control_plane_requests_total',
  help: 'Responses to POST /commands',
  labelNames: ['status'],
  registers: [registry],
})

let hasReachedKafka = false

async function route(request: IncomingMessage): Promise<Reply> {
  switch (`${request.method} ${request.url?.split('?')[0]}`) {
    case 'POST /commands': {
      const reply = await postCommand({ intake, devices, logger }, request)
      requests.inc({ status: reply.status })
      return reply
    }
    // A standby is ready too. So is a replica in an outage, where its 503 tells callers more than a refused connection.
    case 'GET /ready':
      return hasReachedKafka ? { status: 200, text: 'Ready' } : { status: 503, text: 'Waiting for Kafka' }
    case 'GET /health': {
      // The client knows nothing of the producer, which can fail alone.
      const health = client.health()
      const isHealthy = hasReachedKafka && health.isHealthy && intake.problem === undefined
      // The texts of errors can hold addresses and users' data, so only the log has them.
      const roles = health.roles.map(({ role, activity, holder }) => ({ role, activity, holder }))
      const intakeProblem = intake.problem === undefined ? undefined : 'Commands are refused; see the log'
      return { status: isHealthy ? 200 : 503, text: JSON.stringify({ isHealthy, roles, intakeProblem }) }
    }
    case 'GET /metrics':
      return { status: 200, text: await registry.metrics() }
    default:
      return { status: 404, text: 'Use POST /commands, or GET /ready, /health or /metrics' }
  }
}

const server = createServer({ requestTimeout: 10_000 }, (request, response) => {
  const respond = ({ status, text }: Reply): void => {
    response.writeHead(status, { 'content-type': 'text/plain; charset=utf-8' }).end(`${text.trimEnd()}\n`)
  }
  route(request).then(respond, (error: unknown) => {
    logger.warn({ err: error }, 'A request has failed')
    respond({ status: 500, text: 'The request has failed' })
  })
})
server.listen(port, host, () => logger.info({ host, port }, 'Listening'))
// At SIGTERM, requests finish first. Then the client resigns, and then the producer disconnects.
gracefulShutdown({ client, server, cleanup: () => intake.close() })

try {
  // The first status waits for Kafka. A replica that cannot reach it never gets it, and so stops a rolling deploy.
  for await (const _status of client.watch([role])) break
  hasReachedKafka = true
  await client.lead(role, (leadership) => lead(leadership, devices, deliver), { onError: 'retry', progressTimeoutMs })
} catch (error) {
  // CLOSED: the replica was stopped while it waited for Kafka.
  if (!isCoordinationError(error, 'CLOSED')) throw error
}
