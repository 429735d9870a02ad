import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { startDelayingProxy } from '../../../tools/brokers/delaying-proxy.js'
import { freePort } from '../../support/free-ports.js'
import { WireWriter } from '../../support/wire.js'

afterEach(() => void vi.restoreAllMocks())

test.each([
  ['broker-2-fetcher-1', [4, 3]],
  ['AddPartitionsManager-client-3', [4, 3]],
  ['broker-1-txn-marker-sender', []],
])('a request of %s to broker 1 and its response arrive whole, after delays of %j ms', async (clientId, delays) => {
  const broker = createServer((socket) => socket.once('data', (request) => socket.end(request)))
  await once(broker.listen(0, '127.0.0.1'), 'listening')
  const port = await freePort()
  const brokerPort = (broker.address() as AddressInfo).port
  const close = await startDelayingProxy({ port, brokerPort, brokerId: 1, roundTripMs: 7 })
  onTestFinished(async () => {
    await close()
    broker.close()
  })
  const timers = vi.spyOn(globalThis, 'setTimeout')
  const request = new WireWriter().int32(0).int16(18).int16(0).int32(1).string(clientId).toBuffer()
  const caller = connect(port, '127.0.0.1')
  caller.write(request)
  expect(Buffer.concat(await caller.toArray())).toEqual(request)
  expect([...new Set(timers.mock.calls.map(([, ms]) => ms))]).toEqual(delays)
})
