/** Small input that asks for much memory or time, and other cases that mutations seldom hit. */
import zlib from 'node:zlib'
import { compressFrameSync } from 'lz4-napi'
import { describe, expect, test } from 'vitest'
import { gatherSettings } from '../../../src/cli/settings/setting-sources.js'
import { decodeIncarnation } from '../../../src/format/headers.js'
import { attributesAt } from '../../../src/kafka/wire/bytes/batch-header.js'
import { decompress } from '../../../src/kafka/wire/bytes/decompression.js'
import { encodedBatches } from '../../../src/kafka/wire/bytes/encoded-batches.js'
import { FieldWriter } from '../../../src/kafka/wire/bytes/fields.js'
import { lz4Bound } from '../../../src/kafka/wire/bytes/lz4-frames.js'
import { MalformedError } from '../../../src/kafka/wire/bytes/reader.js'
import { decodeBatches, sealBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { Writer } from '../../../src/kafka/wire/bytes/writer.js'
import { fetch } from '../../../src/kafka/wire/protocol/fetch.js'
import { decodePayload } from '../../../src/kafka/wire/protocol/frame.js'
import { attributeBits } from '../../../src/testing/dev-broker/batch-layout.js'
import { decodeProduced } from '../../../src/testing/dev-broker/produced-batch.js'
import { ManualClock, MemoryCluster } from '../../../src/testing/index.js'
import { batchOf, packed, usersRecords } from './batches.js'
import { orderSchema } from './registry.js'

const mebibyte = Buffer.alloc(2 ** 20)
const empty = Buffer.alloc(0)

describe('compressed batches', () => {
  test.each([
    ['records', 1_000_001, 0],
    ['headers', 2, 500_000],
  ])('with more than a million %s are refused by all three readers', async (_, records, headers) => {
    const batch = batchOf(records, empty, headers)
    // Rising offsets would compress badly, and the count is checked before them.
    const bytes = packed(batch, 'gzip', (body) => zlib.gzipSync(headers === 0 ? body.fill(0) : body))
    const reason = 'more than 1000000 records and headers'
    expect(decodeBatches(bytes)[0]?.undecodable).toContain(reason)
    await expect(usersRecords(bytes)).rejects.toThrow(reason)
    expect(decodeProduced(bytes)).toEqual({ errorCode: 87, reason: expect.stringContaining(reason) })
  })

  test('are left to the next Fetch once 8 MiB are unpacked, unlike uncompressed ones', () => {
    const batch = batchOf(1, mebibyte)
    expect(decodeBatches(Buffer.concat(Array(20).fill(packed(batch, 'gzip', zlib.gzipSync)))).length).toBe(8)
    expect(decodeBatches(Buffer.concat(Array(20).fill(batch))).length).toBe(20)
  })

  test.each([
    ['hold no records', zlib.gzipSync(mebibyte)],
    ['break off at their end', zlib.gzipSync(mebibyte).subarray(0, -1)],
  ])('count towards those 8 MiB if they %s', (_, body) => {
    const batches = decodeBatches(Buffer.concat(Array(20).fill(packed(batchOf(1, empty), 'gzip', () => body))))
    expect(batches.map(({ undecodable }) => undecodable)).toEqual(Array(8).fill(expect.any(String)))
  })

  test('count towards those 8 MiB with the memory of their headers', () => {
    const batch = packed(batchOf(1, empty, 50_000), 'gzip', zlib.gzipSync)
    expect(decodeBatches(Buffer.concat(Array(5).fill(batch))).length).toBe(2)
  })

  test("count towards those 8 MiB as markers in a user's topic", () => {
    const marker = packed(batchOf(1, mebibyte), 'gzip', zlib.gzipSync)
    marker.writeInt16BE(marker.readInt16BE(attributesAt) | attributeBits.control, attributesAt)
    expect(encodedBatches(Buffer.concat(Array(20).fill(sealBatch(marker))))).toMatchObject([
      { bytes: 8 * marker.length },
    ])
  })

  test.each([
    ['the reader of own topics', (bytes: Buffer) => decodeBatches(bytes)[0]],
    ["the reader of users' topics", async (bytes: Buffer) => ({ records: await usersRecords(bytes) })],
    ['the dev broker', (bytes: Buffer) => [decodeProduced(bytes)].find((decoded) => 'batch' in decoded)?.batch],
  ])('that are short do not keep a chunk of zlib each in %s', async (_, read) => {
    const bytes = packed(batchOf(1, Buffer.of(1)), 'gzip', zlib.gzipSync)
    expect((await read(bytes))?.records[0]?.value?.buffer.byteLength).toBeLessThan(100)
  })

  test.each([
    ['gzip', 1, zlib.gzipSync(mebibyte)],
    ['lz4', 3, compressFrameSync(mebibyte)],
  ])('of %s with more than 128 MiB are refused', async (_, codec, frame) => {
    await expect(decompress(codec, Buffer.concat(Array(129).fill(frame)))).rejects.toThrow('134217728 bytes')
  })

  test('of all partitions of a response share those 8 MiB', () => {
    const bytes = packed(batchOf(1, mebibyte), 'gzip', zlib.gzipSync)
    const reply = new Writer()
    const writer = new FieldWriter(reply, true).end().int32(0).int16(0).int32(0)
    writer.array(['orders'], (_, topic) => {
      writer.string(topic).array([...Array(10).keys()], (__, partition) => {
        writer.int32(partition).int16(0).int64(1n).int64(1n).int64(0n)
        writer.array([], () => {}).int32(-1)
        writer.bytes(bytes).end()
      })
      writer.end()
    })
    writer.end()
    const { response } = decodePayload(fetch, 12, reply.bytes())
    expect(response.partitions.map(({ batches }) => batches.length)).toEqual([1, 1, 1, 1, 1, 1, 1, 1, 0, 0])
  })

  test.each([
    ['sound', zlib.gzipSync, 128],
    ['unreadable', () => zlib.gzipSync(mebibyte), 2],
  ])('that are %s share 128 MiB in a request to the dev broker', (_, pack, read) => {
    const [bytes, unpacked] = [packed(batchOf(1, mebibyte), 'gzip', pack), { bytes: 0 }]
    const decoded = Array.from({ length: 130 }, () => decodeProduced(bytes, unpacked))
    expect(decoded.findIndex((one) => 'reason' in one && one.reason.includes('send fewer at once'))).toBe(read)
  })

  test('of snappy with more than 16,384 blocks are refused', async () => {
    const blocks = (count: number) =>
      Buffer.from(`82534e41505059000000000100000001${'0000000100'.repeat(count)}`, 'hex')
    expect(await decompress(2, blocks(16_384))).toEqual(empty)
    await expect(decompress(2, blocks(16_385))).rejects.toThrow('more than 16384 blocks')
  })

  test('of lz4 are measured with checksums too', () => {
    const deadline = lz4Bound(compressFrameSync(mebibyte, { contentChecksum: true, blockChecksums: true }))
    expect(deadline / mebibyte.length).toBeGreaterThanOrEqual(1)
    expect(deadline / mebibyte.length).toBeLessThan(1.1)
  })

  test('of zstd with more than 128 MiB are refused', async () => {
    // Each block repeats one byte 131,072 times.
    const frame = (blocks: number) => Buffer.from(`28b52ffd0038${'02001041'.repeat(blocks - 1)}03001041`, 'hex')
    expect((await decompress(4, frame(1_024))).length).toBe(2 ** 27)
    await expect(decompress(4, frame(1_025))).rejects.toThrow('134217728 bytes')
  })

  test('of zstd are refused where fzstd 0.1.1 never returns', async () => {
    const frame =
      '28b52ffd0058e40600c28c2924f06b7230d6a71f28d84e210c73a9ec844dc7ba67c24d494939ed81dfebbd7ba3dd1eed144a216c7b713b7f55f76bbf2495c3b10a61fc02fac9f8cd9eee2cd1036f340e4d2062372aa7e7af5ae5cc356806e390842ade47674ed7fd2de0653914d1adfb8ceecf04bb581c82f0c654ea03aa501c7af87cc5a4a21c43a6e265f2b016616d35ce9a00280ea941580a8949acadb6900292490f6b9e84d4c01869ce72587bdc5d0b150000d2005e78b154780d140c84460a84018d81d0560ca9403720de8621137433827809866cd05808420b022140e3f7848202010000'
    await expect(decompress(4, Buffer.from(frame, 'hex'))).rejects.toThrow(MalformedError)
  })
})

describe('an Avro array', () => {
  const read = (items: string, hex: string): unknown => {
    const schema = orderSchema(1, { list: { type: 'array', items } })
    return schema.read(Buffer.from(hex, 'hex'), schema)
  }

  test.each(['int', 'null'])('of %s that claims a billion elements is refused', (items) => {
    expect(() => read(items, '80a8d6b90700')).toThrow('1000000000 elements')
  })

  test('may have elements without bytes, and blocks that tell their true size', () => {
    expect(read('null', '1400')).toEqual({ list: Array(10).fill(null) })
    expect(read('int', '03040204020600')).toEqual({ list: [1, 2, 3] })
    expect(() => read('int', '0303020400')).toThrow('claims -2 bytes')
  })
})

describe('a properties file', () => {
  const read = (text: string) =>
    gatherSettings({ config: 'file' }, {}, { read: () => Buffer.from(text), list: () => undefined }).settings

  test.each(['constructor', '__proto__'])('may have the name %s', (name) => {
    expect(read(`${name}=1`).size).toBe(0)
    expect(() => read(`sasl.mechanism=PLAIN\nsasl.jaas.config=${name} required;`)).toThrow(`names ${name}, but only`)
  })

  test('has at most two million characters', () => {
    expect(read('x'.repeat(2_000_000)).size).toBe(0)
    expect(() => read('x'.repeat(2_000_001))).toThrow('file has 2000001 characters')
  })
})

test('the cluster in memory refuses two billion partitions', () => {
  const cluster = new MemoryCluster({ runtime: new ManualClock() })
  expect(() => cluster.createTopic('orders', { partitions: 2 ** 31 - 1 })).toThrow('at most 100000 partitions')
})

test('an incarnation does not keep the batch that it was read from', () => {
  expect(decodeIncarnation(mebibyte.subarray(0, 32))?.id.buffer.byteLength).toBe(16)
})
