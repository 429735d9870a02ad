/**
 * Clients that misbehave, and clients that share a broker: whatever one of them sends, or does not read, its own connection alone
 * ends or waits by it.
 */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { encodeBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { type DevBroker, startDevBroker } from '../../../src/testing/index.js'
import type { ServedOutcome } from '../../../src/testing/memory/served.js'
import {
  type ApiKeyName,
  apiKeys,
  encodeRequest,
  FrameSplitter,
  framed,
  parseAddress,
  WireConnection,
  WireReader,
  WireWriter,
} from '../../support/wire.js'
import { respond, type Script, ScriptedServing } from './scripted-serving.js'

const noFeatures = respond({ errorCode: 0, apis: [], features: new Map() })
const cleanUps: (() => unknown)[] = []
const lines: string[] = []
let broker: DevBroker<ScriptedServing>
/** Replaced by a test that wants other responses. */
let script: Script

beforeEach(async () => {
  script = () => noFeatures
  lines.length = 0
  const log = (_fields: object, message: string): void => void lines.push(message)
  broker = await startDevBroker({
    cluster: new ScriptedServing((asked) => script(asked)),
    logger: { info: log, warn: log },
  })
})

afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0)) cleanUp()
  await broker.close()
})

async function dial(): Promise<Socket> {
  const socket = connect({ ...parseAddress(broker.bootstrap[0] ?? ''), noDelay: true })
  cleanUps.push(() => socket.destroy())
  socket.on('error', () => {})
  await once(socket, 'connect')
  return socket
}

async function wire(): Promise<WireConnection> {
  const connection = await WireConnection.open(broker.bootstrap[0] ?? '')
  cleanUps.push(() => connection.close())
  return connection
}

function request(api: ApiKeyName | number, version: number, body: Buffer, correlationId = 1): Buffer {
  return framed(encodeRequest(typeof api === 'number' ? api : apiKeys[api], version, correlationId, 'rude', body))
}

/** A request that a well client sends, with a good response. */
async function expectServed(): Promise<void> {
  const connection = await wire()
  const body = await connection.request('ApiVersions', 0, Buffer.alloc(0))
  expect(body.int16()).toBe(0)
  connection.close()
}

const nothing = Buffer.alloc(0)
const anyMetadata = new WireWriter().array([], () => {}).toBuffer()

describe('a connection is closed, and the reason told,', () => {
  test.each([
    ['for a size below zero', Buffer.of(0xff, 0xff, 0xff, 0xff), 'a request of -1 bytes'],
    ['for a size above the limit', Buffer.of(0x7f, 0xff, 0xff, 0xff), 'at most 33554432 are taken'],
    ['for what is no Kafka at all', Buffer.from('GET / HTTP/1.1\r\n\r\n'), 'a request of 1195725856 bytes'],
    ['for a client that speaks TLS', Buffer.of(0x16, 0x03, 0x01, 0x02, 0x00), 'turn ssl off for a dev broker'],
    ['for a frame without a header', framed(Buffer.of(0, 18)), 'malformed'],
    ['for a body that ends too early', request('Metadata', 4, Buffer.of(0, 0, 0, 1, 0)), 'malformed: Metadata 4'],
    [
      'for a body with something behind it',
      request('Metadata', 1, Buffer.concat([anyMetadata, Buffer.of(0)])),
      '1 bytes',
    ],
    ['for an array that cannot fit', request('Metadata', 1, Buffer.of(0x7f, 0xff, 0xff, 0xff)), 'cannot fit'],
    ['for an API that is not served', request(999, 0, nothing), 'API 999 version 0 is not served'],
    [
      'for a static member of a group',
      request('JoinGroup', 5, nothing),
      'JoinGroup 5 is not served, only versions 2 to 4',
    ],
    ['for a version below the range', request('Fetch', 3, nothing), 'Fetch 3 is not served, only versions 4 to 12'],
    [
      'for a version above the range',
      request('Produce', 12, nothing),
      'Produce 12 is not served, only versions 3 to 11',
    ],
    [
      'for an offset that is not served',
      request(
        'ListOffsets',
        1,
        new WireWriter()
          .int32(-1)
          .array([0], (w) => w.string('t').array([0], (p) => p.int32(0).int64(-3n)))
          .toBuffer(),
      ),
      'ListOffsets at -3 is not served',
    ],
  ])('%s', async (_why, bytes, reason) => {
    const socket = await dial()
    socket.write(bytes)
    socket.resume()
    await once(socket, 'close')
    expect(lines.filter((line) => line.includes(reason))).toHaveLength(1)
    expect(broker.cluster.asked).toEqual([])
    await expectServed()
  })

  test('when the cluster ends it', async () => {
    script = () => ({ kind: 'close' })
    const connection = await wire()
    await expect(connection.request('ApiVersions', 0, nothing)).rejects.toThrow('The broker closed the connection')
    await connection.closed
  })

  test('when the cluster fails', async () => {
    script = () => Promise.reject(new Error('a fault of the model'))
    const connection = await wire()
    await expect(connection.request('ApiVersions', 0, nothing)).rejects.toThrow('The broker closed the connection')
    expect(lines.filter((line) => line.includes('a fault of the model'))).toHaveLength(1)
  })

  test('when a Produce without a response was refused', async () => {
    script = ({ request: { api } }) =>
      api !== 'Produce'
        ? noFeatures
        : respond({
            topics: [
              {
                topic: 't',
                partitions: [{ partition: 0, errorCode: 3, baseOffset: -1n, errorMessage: null, recordErrors: [] }],
              },
            ],
          })
    const connection = await wire()
    await expect(connection.request('Produce', 3, produceBody(0, encodeBatch(oneRecord)))).rejects.toThrow('closed')
    expect(lines.at(-1)).toContain('a Produce with acks 0 was refused with code 3')
  })
})

const oneRecord = {
  producerId: -1n,
  producerEpoch: -1,
  baseSequence: -1,
  transactional: false,
  records: [{ key: null, value: Buffer.from('v'), headers: [], timestamp: 5n }],
}

function produceBody(acks: number, ...batches: readonly Buffer[]): Buffer {
  return new WireWriter()
    .string(null)
    .int16(acks)
    .int32(1000)
    .array([0], (topic) =>
      topic.string('t').array([...batches.entries()], (partition, [index, bytes]) => {
        partition.int32(index).int32(bytes.length).bytes(bytes)
      }),
    )
    .toBuffer()
}

describe('a Produce', () => {
  test('is refused partition by partition, where bytes are bad', async () => {
    script = ({ request: asked }) =>
      asked.api !== 'Produce'
        ? noFeatures
        : respond({
            topics: asked.topics.map(({ topic, partitions }) => ({
              topic,
              partitions: partitions.map(({ partition }) => ({
                partition,
                errorCode: 0,
                baseOffset: 9n,
                errorMessage: null,
                recordErrors: [],
              })),
            })),
          })
    const broken = Buffer.from(encodeBatch(oneRecord)).fill(0, 17, 21)
    const connection = await wire()
    const reader = await connection.request('Produce', 3, produceBody(-1, broken, encodeBatch(oneRecord), broken))
    const responded = reader.array((topic) => {
      topic.string()
      return topic.array((partition) => [partition.int32(), partition.int16(), partition.int64(), partition.int64()])
    })
    expect(responded).toEqual([
      [
        [0, 2, -1n, -1n],
        [1, 0, 9n, -1n],
        [2, 2, -1n, -1n],
      ],
    ])
    expect(broker.cluster.asked.map(({ request: asked }) => asked)).toMatchObject([
      { api: 'Produce', topics: [{ topic: 't', partitions: [{ partition: 1 }] }] },
    ])
  })

  test('with acks 0 has no response, and the next request has its own', async () => {
    script = ({ request: { api } }) => (api === 'Produce' ? respond({ topics: [taken] }) : noFeatures)
    const taken = {
      topic: 't',
      partitions: [{ partition: 0, errorCode: 0, baseOffset: 0n, errorMessage: null, recordErrors: [] }],
    }
    const socket = await dial()
    socket.write(request('Produce', 3, produceBody(0, encodeBatch(oneRecord)), 1))
    socket.write(request('ApiVersions', 0, nothing, 2))
    const [chunk] = await once(socket, 'data')
    expect(chunk.readInt32BE(4)).toBe(2)
  })

  test('with other acks is refused', async () => {
    const connection = await wire()
    const reader = await connection.request('Produce', 3, produceBody(2, encodeBatch(oneRecord)))
    const codes = reader.array((topic) => {
      topic.string()
      return topic.array((partition) => [partition.int32(), partition.int16(), partition.int64(), partition.int64()][1])
    })
    expect(codes).toEqual([[21]])
  })
})

describe('ApiVersions', () => {
  test('of an unknown version gets 35 in the form of version 0, and the ranges', async () => {
    const connection = await wire()
    const reader = await connection.request('ApiVersions', 99, Buffer.from('whatever'))
    expect(reader.int16()).toBe(35)
    const ranges = reader.array((range) => [range.int16(), range.int16(), range.int16()])
    expect(ranges).toContainEqual([apiKeys.ApiVersions, 0, 4])
    expect(reader.remaining).toBe(0)
    expect(
      (
        await connection.request(
          'ApiVersions',
          4,
          new WireWriter().compactString('a').compactString('1').tags().toBuffer(),
        )
      ).int16(),
    ).toBe(0)
  })
})

describe('requests of one connection', () => {
  test('are served one at a time, and get their responses in order', async () => {
    const settle: ((outcome: ServedOutcome) => void)[] = []
    script = () => new Promise((resolve) => settle.push(resolve))
    const socket = await dial()
    const correlationIds = [11, 12, 13]
    socket.write(Buffer.concat(correlationIds.map((id) => request('ApiVersions', 0, nothing, id))))
    const splitter = new FrameSplitter()
    const responded: number[] = []
    socket.on('data', (chunk) => {
      for (const frame of splitter.push(chunk)) responded.push(frame.readInt32BE())
    })
    for (let served = 1; served <= correlationIds.length; served += 1) {
      await broker.cluster.arrived(served)
      expect(broker.cluster.asked).toHaveLength(served)
      const more = once(socket, 'data')
      settle[served - 1]?.(noFeatures)
      await more
    }
    expect(responded).toEqual(correlationIds)
  })

  test('do not wait for those of another', async () => {
    script = ({ request: { api } }) => (api === 'Metadata' ? new Promise(() => {}) : noFeatures)
    const waiting = await dial()
    waiting.write(request('Metadata', 1, anyMetadata))
    await broker.cluster.arrived(1)
    await Promise.all(Array.from({ length: 20 }, () => expectServed()))
    expect(waiting.destroyed).toBe(false)
  })

  test('go on behind one that never gets a response', async () => {
    script = ({ request: { api } }) => (api === 'Metadata' ? { kind: 'silence' } : noFeatures)
    const socket = await dial()
    socket.write(Buffer.concat([request('Metadata', 1, anyMetadata, 1), request('ApiVersions', 0, nothing, 2)]))
    const [chunk] = await once(socket, 'data')
    expect(chunk.readInt32BE(4)).toBe(2)
  })

  test('may come byte by byte, and many at once', async () => {
    const bytes = Buffer.concat([1, 2, 3].map((id) => request('ApiVersions', 0, nothing, id)))
    const splitter = new FrameSplitter()
    for (const sizes of [1, 7, bytes.length]) {
      const socket = await dial()
      const responded: number[] = []
      const all = new Promise<void>((resolve) => {
        socket.on('data', (chunk) => {
          for (const frame of splitter.push(chunk)) responded.push(frame.readInt32BE())
          if (responded.length === 3) resolve()
        })
      })
      for (let at = 0; at < bytes.length; at += sizes) socket.write(bytes.subarray(at, at + sizes))
      await all
      expect(responded).toEqual([1, 2, 3])
    }
  })
})

describe('a client that does not read', () => {
  test('is served no more, holds up nobody, and gets its responses when it reads', async () => {
    // One response is far more than what the sockets' own buffers take.
    const clusterId = 'x'.repeat(30_000)
    const topics = Array.from({ length: 800 }, (_, index) => ({
      errorCode: 0,
      topic: `${index}${clusterId}`,
      partitions: [],
    }))
    script = ({ request: { api } }) =>
      api === 'Metadata' ? respond({ brokers: [], clusterId: null, controllerId: 1, topics }) : noFeatures
    const slow = await dial()
    slow.pause()
    const wanted = 3
    for (let id = 1; id <= wanted; id += 1) slow.write(request('Metadata', 1, anyMetadata, id))
    await broker.cluster.arrived(1)
    for (let round = 0; round < 20; round += 1) await expectServed()
    const servedTo = broker.cluster.asked.filter(({ clientId }) => clientId === 'rude').length
    expect(servedTo).toBe(1)

    const responded: number[] = []
    const splitter = new FrameSplitter()
    const all = new Promise<void>((resolve) => {
      slow.on('data', (chunk) => {
        for (const frame of splitter.push(chunk)) responded.push(new WireReader(frame).int32())
        if (responded.length === wanted) resolve()
      })
    })
    slow.resume()
    await all
    expect(responded).toEqual([1, 2, 3])
  })

  test('and goes away takes nothing with it', async () => {
    const settle: ((outcome: ServedOutcome) => void)[] = []
    script = ({ request: { api } }) =>
      api === 'Metadata' ? new Promise((resolve) => settle.push(resolve)) : noFeatures
    const gone = await dial()
    gone.write(request('Metadata', 1, anyMetadata))
    await broker.cluster.arrived(1)
    gone.resetAndDestroy()
    settle[0]?.(respond({ brokers: [], clusterId: null, controllerId: 1, topics: [] }))
    await expectServed()
    expect(lines.filter((line) => line.includes('closed'))).toEqual([])
  })
})

test('random and damaged requests never bring it down', async () => {
  const start = fc.record({ apiKey: fc.integer({ min: -1, max: 70 }), version: fc.integer({ min: -1, max: 13 }) })
  const noise = fc.uint8Array({ maxLength: 60 })
  await fc.assert(
    fc.asyncProperty(fc.array(fc.tuple(start, noise), { minLength: 1, maxLength: 5 }), async (requests) => {
      const socket = await dial()
      const ended = new Promise<void>((resolve) => socket.once('close', () => resolve()))
      socket.resume()
      for (const [{ apiKey, version }, body] of requests) {
        socket.write(framed(encodeRequest(apiKey, version, 1, null, Buffer.from(body))))
      }
      socket.end()
      await ended
      await expectServed()
    }),
    { numRuns: 300 },
  )
})
