/** What a program hears if an address leads to no broker, to another protocol, or to a second cluster. */
import { createServer as createHttpServer } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { createServer } from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { systemRuntime } from '../../src/base/runtime.js'
import { type ClientOptions, CoordinationClient } from '../../src/index.js'
import { openKafkaConnection } from '../../src/kafka/wire/connection.js'
import { MemoryCluster, startDevBroker } from '../../src/testing/index.js'
import { selfSignedCertificate } from '../support/certificate.js'
import { freePort } from '../support/free-ports.js'
import { kafkaAt } from '../support/kafkajs.js'
import { silentLogger, warningsTo } from '../support/logger.js'
import { brokerAdvertising, listening, wrongAddresses } from '../support/wrong-addresses.js'

function clientOf(options: ClientOptions): CoordinationClient {
  const client = new CoordinationClient(options)
  onTestFinished(() => client.close({ timeoutMs: 0 }))
  return client
}

async function devBroker(port = 0) {
  const broker = await startDevBroker({ port, brokers: 1, logger: silentLogger })
  onTestFinished(() => broker.close())
  const [address = ''] = broker.bootstrap
  return { ...broker, address }
}

/** Sends Metadata to the list, or to broker 1 at an address. */
function askerOf(kafka: object) {
  const connection = openKafkaConnection({ kafka: { connectionTimeout: 60_000, ...kafka }, runtime: systemRuntime })
  onTestFinished(() => connection.close())
  return (address?: string, withinMs = 60_000) => {
    const [host = '', port] = address?.split(':') ?? []
    const node = address === undefined ? 'seed' : { id: 1, host, port: Number(port) }
    const options = { expiresAt: systemRuntime.monotonicNow() + withinMs }
    return connection.request(node, 'work', { api: 'Metadata', topics: [] }, options)
  }
}

describe('advertised.listeners', () => {
  test.each(Object.entries(wrongAddresses))('is named if the address is %s', async (_, wrongAddress) => {
    const address = await wrongAddress()
    const ask = askerOf({ brokers: await brokerAdvertising(address) })
    await ask()
    await expect(ask(address, 100)).rejects.toThrow(
      new RegExp(`${address}.*the broker advertises this address.*advertised.listeners$`),
    )
  })

  test.each(['refused', 'silent'] as const)('is named by a call if the port is %s', async (kind) => {
    const remote = new MemoryCluster({ brokers: 1 })
    await clientOf({ kafka: remote }).prepareTopic()
    const address = await wrongAddresses[kind]()
    const client = clientOf({ kafka: { brokers: await brokerAdvertising(address, remote) }, logger: silentLogger })
    await client.prepareTopic()
    await expect(client.describe('pump', { timeoutMs: 500 })).rejects.toThrow(
      new RegExp(`${address}.*advertised.listeners$`),
    )
  })

  test('is not blamed for a listed address, or for one that has worked', async () => {
    const broker = await devBroker(await freePort())
    const ask = askerOf({ brokers: broker.address })
    await ask(broker.address)
    await broker.close()
    await ask(broker.address).catch(() => undefined)
    await expect(ask(broker.address)).rejects.toThrow(/ECONNREFUSED [\d.:]+$/)
    await expect(askerOf({ brokers: broker.address })()).rejects.toThrow(/check kafka.brokers$/)
  })
})

describe('a port that is not Kafka', () => {
  const certificate = selfSignedCertificate('ingress')
  const ssl = { ca: certificate.cert }

  test.each([
    ['HTTP', () => createHttpServer(), false, 'HTTP/1.1 400 Bad Request'],
    ['HTTP, with ssl', () => createHttpServer(), ssl, 'such as HTTP'],
    ['HTTPS, with ssl', () => createHttpsServer(certificate), ssl, 'HTTP/1.1 400 Bad Request'],
    ['SSH', () => createServer((socket) => socket.write('SSH-2.0-x\r\n')), false, 'SSH-2.0-x'],
  ])('is named, and kafka.ssl is not blamed: %s', async (_, server, ssl, said) => {
    const error = String(await askerOf({ brokers: await listening(server()), ssl })().catch((thrown) => thrown))
    expect(error).toContain(said)
    expect(error).toMatch(/this port speaks another protocol.*; check it$/)
    expect(error).not.toContain('kafka.ssl')
  })

  test('a broker without TLS still gets the hint at kafka.ssl', async () => {
    await expect(askerOf({ brokers: (await devBroker()).address, ssl })()).rejects.toThrow(/remove kafka.ssl$/)
  })

  test('an ingress is suspected if a valid ca did not sign the certificate', async () => {
    const brokers = await listening(createHttpsServer(certificate))
    const ca = selfSignedCertificate('broker').cert
    await expect(askerOf({ brokers, ssl: { ca } })()).rejects.toThrow(/no CA in kafka.ssl.ca .* no ingress or proxy/)
    await expect(askerOf({ brokers, ssl: true })()).rejects.toThrow(/set kafka.ssl.ca/)
  })
})

describe('two clusters', () => {
  const clusterFindings = async (client: CoordinationClient) =>
    (await client.verify()).filter(({ code, found }) => code === 'cluster-id' || found.includes('cluster id'))

  test.each([
    ['settings', (brokers: string[]) => ({ brokers })],
    ['a function', (brokers: string[]) => ({ brokers: async () => brokers })],
    ['a kafkajs client', (brokers: string[]) => kafkaAt(brokers)],
  ])('in one list of %s are a finding, and one warning without a logger', async (_, kafkaOf) => {
    const emitted = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
    onTestFinished(() => emitted.mockRestore())
    const [one, other] = [(await devBroker()).address, (await devBroker()).address]
    const client = clientOf({ kafka: kafkaOf([one, one, one, other]) })
    const found = `cluster \\S+ at .*bootstrap broker ${one}`
    const finding = { code: 'cluster-id', severity: 'error', found: expect.stringMatching(found) }
    expect(await clusterFindings(client)).toMatchObject([finding])
    expect((await clusterFindings(client))[0]?.found).toContain(`bootstrap broker ${other}`)
    expect(emitted.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining('two Kafka clusters')])
    expect(await client.tryAcquire('pump')).toMatchObject({ role: 'pump' })
  })

  test("are found behind a tunnel to a broker that advertises the address of the developer's own", async () => {
    const own = await devBroker()
    const remote = new MemoryCluster({ brokers: 1 })
    for (const kafka of [own.cluster, remote]) await clientOf({ kafka }).prepareTopic()
    const tunnel = await brokerAdvertising(own.address, remote)
    const found = `^cluster \\S+ at bootstrap broker ${tunnel}; cluster \\S+ at broker 1 \\(${own.address}\\)$`
    expect(await clusterFindings(clientOf({ kafka: { brokers: tunnel }, logger: silentLogger }))).toMatchObject([
      { code: 'cluster-id', found: expect.stringMatching(found) },
    ])
  })

  test('are not found in three brokers of one cluster, and a dead address is only not checked', async () => {
    await using broker = await startDevBroker({ brokers: 3, logger: silentLogger })
    const dead = await wrongAddresses.refused()
    const warnings: string[] = []
    const client = clientOf({ kafka: { brokers: [...broker.bootstrap, dead] }, logger: warningsTo(warnings) })
    expect(await clusterFindings(client)).toMatchObject([
      { code: 'not-checked', severity: 'info', found: expect.stringMatching(`${dead}.*ECONNREFUSED [\\d.:]+$`) },
    ])
    expect(warnings).toEqual([])
  })

  test('a restarted dev broker is no finding, and the warning names that cause', async () => {
    const port = await freePort()
    const first = await devBroker(port)
    const warnings: string[] = []
    const client = clientOf({ kafka: { brokers: first.address }, logger: warningsTo(warnings) })
    await client.verify()
    await first.close()
    await devBroker(port)
    expect(await clusterFindings(client)).toEqual([])
    expect(warnings).toEqual([expect.stringContaining('as when a dev broker restarts')])
  })
})
