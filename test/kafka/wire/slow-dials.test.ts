/** Dials that take longer than a request may, as with slow name lookups. */
import { once } from 'node:events'
import { Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { ManualClock, startDevBroker } from '../../../src/testing/index.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { silentLogger } from '../../support/logger.js'

async function slowKafka(connectionTimeout: number, onDial = (_finish: () => void) => {}) {
  const broker = await startDevBroker()
  onTestFinished(() => broker.close())
  const dials: { socket: Socket; finish: () => void }[] = []
  const kafka = kafkaAt(broker.bootstrap, {
    connectionTimeout,
    socketFactory: ({ host, port, onConnect }) => {
      const socket = new Socket()
      const finish = () => void (socket.destroyed || socket.connect({ host, port }, onConnect))
      dials.push({ socket, finish })
      onDial(finish)
      return socket
    },
  })
  const port = Number(broker.bootstrap[0]?.split(':').at(-1))
  return { kafka, dials, node: { id: 1, host: '127.0.0.1', port } }
}

async function afterTimeout() {
  const { kafka, dials } = await slowKafka(10_000)
  const clock = new ManualClock()
  const connection = openKafkaConnection({ kafka, runtime: clock })
  onTestFinished(() => connection.close())
  const ask = () =>
    connection.request('seed', 'work', { api: 'ApiVersions' }, { expiresAt: clock.monotonicNow() + 5_000 })
  const dialled = (count: number) =>
    vi.waitFor(() => expect(dials).toHaveLength(count), { interval: 1, timeout: 20_000 })
  const first = ask().catch((error: unknown) => error)
  await dialled(1)
  await clock.advance(5_000)
  expect(await first).toMatchObject({
    kind: 'timeout',
    written: false,
    message: expect.stringContaining('requestTimeoutMs'),
  })
  return { connection, clock, dials, ask, dialled, open: () => dials.map(({ socket }) => !socket.destroyed) }
}

test.each([0, 1])('the next request uses dial %i if that opens first, and the other one ends', async (winner) => {
  const { ask, dialled, dials, open, clock } = await afterTimeout()
  const second = ask()
  await dialled(2)
  dials[winner]?.finish()
  expect(await second).toMatchObject({ errorCode: 0 })
  await clock.advance(20_000)
  expect(open()).toEqual([winner === 0, winner === 1])
})

test('a slow dial ends at connectionTimeout', async () => {
  const { clock, open } = await afterTimeout()
  await clock.advance(4_999)
  expect(open()).toEqual([true])
  await clock.advance(1)
  expect(open()).toEqual([false])
})

test('close ends a slow dial at once', async () => {
  const { connection, open, clock } = await afterTimeout()
  connection.close()
  expect([open(), clock.pendingTimers]).toEqual([[false], 0])
})

test.each([4_900, 8_000])('a dial ahead that takes %i ms waits for a request until connectionTimeout', async (ms) => {
  const { kafka, dials, node } = await slowKafka(9_000)
  const clock = new ManualClock()
  const connection = openKafkaConnection({ kafka, runtime: clock })
  onTestFinished(() => connection.close())
  connection.dialAhead?.(node, 'poll', { expiresAt: clock.monotonicNow() + 5_000 })
  const { socket, finish } = await vi.waitUntil(() => dials[0], { interval: 1, timeout: 20_000 })
  await clock.advance(ms)
  expect(socket.destroyed).toBe(false)
  finish()
  await once(socket, 'data')
  await clock.advance(8_999 - ms)
  expect(socket.destroyed).toBe(false)
  await clock.advance(1)
  expect([socket.destroyed, clock.pendingTimers]).toEqual([true, 0])
})

test('a client leads although each dial takes longer than requestTimeoutMs', async () => {
  const { kafka } = await slowKafka(60_000, (finish) => setTimeout(finish, 600))
  await using client = new CoordinationClient({ kafka, requestTimeoutMs: 500, logger: silentLogger })
  expect((await client.acquire('role')).role).toBe('role')
})
