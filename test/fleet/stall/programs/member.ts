/** A member with default options. With the argument `gateway`, it only forwards requests to that member. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { buffer, text } from 'node:stream/consumers'
import { finished } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { getHeapStatistics } from 'node:v8'
import { ownLoopback } from '../../../support/own-loopback.js'
import { client, inputTopic, obey, say, secret, Thing, watchHealth } from './shared.js'

/** In bytes. `live` is the heap just after a full collection, `buffers` lie outside the heap, and `resident` is all. */
export interface Peaks {
  heap: number
  live: number
  buffers: number
  resident: number
}

const peaks = { heap: 0, live: 0, buffers: 0 }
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
await once(server.listen({ port: 0, host, backlog: 4_096 }), 'listening')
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

/** Handlers that have to run at once wait here for each other. */
const meeting = { size: 0, waiting: [] as (() => void)[] }

function meet(): Promise<void> {
  return new Promise((resolve) => {
    if (meeting.waiting.push(resolve) === meeting.size) for (const go of meeting.waiting) go()
  })
}

/** How a handler reads its body, by the second part of the path. */
const ways: Readonly<Record<string, (request: IncomingMessage) => Promise<{ readonly length: number }>>> = {
  buffer,
  together: (request) => meet().then(() => text(request)),
  stream: (request) => meet().then(() => finished(request.resume()).then(() => '')),
  async repost(request) {
    const body = await text(request)
    await meet()
    const response = await fetch(`${address}/inner`, { method: 'POST', body })
    if (!response.ok) throw new Error(await response.text())
    return { length: Number(await response.text()) }
  },
}

/** Its strings are large, because those of 100 kB would leave a fifth of each page of the heap unused. */
const ownData: unknown[] = []

/** A string that shares no memory with another. */
const textOf = (bytes: number): string => Buffer.alloc(bytes, 'x').toString()

interface Updates {
  readonly perSecond: number
  readonly count: number
  readonly heldBytes: number
}

/** Makes updates without waiting for them, and says `updated` after the last. Returns how many have ended in each way. */
async function update({ perSecond, count, heldBytes }: Updates): Promise<Record<string, number>> {
  const handles = await Promise.all(Array.from({ length: 50 }, (_, index) => things.fleet.open(`e${index}`)))
  const outcomes: Record<string, number> = {}
  const add = (outcome: string): number => (outcomes[outcome] = (outcomes[outcome] ?? 0) + 1)
  const ends: unknown[] = []
  for (let index = 0; index < count; index++) {
    const held = textOf(heldBytes)
    const updated = handles[index % handles.length]?.update((state) => (state.calls += held.length + 1))
    const failed = (error: unknown) => add(Object(error).overloaded === true ? 'overloaded' : String(error))
    ends.push(updated?.then(() => add('served'), failed))
    if (index % (perSecond / 20) === 0) await sleep(50)
  }
  say('updated')
  await Promise.all(ends)
  return outcomes
}

async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const [, name = '', way = 'text'] = request.url?.split('/') ?? []
  if (await things.fleet.forward(name, request, response)) return
  await using entity = await things.fleet.open(name)
  const body = await (ways[way] ?? text)(request)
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
  update,
  expect: (size: number) => (meeting.size = size),
  keep: (megabytes: number) => ownData.push(Array.from({ length: 2 * megabytes }, () => textOf(524_288))),
  peaks: (): Peaks => ({ ...peaks, resident: 1024 * process.resourceUsage().maxRSS }),
  isHealthy: () => things.fleet.health().isHealthy,
  arrivedOf: (numbers: readonly number[]) => numbers.filter((number) => arrived.has(number)),
})
say('listening', { address })
