/** The chunks of a large response are freed once they are copied, unless someone else may use them. */
import { Socket } from 'node:net'
import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { systemRuntime } from '../../../src/base/runtime.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { freeChunk } from '../../../src/kafka/wire/large-frames.js'
import { WireWriter } from '../../support/wire.js'
import { respondWithVersions, startScriptedBroker } from './scripted-broker.js'

const MiB = 2 ** 20

/** A response of EndTxn, filled up by a tagged field that no version knows. */
function responseOf(mebibytes: number): Buffer {
  const head = new WireWriter().int32(0).int16(51).toBuffer()
  const oneTag = Buffer.of(1, 99, 0x80, 0x80, 0x80 | ((mebibytes % 2) << 6), mebibytes >> 1)
  return Buffer.concat([head, oneTag, Buffer.alloc(mebibytes * MiB)])
}

/** The bytes of the socket's chunks that still have their memory after a response of this size. */
async function bytesKept(socket: Socket, mebibytes: number): Promise<number> {
  const broker = await startScriptedBroker((request) => {
    if (!respondWithVersions(request)) request.respond(responseOf(mebibytes))
  })
  onTestFinished(() => broker.stop())
  const push = vi.spyOn(socket, 'push')
  const kafka = new Kafka({
    brokers: [`127.0.0.1:${broker.port}`],
    logLevel: logLevel.NOTHING,
    socketFactory: ({ host, port, onConnect }) => socket.connect({ host, port }, onConnect),
  })
  const connection = openKafkaConnection({ kafka, runtime: systemRuntime })
  onTestFinished(() => connection.close())
  const response = await connection.request(
    { id: 1, host: '127.0.0.1', port: broker.port },
    'work',
    { api: 'EndTxn', transactionalId: 'role', producerId: 1n, producerEpoch: 0, committed: true },
    { expiresAt: systemRuntime.monotonicNow() + 60_000 },
  )
  expect(response.errorCode).toBe(51)
  return push.mock.calls.reduce((sum, [chunk]) => sum + chunk.length, 0)
}

test.each([2, 8])('the chunks of a response of %i MiB are freed, from Node.js 21 on', async (mebibytes) => {
  const kept = await bytesKept(new Socket(), mebibytes)
  // The small response of ApiVersions keeps its chunk, so the sum is not 0.
  if ('transfer' in ArrayBuffer.prototype) expect(kept).toBeLessThan(1_000)
  else expect(kept).toBeGreaterThan(mebibytes * MiB)
})

test('a second listener keeps its chunks', async () => {
  const socket = new Socket().on('data', () => undefined)
  expect(await bytesKept(socket, 2)).toBeGreaterThan(2 * MiB)
})

test('another kind of socket keeps its chunks', async () => {
  expect(await bytesKept(new (class extends Socket {})(), 2)).toBeGreaterThan(2 * MiB)
})

test('a chunk that shares its memory is kept', () => {
  const socket = new Socket().pause().on('data', () => undefined)
  const memory = Buffer.alloc(100)
  freeChunk(socket, memory.subarray(0, 99))
  expect(memory.length).toBe(100)
})
