/** A registry that hangs, breaks off or refuses, and bad options. Sockets are real; the clock is the test's. */
import { Agent, type ServerResponse } from 'node:http'
import { SchemaRegistry as PlainClient } from '@kafkajs/confluent-schema-registry'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import type { SchemaRegistryOptions } from '../../src/schema-registry/index.js'
import { fakeLeadership, ManualClock, MemoryCluster } from '../../src/testing/index.js'
import { avroOrder, order } from './orders.js'
import { type Fault, StubRegistry } from './stub.js'

const ofSecondSchema = Buffer.of(0, 0, 0, 0, 2, 14)
const patiently = { timeout: 15_000, interval: 1 }
const respond =
  (status: number, body = ''): Fault =>
  (response) =>
    response.writeHead(status).end(body)

let stub: StubRegistry
let clock: ManualClock
beforeEach(async () => {
  clock = new ManualClock()
  stub = await StubRegistry.start()
  stub.register('orders', avroOrder)
  stub.register('numbers', 'int')
})

/** A registry on the test's clock, and a wait until it has set so many timers: two for a lookup, and one for each pause before a retry. */
function timedRegistry() {
  const timers = vi.spyOn(clock, 'setTimer')
  const timersSet = (count: number) => vi.waitUntil(() => timers.mock.calls.length >= count, patiently)
  return { registry: stub.client({ runtime: clock }), timersSet }
}

test.each<[string, Fault]>([
  ['hangs', () => undefined],
  ['dies', (response) => response.destroy()],
  ['refuses', respond(403)],
])('a registry that %s stops no write and costs no term', async (_, fault) => {
  const cluster = new MemoryCluster({ runtime: clock })
  cluster.createTopic('orders')
  const registry = stub.client({ runtime: clock, timeoutMs: 60_000 })
  const codec = await registry.codec('orders')
  const leadership = await clock.settle(new CoordinationClient({ kafka: cluster, runtime: clock }).acquire('shop'))
  stub.fault = fault
  const failure = registry.decode(ofSecondSchema).catch((error: unknown) => error)
  await vi.waitUntil(() => stub.requests.length === 3, patiently)
  for (let id = 1; id <= 3; id++) {
    await clock.settle(leadership.send({ topic: 'orders', messages: [{ value: order(id) }], codec }))
    expect(await registry.decode(cluster.committed('orders').at(-1)?.value)).toEqual(order(id))
    await clock.advance(30_000)
  }
  expect(await failure).toMatchObject({ code: 'REGISTRY' })
  expect(leadership.signal.aborted).toBe(false)
  stub.fault = undefined
  expect(await registry.decode(ofSecondSchema)).toBe(7)
})

test('no look-up begins inside transact', async () => {
  const registry = stub.client()
  const leadership = fakeLeadership({ role: 'shop' })
  for (const call of [() => registry.codec('orders'), () => registry.decode(ofSecondSchema)]) {
    await expect(leadership.transact(call)).rejects.toThrow(/was called inside transact/)
  }
  expect(stub.requests).toEqual([])
  await leadership.renew()
})

test.each<[string, Fault]>([
  ['no response', () => undefined],
  ['half a response', (response) => response.write('{"sch')],
])('the deadline ends the wait for %s, and closes the socket', async (_, fault) => {
  stub.fault = fault
  const failed = vi.fn()
  stub.client({ runtime: clock }).codec('orders').catch(failed)
  const { socket } = await vi.waitUntil(() => stub.requests[0], patiently)
  await clock.advance(4_999)
  expect(failed).not.toHaveBeenCalled()
  await clock.advance(1)
  await vi.waitUntil(() => socket.destroyed, patiently)
  expect(failed.mock.calls).toMatchObject([[{ code: 'REGISTRY', retriable: true }]])
})

test.each<[string, Fault]>([
  ['503', respond(503, '<html>')],
  ['429', respond(429, 'null')],
  ['a reset', (response) => response.destroy()],
  ['a reset within the response', (response) => response.write('{"sch', () => response.destroy())],
])('a request is repeated after %s', async (_, fault) => {
  stub.fault = fault
  const { registry, timersSet } = timedRegistry()
  const decoded = registry.decode(ofSecondSchema)
  await timersSet(3)
  stub.fault = undefined
  await clock.advance(100)
  expect(await decoded).toBe(7)
})

test.each(['first', 'second'])('a request without a response is sent again, and the %s may respond', async (which) => {
  const held: ServerResponse[] = []
  stub.fault = (response) => held.push(response)
  const decoded = stub.client({ runtime: clock }).decode(ofSecondSchema)
  await vi.waitUntil(() => held.length === 1, patiently)
  await clock.advance(2_500)
  await vi.waitUntil(() => held.length === 2, patiently)
  held[which === 'first' ? 0 : 1]?.end(JSON.stringify({ schema: '"int"' }))
  expect(await decoded).toBe(7)
})

test("retries neither change nor follow those of the package's other instances", async () => {
  const plainClient = (retry = {}) => new PlainClient({ host: stub.url, retry })
  plainClient({ retries: 2, initialRetryTimeInSecs: 0.001 })
  onTestFinished(() => void plainClient({ retries: 3, initialRetryTimeInSecs: 0.1 }))
  stub.fault = respond(503)
  const { registry, timersSet } = timedRegistry()
  const failure = registry.codec('orders').catch((error: unknown) => error)
  await timersSet(3)
  expect(stub.requests).toHaveLength(1)
  await expect(plainClient().getSchema(1)).rejects.toMatchObject({ status: 503 })
  expect(stub.requests).toHaveLength(1 + 3)
  await clock.advance(5_000)
  expect(await failure).toMatchObject({ code: 'REGISTRY', status: 503, retriable: true })
})

test.each([
  [401, /check the option auth/, ''],
  [404, /"No subject"; register the schema/, '{"message":"No subject"}'],
  [200, /no schema; check the option url/, '<html>'],
  [200, /more than 16 MiB/, ' '.repeat(17 * 2 ** 20)],
])('status %i fails at once: %s', async (status, words, body) => {
  stub.fault = respond(status, body)
  const message = expect.stringMatching(words)
  await expect(stub.client().codec('orders')).rejects.toMatchObject({
    code: 'REGISTRY',
    status,
    retriable: false,
    message,
  })
})

test('a signal ends the wait for a codec', async () => {
  const stop = new AbortController()
  stub.fault = () => stop.abort('enough')
  await expect(stub.client().codec('orders', { signal: stop.signal })).rejects.toBe('enough')
})

test('credentials and the agent are used, and no error shows a password', async () => {
  const agent = new Agent()
  const connect = vi.spyOn(agent as Agent & { createConnection(): unknown }, 'createConnection')
  for (const options of [
    { url: `${stub.url.replace('//', '//me:secret%2F@')}/` },
    { auth: { username: 'me', password: 'secret/' } },
    { auth: async () => 'secret\n', agent },
  ]) {
    const failure = await stub.client(options).codec('none').catch(JSON.stringify)
    expect(failure).toContain('404')
    expect(failure).not.toContain('secret')
  }
  const basic = `Basic ${btoa('me:secret/')}`
  expect(stub.requests.map(({ headers }) => headers.authorization)).toEqual([basic, basic, 'Bearer secret'])
  expect(connect).toHaveBeenCalledOnce()
})

test.each([
  ['url', 'me:secret@registry:8081'],
  ['url', 'http://one,http://two'],
  ['url', undefined],
  ['auth', 'me:secret'],
  ['timeoutMs', 0],
  ['avro', 'bigint'],
  ['retry', {}],
  ['headers', 'secret'],
  ['headers', new Map([['a', 'secret']])],
  ['headers', { a: 'secret\nsecret' }],
  ['headers', { 'key: secret': '' }],
  ['headers', { a: undefined }],
  ['avroBytes', true],
  ['jsonBigInts', 'yes'],
  ['logger', {}],
])('the option %s is refused as %o', (option, value) => {
  const message = expect.not.stringContaining('secret')
  expect(() => stub.client({ [option]: value })).toThrow(expect.objectContaining({ code: 'CONFIG', option, message }))
})

test('a bad subject or version is refused', async () => {
  await expect(stub.client().codec('')).rejects.toMatchObject({ option: 'subject' })
  await expect(stub.client().codec('orders', { version: 0 })).rejects.toMatchObject({ option: 'version' })
  const unknownFields = 'reject' as never
  await expect(stub.client().codec('orders', { unknownFields })).rejects.toMatchObject({ option: 'unknownFields' })
})

test.each(['a/secret', '/secret', '#secret', '1?secret'])(
  'the password %s in a url is refused with a remedy',
  (password) => {
    expect(() => stub.client({ url: stub.url.replace('//', `//me:${password}@`) })).toThrow(
      /^(?!.*secret).*option auth/,
    )
  },
)

test.each([undefined, '', { access_token: 'secret' }, 'secret\nsecret'])('%j is not sent as a token', async (token) => {
  const refusal = { code: 'CONFIG', option: 'auth', message: expect.not.stringContaining('secret') }
  await expect(stub.client({ auth: () => token as string }).codec('orders')).rejects.toMatchObject(refusal)
  expect(stub.requests).toEqual([])
})

test.each<[string, Partial<SchemaRegistryOptions>]>([
  ['a password', { auth: { username: 'shop', password: 'open sesame' } }],
  ['a token', { auth: () => 'token-of-the-shop' }],
  ['a header', { headers: { Authorization: 'Bearer token-in-a-header' } }],
])('%s that the registry echoes is not in the error', async (_, options) => {
  stub.fault = (response) => {
    const [kind, token = ''] = String(response.req.headers.authorization).split(' ')
    const decoded = kind === 'Basic' ? Buffer.from(token, 'base64').toString() : `shop:${token}`
    respond(401, JSON.stringify({ message: `${token} is ${decoded}` }))(response)
  }
  await expect(stub.client(options).codec('orders')).rejects.toThrow('401 "*** is shop:***"')
})
