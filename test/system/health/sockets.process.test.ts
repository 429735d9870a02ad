/** Health over real sockets: a gateway whose connections to Kafka fall silent, and a forwarded request that breaks. */
import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { type ClientOptions, CoordinationClient } from '../../../src/index.js'
import { MemoryCluster, startDevBroker } from '../../../src/testing/index.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { freePort } from '../../support/free-ports.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

const patiently = { timeout: 60_000, interval: 200 }

async function listen(listener: RequestListener): Promise<{ server: Server; address: string }> {
  const port = await freePort()
  const server = createServer(listener).listen(port, '127.0.0.1')
  onTestFinished(() => void server.close().closeAllConnections())
  await once(server, 'listening')
  return { server, address: `http://127.0.0.1:${port}` }
}

function fleetOf(options: ClientOptions, address?: string): Fleet {
  const client = new CoordinationClient({ runtime: unmeasuredRuntime, logger: silentLogger, ...options })
  onTestFinished(() => client.close({ timeoutMs: 0 }))
  return new Fleet({ client, name: 'tenants', address, placement: 'here', idleMs: 600_000 })
}

test('a gateway whose connections fall silent tells the age of its view, and recovers', async () => {
  const cluster = new MemoryCluster()
  const broker = await startDevBroker({ cluster })
  const proxy = await startFrameProxy(broker.bootstrap)
  onTestFinished(async () => {
    await proxy.close()
    await broker.close()
  })
  const old = await listen((_, response) => response.setHeader('connection', 'close').end('one'))
  const next = await listen((_, response) => response.end('two'))
  const one = fleetOf({ kafka: cluster, memberId: 'one' }, old.address)
  await one.join()
  await (await one.open('acme')).close()
  const kafka = kafkaAt(proxy.bootstrap)
  const gateway = fleetOf({ kafka, leaseMs: 4_000 })
  const call = async (): Promise<string> => await (await gateway.fetch('acme', '/')).text()
  expect(await call()).toBe('one')
  expect(gateway.health().isHealthy).toBe(true)

  const silence = proxy.silence('both')
  await fleetOf({ kafka: cluster, memberId: 'two' }, next.address).join()
  await one.move('acme', { to: 'two' })
  await vi.waitFor(async () => expect((await one.describe('acme')).owner).toBe('two'), patiently)
  await once(old.server.close(), 'close')
  const age = /view of the fleet is \d+ ms old/
  await expect(call()).rejects.toThrow(age)
  await vi.waitFor(() => expect(gateway.health().problem).toMatch(age), patiently)

  silence.lift()
  await vi.waitFor(async () => expect(await call()).toBe('two'), patiently)
  expect(gateway.health().isHealthy).toBe(true)
}, 180_000)

test('a gateway whose forwarded requests all end with 502 says so, and recovers', async () => {
  const kafka = new MemoryCluster()
  let isBroken = true
  const owner = await listen((request, response) =>
    isBroken ? request.socket.destroy() : response.writeHead(502).end(),
  )
  await fleetOf({ kafka, memberId: 'one' }, owner.address).join()
  const gateway = fleetOf({ kafka, leaseMs: 2_000 })
  const { address } = await listen((request, response) => void gateway.forward('acme', request, response))
  const call = async (): Promise<number> => {
    const response = await fetch(address)
    await response.text()
    return response.status
  }
  await vi.waitFor(async () => {
    expect(await call()).toBe(502)
    expect(gateway.health().problem).toMatch(/requests for 'acme' have failed .* broke off/)
  }, patiently)
  isBroken = false
  // The handler's own 502 is a response.
  expect(await call()).toBe(502)
  expect(gateway.health().problem).toBeUndefined()
}, 180_000)
