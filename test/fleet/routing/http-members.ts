/** Processes of a fleet with real HTTP servers on the loopback, on the cluster in memory. Time moves only while a test waits with `driven`. */
import { once } from 'node:events'
import type { IncomingMessage, RequestOptions, Server, ServerResponse } from 'node:http'
import { createServer, request } from 'node:http'
import { type AddressInfo, isIPv6 } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { onTestFinished } from 'vitest'
import type { FleetOptions, ForwardOptions } from '../../../src/fleet/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import type { CoordinationClient } from '../../../src/index.js'
import type { MemoryLink } from '../../../src/testing/index.js'
import { clock, cluster, watchedClient } from '../../support/memory.js'
import { ownLoopback } from '../../support/own-loopback.js'

export const leaseMs = 30_000

export interface Pod {
  readonly fleet: Fleet
  readonly client: CoordinationClient
  readonly link: MemoryLink
  readonly server: Server
  readonly address: string
  /** Every request that reached the server. */
  readonly seen: IncomingMessage[]
  readonly warnings: readonly string[]
  /** Serves the requests that `forward` lets in. By default it responds with the pod's name, the entity's, and the body. */
  serve: (request: IncomingMessage, response: ServerResponse) => unknown
}

type PodOptions = Partial<FleetOptions<undefined>> & {
  readonly redirect?: boolean
  readonly host?: string
  readonly headersOf?: (request: IncomingMessage) => ForwardOptions['headers']
}

/** A process that has not joined. The first part of a request's path is its entity. */
export async function gateway(
  memberId: string,
  { redirect, host, headersOf, ...options }: PodOptions = {},
): Promise<Pod> {
  const entityOf = ({ url = '' }: IncomingMessage): string => decodeURIComponent(url.split(/[/?]/)[1] ?? '')
  const server = createServer((incoming, response) => {
    pod.seen.push(incoming)
    fleet
      .forward(entityOf(incoming), incoming, response, { redirect, headers: headersOf?.(incoming) })
      .then((isAnswered) => isAnswered || pod.serve(incoming, response))
      .catch((error: unknown) => response.writeHead(500).end(String(error)))
  })
  const address = await listen(server, host)
  const link = cluster.link()
  const { client, warnings } = watchedClient({ kafka: link, memberId })
  const fleet = new Fleet({ client, name: 'tenants', address, idleMs: 3_600_000, ...options })
  async function serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await text(incoming)
    await using entity = await fleet.open(entityOf(incoming))
    response.end(`${memberId}:${entity.name}:${body}`)
  }
  const pod: Pod = { fleet, client, link, server, address, seen: [], warnings, serve }
  return pod
}

export async function member(memberId: string, options: PodOptions = {}): Promise<Pod> {
  const pod = await gateway(memberId, options)
  await clock.settle(pod.fleet.join())
  await clock.advance(10)
  return pod
}

/** Two members, of which the first owns `acme`. */
export async function ownerAndOther(options: PodOptions = {}): Promise<{ owner: Pod; other: Pod }> {
  const owner = await member('owner', options)
  await (await clock.settle(owner.fleet.open('acme'))).close()
  return { owner, other: await member('other', options) }
}

export async function listen(server: Server, host: string = ownLoopback()): Promise<string> {
  // On a busy machine a request could cross with the end of its idle connection.
  server.keepAliveTimeout = 0
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => stopListening(server))
  return `http://${isIPv6(host) ? `[${host}]` : host}:${(server.address() as AddressInfo).port}`
}

export function stopListening(server: Server): void {
  server.close()
  server.closeAllConnections()
}

/** Moves the clock until the promise settles. It never runs faster than real time, or deadlines would pass while the kernel holds a packet. */
export async function driven<T>(promise: Promise<T>, stepMs = 1): Promise<T> {
  let isSettled = false
  void Promise.allSettled([promise]).then(() => {
    isSettled = true
  })
  while (!isSettled) await Promise.all([clock.advance(stepMs), delay(stepMs)])
  return await promise
}

export interface Answer extends Pick<IncomingMessage, 'headers' | 'trailers'> {
  readonly status: number | undefined
  readonly body: string
}

/** One request on a connection of its own. Unlike `fetch` it sends any header. */
export async function call(url: string, options: RequestOptions = {}, body?: string): Promise<Answer> {
  const [response] = await once(request(url, { agent: false, ...options }).end(body), 'response')
  return {
    body: await text(response),
    status: response.statusCode,
    headers: response.headers,
    trailers: response.trailers,
  }
}

/** Makes the pod leave its next request to the test. */
export function nextRequest(pod: Pod): Promise<{ incoming: IncomingMessage; response: ServerResponse }> {
  return new Promise((resolve) => {
    pod.serve = (incoming, response) => resolve({ incoming, response })
  })
}

export const tenants: readonly string[] = Array.from({ length: 12 }, (_, index) => `tenant-${index}`)
