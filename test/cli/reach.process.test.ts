/** Finding a cluster at the start: a silent broker in the list, a Kafka that starts late, and one that never does. */
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { pino } from 'pino'
import { afterEach, expect, test } from 'vitest'
import { openKafka } from '../../src/cli/kafka.js'
import { reachCluster } from '../../src/cli/reach.js'
import { type ClientOptions, CoordinationClient } from '../../src/index.js'
import { startDevBroker } from '../../src/testing/index.js'
import { freePort } from '../support/free-ports.js'

const undo: (() => unknown)[] = []
afterEach(async () => {
  for (const step of undo.splice(0).reverse()) await step()
})

/** Accepts connections and never responds, as a stopped broker does. */
async function silentBroker(): Promise<string> {
  const server = createServer((socket) => {
    undo.push(() => socket.destroy())
    socket.on('error', () => undefined)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  undo.push(() => server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function reach(
  brokers: readonly string[],
  reachTimeoutMs = 5_000,
  printMessage = (_: string): void => undefined,
  options: Partial<ClientOptions> = {},
): Promise<CoordinationClient> {
  const logger = pino({ level: 'silent' })
  const client = await reachCluster({
    brokers,
    open: (order) => {
      const kafka = openKafka({ brokers: order, clientId: 'test' }, logger)
      return { kafka, client: new CoordinationClient({ ...kafka.options, ...options }) }
    },
    ask: async (one, signal, timeoutMs) => void (await one.prepareTopic({ signal, timeoutMs })),
    reachTimeoutMs,
    explainAfterMs: 200,
    signal: undefined,
    printMessage,
  })
  undo.push(() => client.close())
  return client
}

test('a silent broker at the head of the list does not hide the others', async () => {
  const broker = await startDevBroker()
  undo.push(() => broker.close())
  const client = await reach([await silentBroker(), ...broker.bootstrap])
  expect((await client.describe('orders')).state).toBe('vacant')
})

test('a Kafka that starts late is waited for as long as asked, and the user is told', async () => {
  const port = await freePort()
  const address = `127.0.0.1:${port}`
  let reaching: Promise<CoordinationClient> | undefined
  const told = await new Promise((resolve) => {
    reaching = reach([address], 600_000, resolve)
  })
  expect(told).toMatch(/did not respond within 0.2 s.* trying$/)
  const late = await startDevBroker({ port })
  undo.push(() => late.close())
  expect((await (await reaching)?.describe('orders'))?.state).toBe('vacant')
})

test('the wait outlasts the request timeouts of the client', async () => {
  const startedAt = performance.now()
  const told: string[] = []
  const reaching = reach([await silentBroker()], 600, (line) => void told.push(line), { requestTimeoutMs: 100 })
  await expect(reaching).rejects.toMatchObject({ exitCode: 6 })
  expect(performance.now() - startedAt).toBeGreaterThan(400)
  expect(told).toHaveLength(1)
})

test('a cluster that never responds ends the wait with 6 and the reason', async () => {
  await expect(reach([await silentBroker()], 300)).rejects.toMatchObject({
    exitCode: 6,
    message: expect.stringMatching(/^Kafka at 127.0.0.1:\d+ did not respond within 0.3 s/),
  })
})

test('a setting that no client takes is told as what it is', async () => {
  const reaching = reach(['127.0.0.1:1'], 300, undefined, { topic: 'a b' })
  await expect(reaching).rejects.toMatchObject({ code: 'CONFIG', option: 'topic' })
})
