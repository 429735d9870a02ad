/** The function that `gracefulShutdown` returns, on servers in each state. */
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, type Server, type ServerResponse } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import { connect as connectSecurely } from 'node:tls'
import express, { type RequestHandler } from 'express'
import { fastify } from 'fastify'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient, gracefulShutdown, type ShutdownOptions } from '../../src/index.js'
import { MemoryCluster } from '../../src/testing/index.js'
import { selfSignedCertificate } from '../support/certificate.js'
import { eventually } from '../support/eventually.js'
import { warningsTo } from '../support/logger.js'
import { ownLoopback } from '../support/own-loopback.js'

const clean = { cutRequests: 0, isClean: true }
const closedResponse = /^HTTP\/1.1 200 .*\r\nConnection: close\r\n.*ok$/is
const portOf = (server: Server): number => (server.address() as AddressInfo).port

function shutdownOf(options: Partial<ShutdownOptions>) {
  const warnings: string[] = []
  const kafka = new MemoryCluster()
  const client = options.client ?? new CoordinationClient({ kafka, logger: warningsTo(warnings) })
  return { kafka, client, warnings, stop: gracefulShutdown({ client, signals: [], timeoutMs: 3_600_000, ...options }) }
}

async function listening(server: Server = createServer()): Promise<Server> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server
}

async function request(server: Server, socket: Socket = connect(portOf(server), '127.0.0.1')) {
  socket.write('GET / HTTP/1.1\r\nHost: pod\r\n\r\n')
  const [, response] = await once(server, 'request')
  return { socket, response: response as ServerResponse }
}

async function silentConnection(server: Server): Promise<{ readonly closed: Promise<unknown> }> {
  const socket = connect(portOf(server), '127.0.0.1').resume()
  await once(server, 'connection')
  return { closed: once(socket, 'close') }
}

test('leaves the fleets, resigns, and joins no fleet afterwards', async () => {
  const { kafka, client, stop } = shutdownOf({ server: createServer() })
  const fleet = new Fleet({ client, name: 'tenants' })
  await Promise.all([fleet.join(), client.acquire('role')])
  const stopped = stop()
  expect(stop()).toBe(stopped)
  await new Fleet({ client, name: 'tenants' }).join()
  expect(await stopped).toEqual(clean)
  await using other = new CoordinationClient({ kafka })
  expect(await new Fleet({ client: other, name: 'tenants' }).members()).toEqual([])
  expect(await other.tryAcquire('role')).toBeDefined()
})

test('closes a server that listens only after the shutdown', async () => {
  const server = createServer()
  await shutdownOf({ server }).stop()
  await once(await listening(server), 'close')
  expect(server.listening).toBe(false)
})

test.each(['http', 'https'])('drains %s connections that are older than the call', async (scheme) => {
  const { key, cert } = scheme === 'https' ? selfSignedCertificate('pod') : { key: '', cert: '' }
  const server = await listening(scheme === 'https' ? createSecureServer({ key, cert }) : createServer())
  const secure = scheme === 'https' ? connectSecurely(portOf(server), '127.0.0.1', { ca: cert }) : undefined
  const { socket, response } = await request(server, secure)
  const silent = await silentConnection(server)
  const stopped = shutdownOf({ server }).stop()
  await eventually(() => !server.listening)
  response.end('ok')
  expect(await text(socket)).toMatch(closedResponse)
  expect(await stopped).toEqual(clean)
  await silent.closed
})

test('drains a server that its framework has closed', async () => {
  const server = await listening()
  const { stop } = shutdownOf({ server })
  const silent = await silentConnection(server)
  server.close()
  expect(await stop()).toEqual(clean)
  await silent.closed
})

test('sends all of a response that has ended but is not yet read', async () => {
  const server = await listening()
  const { stop } = shutdownOf({ server })
  const { socket, response } = await request(server)
  response.end(Buffer.alloc(32_000_000, 'x'))
  const stopped = stop()
  await eventually(() => !server.listening)
  expect((await text(socket)).length).toBeGreaterThan(32_000_000)
  expect(await stopped).toEqual(clean)
})

test('drains both addresses that Fastify binds for localhost', async () => {
  const second = process.platform === 'linux' ? { address: ownLoopback(), family: 4 } : { address: '::1', family: 6 }
  const { lookup } = dns
  const both = (host: string, options: { all?: boolean }, found: (...result: unknown[]) => void): void => {
    if (host !== 'localhost' || typeof options === 'function') Reflect.apply(lookup, dns, [host, options, found])
    else if (options.all) found(null, [{ address: '127.0.0.1', family: 4 }, second])
    else found(null, '127.0.0.1', 4)
  }
  const spy = vi.spyOn(dns, 'lookup').mockImplementation(both as typeof lookup)
  onTestFinished(() => spy.mockRestore())
  const responses: ServerResponse[] = []
  const app = fastify().get('/', (_request, reply) => void responses.push(reply.hijack().raw))
  const { stop } = shutdownOf({ server: app.server, cleanup: () => app.close() })
  await app.listen({ host: 'localhost', port: 0 })
  const silent = connect(portOf(app.server), second.address).resume()
  const socket = connect(portOf(app.server), second.address)
  socket.write('GET / HTTP/1.1\r\nHost: pod\r\n\r\n')
  await eventually(() => responses.length === 1)
  const ended = Promise.all([stop(), once(silent, 'close')])
  await eventually(() => !app.server.listening)
  responses[0]?.end('ok')
  expect(await text(socket)).toMatch(closedResponse)
  expect((await ended)[0]).toEqual(clean)
})

test('keeps the client open for the server of a second call', async () => {
  const server = await listening()
  const { client, stop } = shutdownOf({})
  const second = shutdownOf({ client, server })
  const { response } = await request(server)
  const stopped = Promise.all([stop(), second.stop()])
  await eventually(() => !server.listening)
  expect(await client.roles()).toEqual([])
  response.end().once('finish', () => server.closeAllConnections())
  expect(await stopped).toEqual([clean, clean])
})

test('cuts off an endless response, and reports it', async () => {
  const server = await listening()
  const { stop, warnings } = shutdownOf({ server, timeoutMs: 300 })
  const { socket, response } = await request(server)
  response.write('more')
  const [result] = await Promise.all([stop(), once(socket.resume(), 'close')])
  expect(result).toEqual({ cutRequests: 1, isClean: false })
  expect(warnings).toEqual([expect.stringContaining('cut off 1 request')])
})

/** A server of Express whose one caller has gone while `handler` had its request. */
async function deserted(handler: RequestHandler, options: Partial<ShutdownOptions>, head = 'GET / HTTP/1.1') {
  const server = await listening(createServer(express().use(handler)))
  const shutdown = shutdownOf({ server, ...options })
  const socket = connect(portOf(server), '127.0.0.1').resume()
  socket.write(`${head}\r\nHost: pod\r\n\r\n`)
  const response: ServerResponse = (await once(server, 'request'))[1]
  socket.destroy()
  await eventually(() => response.req.socket.closed)
  return { ...shutdown, server, response }
}

test.each<[string, RequestHandler]>([
  ['nothing', () => undefined],
  ['its headers', (_request, response) => response.flushHeaders()],
])('waits for a handler that has sent %s, and whose caller has gone', async (_what, handler) => {
  const cleanup = vi.fn()
  const { stop, server, client, response } = await deserted(handler, { cleanup })
  const stopped = stop()
  await eventually(() => !server.listening)
  expect(await client.roles()).toEqual([])
  expect(cleanup).not.toHaveBeenCalled()
  response.end('ok')
  expect(await stopped).toEqual(clean)
})

test('forces no garbage collection to learn whether such a handler is done', async () => {
  const flags: number[] = []
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) flags.push(entry.toJSON().detail.flags)
  })
  observer.observe({ type: 'gc' })
  onTestFinished(() => observer.disconnect())
  const { stop, response } = await deserted(() => undefined, { timeoutMs: 300 })
  await stop()
  // Node queues an entry in one tick, and delivers it in the next.
  await yieldToEventLoop().then(yieldToEventLoop)
  expect(flags.filter((flag) => flag & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED)).toEqual([])
  response.end()
})

type Work = () => Promise<void>

/** Servers whose handlers leave no sign on the response when they are done. */
const silentServers: Record<string, (work: Work) => Promise<Server>> = {
  express: async (work) =>
    createServer(
      express().use(async (request, response) => {
        await work()
        if (!request.destroyed) response.end()
      }),
    ),
  fastify: async (work) => {
    const app = fastify().get('/', work)
    await app.ready()
    return app.server
  },
}

test.each(Object.entries(silentServers))(
  'stays clean if a handler of %s ends no response for a caller that left',
  async (_name, serve) => {
    const works: (() => void)[] = []
    const server = await listening(await serve(() => new Promise((resolve) => works.push(resolve))))
    const { stop } = shutdownOf({ server, timeoutMs: 300 })
    for (const count of [1, 2]) {
      const socket = connect(portOf(server), '127.0.0.1').resume()
      socket.write('GET / HTTP/1.1\r\nHost: pod\r\n\r\n')
      await eventually(() => works.length === count)
      await once(socket.end(), 'close')
    }
    works.shift()?.()
    expect(await stop()).toEqual(clean)
  },
)

test.each<[string, RequestHandler, string?]>([
  ['a download', (_request, response) => new PassThrough().pipe(response).write('part')],
  ['an upload', (request) => request.resume(), 'POST / HTTP/1.1\r\nContent-Length: 9'],
  ['a destroyed response', (_request, response) => response.destroy()],
])('does not wait for %s that ended with its connection', async (_what, handler, head) => {
  expect(await (await deserted(handler, {}, head)).stop()).toEqual(clean)
})

test.each([
  ['failed', () => Promise.reject(new Error('The pool is broken'))],
  ['did not end', () => new Promise(() => undefined)],
])('reports a cleanup that %s', async (what, cleanup) => {
  const { stop, warnings } = shutdownOf({ cleanup, timeoutMs: 200 })
  expect(await stop()).toEqual({ cutRequests: 0, isClean: false })
  expect(warnings).toEqual([expect.stringContaining(what)])
})

test('removes its signal listeners', async () => {
  const before = process.listenerCount('SIGHUP')
  const { stop } = shutdownOf({ signals: ['SIGHUP'] })
  expect(process.listenerCount('SIGHUP')).toBe(before + 1)
  await stop()
  expect(process.listenerCount('SIGHUP')).toBe(before)
})

test.each([{ server: fastify() }, { signals: ['SIGKILL'] }, { signals: 'SIGTERM' }, { timeoutMs: 0 }, { cleanup: 1 }])(
  'refuses the bad option %#',
  (options) => expect(() => shutdownOf(options as never)).toThrow(Object.keys(options)[0]),
)
