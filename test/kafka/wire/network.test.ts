/** IPv6, names with several addresses, client certificates, and connections that a proxy has forgotten. */
import { once } from 'node:events'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { createServer } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { type Runtime, systemRuntime } from '../../../src/base/runtime.js'
import type { ChannelName } from '../../../src/kafka/requests/connection.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { ManualClock } from '../../../src/testing/clock.js'
import { selfSignedCertificate } from '../../support/certificate.js'
import { freePort } from '../../support/free-ports.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { endTxnResponse, respondWithVersions, startScriptedBroker } from './scripted-broker.js'

const endTxn = { api: 'EndTxn', transactionalId: 'role', producerId: 1n, producerEpoch: 0, committed: true } as const
const identity = selfSignedCertificate('broker', 'IP:::1,IP:127.0.0.1')

async function startBroker(forgotten = new Set<Socket>()) {
  const broker = await startScriptedBroker((request) => {
    if (!forgotten.has(request.socket) && !respondWithVersions(request)) request.respond(endTxnResponse(0))
  })
  onTestFinished(() => broker.stop())
  return broker
}

/** The port of a TLS listener in front of a broker. It refuses clients without the `trusted` certificate. */
async function startTls(host: string, trusted = identity.cert): Promise<number> {
  const { port } = await startBroker()
  const server = createServer({ ...identity, ca: trusted, requestCert: true }, (socket) => {
    const behind = connect(port, '127.0.0.1').on('error', () => socket.destroy())
    socket
      .on('error', () => behind.destroy())
      .pipe(behind)
      .pipe(socket)
  })
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

function sender(kafka: unknown, runtime: Runtime = systemRuntime) {
  const connection = openKafkaConnection({ kafka, runtime })
  onTestFinished(() => connection.close())
  return (to: { host: string; port: number } | 'seed' = 'seed', channel: ChannelName = 'work') =>
    connection.request(to === 'seed' ? to : { id: 1, ...to }, channel, endTxn, {
      expiresAt: runtime.monotonicNow() + 5_000,
    })
}

test('IPv6 addresses are reached as seeds and as advertised brokers', async () => {
  const port = await startTls('::1')
  const address = `[::1]:${port}`
  const ssl = { ...identity, ca: identity.cert }
  for (const brokers of [address, `SSL://${address}`, [address], () => [address]]) {
    const send = sender({ brokers, ssl })
    for (const to of ['seed', { host: '::1', port }, { host: '[::1]', port }] as const) {
      expect(await send(to)).toMatchObject({ errorCode: 0 })
    }
  }
  expect(() => sender({ brokers: '::1:9092' })).toThrow('as in [::1]:9092')
  await expect(sender(kafkaAt([address]))()).rejects.toThrow('cannot read an IPv6 address')
})

test('the connection error lists the failure of every address that the host name resolves to', async () => {
  const port = await freePort()
  const addresses = [
    { address: '::1', family: 6 },
    { address: '127.0.0.1', family: 4 },
  ]
  const lookup = (_name: string, _options: object, found: (error: null, all: object) => void) =>
    setImmediate(found, null, addresses)
  await expect(sender({ brokers: `localhost:${port}`, ssl: { lookup } })()).rejects.toThrow(
    /ECONNREFUSED ::1.*ECONNREFUSED 127.0.0.1/,
  )
})

test.each([
  [3, 'expired at'],
  [-3, 'is not valid before'],
])('a client certificate invalid %i days from now is reported, and its replacement works', async (days, problem) => {
  const ssl = { ...selfSignedCertificate('old'), ca: identity.cert }
  const runtime = { ...systemRuntime, wallNow: () => Date.now() + days * 86_400_000 }
  const send = sender({ brokers: `127.0.0.1:${await startTls('127.0.0.1')}`, ssl }, runtime)
  await expect(send()).rejects.toThrow(`the client certificate ${problem}`)
  Object.assign(ssl, identity)
  expect(await send()).toMatchObject({ errorCode: 0 })
})

test.each(['timeout', 'pause'])('after a %s, a silently dropped connection is not reused', async (event) => {
  const forgotten = new Set<Socket>()
  const { port, sockets } = await startBroker(forgotten)
  const clock = new ManualClock()
  const send = sender({ brokers: `127.0.0.1:${port}` }, clock)
  const node = { host: '127.0.0.1', port }
  await Promise.all([send(), send(node)])
  for (const socket of sockets) forgotten.add(socket)
  const failed = event === 'timeout' ? send().catch(() => undefined) : undefined
  await clock.advance(event === 'timeout' ? 5_000 : 61_000)
  await failed
  expect(await send(node)).toMatchObject({ errorCode: 0 })
})
