/** A member behind a plain `node:http` server. It responds to `/ENTITY` with its name; before that a POST writes its body to the fleet's namesake topic, and a PATCH renews the lease. A WebSocket gets its name too. */
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { WebSocketServer } from 'ws'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { ownLoopback } from '../../support/own-loopback.js'
import type { PodTask } from '../routing/pods.js'

const { brokers, name, memberId, leaseMs, capacity }: PodTask = JSON.parse(process.argv[2] ?? '')
const server = createServer((request, response) => {
  serve(request, response).catch((error: unknown) => response.writeHead(500).end(String(error)))
})
// On a busy machine a request could cross with the end of its idle connection.
server.keepAliveTimeout = 0
const host = ownLoopback()
await once(server.listen(0, host), 'listening')
const address = `http://${host}:${(server.address() as AddressInfo).port}`
const client = new CoordinationClient({ kafka: kafkaAt(brokers), memberId, leaseMs })
const tenants = new Set<string>()
const fleet = new Fleet({
  client,
  name,
  address,
  idleMs: 3_600_000,
  start: (entity) => void tenants.add(entity.name),
  finish: (entity) => {
    tenants.delete(entity.name)
    return memberId
  },
  ...(capacity !== undefined && { placement: 'here', load: () => tenants.size / capacity }),
})

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const key = decodeURIComponent(request.url?.slice(1) ?? '')
  if (await fleet.forward(key, request, response)) return
  await using entity = await fleet.open(key)
  if (request.method === 'POST') await entity.send({ topic: name, messages: [{ key, value: await text(request) }] })
  if (request.method === 'PATCH') await entity.renew()
  response.end(memberId)
}

const sockets = new WebSocketServer({ noServer: true })
server.on('upgrade', (request, socket, head) => {
  const accept = (): void => sockets.handleUpgrade(request, socket, head, (webSocket) => webSocket.send(memberId))
  fleet
    .forwardUpgrade(decodeURIComponent(request.url?.slice(1) ?? ''), request, socket, head)
    .then((isAnswered) => isAnswered || accept())
    .catch(() => socket.destroy())
})

process.once('SIGTERM', () => void fleet.leave().then(() => console.log(JSON.stringify({ event: 'left' }))))
process.stdin.resume().once('end', () => process.exit())
await fleet.join()
console.log(JSON.stringify({ event: 'listening', address }))
