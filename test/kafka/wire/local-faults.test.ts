/** Which `TypeError` of a dial ends a call, and which is retried as an outage. */
import { connect } from 'node:net'
import type { ISocketFactory, KafkaConfig } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { systemRuntime } from '../../../src/base/runtime.js'
import { CoordinationClient } from '../../../src/index.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'
import { endTxnResponse, respondWithVersions, startScriptedBroker } from './scripted-broker.js'

const endTxn = { api: 'EndTxn', transactionalId: 'role', producerId: 1n, producerEpoch: 0, committed: true } as const
const fail = (error: Error) => (): never => {
  throw error
}

async function startBroker(): Promise<{ readonly address: string; readonly port: number }> {
  const broker = await startScriptedBroker((request) => {
    if (!respondWithVersions(request)) request.respond(endTxnResponse(0))
  })
  onTestFinished(() => broker.stop())
  return { address: `127.0.0.1:${broker.port}`, port: broker.port }
}

async function sender(config: Partial<KafkaConfig>) {
  const { address, port } = await startBroker()
  const connection = openKafkaConnection({ kafka: kafkaAt([address], config), runtime: systemRuntime })
  onTestFinished(() => connection.close())
  return (id: number) =>
    connection.request(id === 0 ? 'seed' : { id, host: '127.0.0.1', port }, 'work', endTxn, {
      expiresAt: systemRuntime.monotonicNow() + 60_000,
    })
}

test.each<[string, object, string]>([
  ['an `ssl.ca` of the wrong type', { ssl: { ca: 7 } }, 'options.ca'],
  ['a socket factory with a bug', { socketFactory: fail(new ReferenceError('net is not defined')) }, 'net is not'],
  ['a socket factory that returns no socket', { socketFactory: async () => undefined }, 'is not a function'],
])('%s ends `acquire` with CONFIG', async (_name, config, reason) => {
  const { address } = await startBroker()
  await using client = new CoordinationClient({ kafka: kafkaAt([address], config), logger: silentLogger })
  await expect(client.acquire('role', { signal: AbortSignal.timeout(20_000) })).rejects.toMatchObject({
    code: 'CONFIG',
    option: 'kafka',
    message: expect.stringContaining(reason),
  })
})

const outage = { kind: 'unreachable', cause: expect.not.objectContaining({ code: 'CONFIG' }) }

test.each<[string, Partial<KafkaConfig>]>([
  ['a `brokers` function whose fetch fails', { brokers: fail(new TypeError('fetch failed')) }],
  ['a socket factory whose tunnel is down', { socketFactory: fail(new Error('no tunnel')) }],
])('%s is an outage', async (_name, config) => {
  await expect((await sender(config))(0)).rejects.toMatchObject(outage)
})

test('after a connection has worked, a TypeError of the socket factory is retried', async () => {
  const working: ISocketFactory = ({ host, port, onConnect }) => connect({ host, port }, onConnect)
  let factory = working
  const send = await sender({ socketFactory: (options) => factory(options) })
  await send(1)
  factory = fail(new TypeError('the tunnel is undefined'))
  await expect(send(2)).rejects.toMatchObject(outage)
  factory = working
  expect(await send(2)).toMatchObject({ errorCode: 0 })
})
