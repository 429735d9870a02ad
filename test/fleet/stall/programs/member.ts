/** A member with default options. With the argument `gateway`, it only forwards requests to that member. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { text } from 'node:stream/consumers'
import { getHeapStatistics } from 'node:v8'
import { ownLoopback } from '../../../support/own-loopback.js'
import { client, inputTopic, obey, say, secret, Thing, watchHealth } from './shared.js'

/** In bytes. `live` is the heap just after a full collection, and `buffers` lie outside the heap. */
export interface Peaks {
  heap: number
  live: number
  buffers: number
}

const peaks: Peaks = { heap: 0, live: 0, buffers: 0 }
new PerformanceObserver((list) => {
  const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics()
  const isFull = list.getEntries().some((entry) => Object(entry).detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR)
  peaks.heap = Math.max(peaks.heap, heap)
  peaks.buffers = Math.max(peaks.buffers, buffers)
  if (isFull) peaks.live = Math.max(peaks.live, heap)
}).observe({ entryTypes: ['gc'] })

const server = createServer()
// On a busy machine a request could cross with the end of its idle connection.
server.keepAliveTimeout = 0
const host = ownLoopback()
await once(server.listen({ port: 0, host, backlog: 65_535 }), 'listening')
const address = `http://${host}:${(server.address() as AddressInfo).port}`
const served = process.argv[3] === 'gateway' ? undefined : await Thing.serve({ client, secret, address, listen: false })
const things = served ?? Thing.connect({ client, secret })

const arrived = new Set<unknown>()

server.on('request', (request, response) => {
  arrived.add(Number(request.headers['request-number']))
  if (served?.handler(request, response)) return
  respond(request, response).catch((error: unknown) => {
    response.writeHead(Object(error).overloaded === true ? 503 : 500).end(String(error))
  })
})

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const name = request.url?.slice(1) ?? ''
  if (await things.fleet.forward(name, request, response)) return
  await using entity = await things.fleet.open(name)
  const body = await text(request)
  const length = await entity.update((state) => {
    state.calls += 1
    return body.length
  })
  response.end(String(length))
}

function feed(): void {
  const toMessage = ({ key, value }: { key: Buffer | null; value: Buffer | null }) =>
    Thing.message(`e${key}`).deliver({ index: Number(String(key)), text: String(value) })
  void things.feed(inputTopic, toMessage, { from: 'earliest' })
}

watchHealth(things.fleet)
obey({
  feed,
  peaks: () => peaks,
  isHealthy: () => things.fleet.health().isHealthy,
  arrivedOf: (numbers: readonly number[]) => numbers.filter((number) => arrived.has(number)),
})
say('listening', { address })
