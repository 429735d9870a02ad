/** Small batches are decompressed together, and give what they give one at a time. */
import { gzipSync } from 'node:zlib'
import fc from 'fast-check'
import lz4 from 'lz4-napi'
import snappy from 'snappy'
import { expect, test, vi } from 'vitest'
import { FetchBuffer } from '../../src/consumer/fetch/fetch-buffer.js'
import { ReadBudget } from '../../src/consumer/fetch/read-budget.js'
import { type TimedRecord, timedRecord } from '../../src/consumer/fetch/taking.js'
import { messageMaker } from '../../src/consumer/messages.js'
import type { Decoders } from '../../src/kafka/requests/record-types.js'
import { encodedBatches } from '../../src/kafka/wire/bytes/encoded-batches.js'
import { encodeBatch, sealBatch } from '../../src/kafka/wire/bytes/record-batch.js'
import { packed, recordsOf, usersRecords, zstdFrame } from '../system/hostile-bytes/batches.js'

function xerial(records: Buffer): Buffer {
  const blocks = [records.subarray(0, 9), records.subarray(9)].flatMap((plain) => {
    const block = snappy.compressSync(plain)
    return [Buffer.of(0, 0, block.length >> 8, block.length), block]
  })
  return Buffer.concat([Buffer.from('\x82SNAPPY\0\0\0\0\x01\0\0\0\x01', 'latin1'), ...blocks])
}

const packings = {
  none: (batch: Buffer) => batch,
  gzip: (batch: Buffer) => packed(batch, 'gzip', gzipSync),
  snappy: (batch: Buffer) => packed(batch, 'snappy', snappy.compressSync),
  xerial: (batch: Buffer) => packed(batch, 'snappy', xerial),
  lz4: (batch: Buffer) => packed(batch, 'lz4', lz4.compressFrameSync),
  'lz4 with a checksum': (batch: Buffer) =>
    packed(batch, 'lz4', (records) => lz4.compressFrameSync(records, { contentChecksum: true })),
  zstd: (batch: Buffer) => packed(batch, 'zstd', zstdFrame),
}

interface Written {
  readonly packing: keyof typeof packings
  readonly values: readonly string[]
}

function logOf(written: readonly Written[]): Buffer[] {
  let offset = 0
  return written.map(({ packing, values }) => {
    const records = values.map((value, n) => ({
      key: Buffer.from(`${offset + n}`),
      value: Buffer.from(value),
      headers: [],
      timestamp: BigInt(7 * offset + n),
    }))
    const producer = { producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false }
    const batch = packings[packing](encodeBatch({ ...producer, records }))
    batch.writeBigInt64BE(BigInt(offset))
    offset += values.length
    return batch
  })
}

function bufferOf(log: readonly Buffer[], decoders?: Decoders, budget = new ReadBudget()): FetchBuffer {
  const source = { topic: 'in', partition: 0, signal: new AbortController().signal, reportStall: () => undefined }
  const start = { offset: 0n, leaderEpoch: -1, topicId: 'id' }
  const buffer = new FetchBuffer(source, start, undefined, budget, () => undefined, decoders)
  const ends = { highWatermark: 9_999n, lastStableOffset: 9_999n, logStartOffset: 0n }
  const batches = encodedBatches(Buffer.concat(log), { maxRunBytes: budget.runBytes })
  buffer.add({ partition: 0, errorCode: 0, ...ends, abortedTransactions: [], batches })
  return buffer
}

async function drain(buffer: FetchBuffer, most = 5_000) {
  const records = []
  try {
    while (buffer.isReady) records.push(...(await buffer.take(timedRecord, { records: most, bytes: 2 ** 20 })).records)
    return { records }
  } catch (error) {
    return { records, error }
  }
}

const textOf = ({ offset, timestamp, key, value }: TimedRecord) => `${offset} ${timestamp} ${key} ${value}`

const anyLog = fc.array(
  fc.record({
    packing: fc.constantFrom(...(Object.keys(packings) as Written['packing'][])),
    values: fc.array(
      fc.tuple(fc.string(), fc.integer({ min: 1, max: 300 })).map(([text, times]) => text.repeat(times)),
      { minLength: 1, maxLength: 3 },
    ),
  }),
  { minLength: 1, maxLength: 12 },
)

test('any mix of codecs gives the records of its batches, in order', async () => {
  const property = fc.asyncProperty(anyLog, fc.integer({ min: 1, max: 40 }), async (written, most) => {
    const log = logOf(written)
    const { records, error } = await drain(bufferOf(log), most)
    expect([records.map(textOf), error]).toEqual([(await usersRecords(Buffer.concat(log))).map(textOf), undefined])
  })
  await fc.assert(property, { seed: 1, numRuns: 150 })
})

test.each<[string, (batch: Buffer) => unknown]>([
  ['a wrong checksum', (batch) => batch.writeUInt32BE(~batch.readUInt32BE(17) >>> 0, 17)],
  ['a missing record', (batch) => sealBatch(batch.fill(batch.readUInt8(60) + 1, 60, 61))],
])('%s stops the reader at that batch, and names the next one', async (_, damage) => {
  const property = fc.asyncProperty(anyLog, fc.nat(), async (written, pick) => {
    const log = logOf(written)
    const at = pick % log.length
    const before = await usersRecords(Buffer.concat(log.slice(0, at)))
    const whole = await usersRecords(Buffer.concat(log.slice(0, at + 1)))
    damage(log[at] as Buffer)
    const { records, error } = await drain(bufferOf(log))
    expect([before.map(textOf), whole.map(textOf)]).toContainEqual(records.map(textOf))
    expect(error).toMatchObject({ code: 'FORMAT', message: expect.stringContaining(`begins at ${whole.length}.`) })
  })
  await fc.assert(property, { seed: 2, numRuns: 100 })
})

const orders = (packing: Written['packing'], value = (n: number) => `order ${n}`) =>
  logOf(Array.from({ length: 1_000 }, (_, n) => ({ packing, values: [value(n), value(n)] })))

test.each(['snappy', 'xerial', 'lz4'] as const)('1,000 small batches of %s take a few calls', async (packing) => {
  const decoders = {
    snappy: vi.fn((bytes: Buffer) => snappy.uncompressSync(bytes) as Buffer),
    lz4: vi.fn(lz4.decompressFrameSync),
  }
  const { records } = await drain(bufferOf(orders(packing), decoders))
  expect(records).toHaveLength(2_000)
  expect(decoders.snappy.mock.calls.length + decoders.lz4.mock.calls.length).toBeLessThanOrEqual(3)
})

test.each(['gzip', 'zstd'] as const)('batches of %s are decoded together', async (packing) => {
  const batches = encodedBatches(Buffer.concat(orders(packing)), { maxRunBytes: 2 ** 20 })
  expect([batches.length, (await recordsOf(batches)).length]).toEqual([1, 2_000])
})

test('messages have the exact offset and time of their records, however large those are', async () => {
  const edges = fc.constantFrom(
    0n,
    999n,
    10n ** 6n,
    2n ** 31n,
    2n ** 32n,
    1_800_000_000_000n,
    2n ** 52n,
    2n ** 53n,
    2n ** 62n,
  )
  const nearEdge = fc.tuple(edges, fc.bigInt(-3n, 3n)).map(([edge, distance]) => edge + distance)
  const times = fc.array(nearEdge, { minLength: 1, maxLength: 6 })
  const property = fc.asyncProperty(nearEdge, times, async (near, timestamps) => {
    const base = near < 0n ? 0n : near
    const records = timestamps.map((timestamp) => ({ key: null, value: null, headers: [], timestamp }))
    const batch = encodeBatch({ producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false, records })
    batch.writeBigInt64BE(base)
    const taken = await bufferOf([batch]).take(messageMaker(true), { records: 9, bytes: 9 })
    expect(taken.records).toMatchObject(
      timestamps.map((time, n) => ({ offset: `${base + BigInt(n)}`, timestamp: `${time}` })),
    )
  })
  await fc.assert(property, { seed: 3, numRuns: 300 })
})

test('a position within a run has the landmark of the batch that was read last', async () => {
  const buffer = bufferOf(orders('gzip'))
  const landmarks = []
  for (const records of [1, 1, 3]) {
    await buffer.take(timedRecord, { records, bytes: 2 ** 20 })
    landmarks.push(buffer.position.landmark?.lastOffset)
  }
  expect(landmarks).toEqual([1n, 1n, 5n])
})

test('a decoder that stops after one frame still gives every record', async () => {
  const firstFrame = (bytes: Buffer) => bytes.subarray(9, 9 + (bytes.readUIntLE(6, 3) >> 3))
  const log = orders('zstd')
  const { records } = await drain(bufferOf(log, { zstd: firstFrame }))
  expect(records.map(({ key }) => `${key}`)).toEqual(Array.from({ length: 2_000 }, (_, n) => `${n}`))
})

test('small batches that expand a hundredfold are not held together', async () => {
  const batches = encodedBatches(Buffer.concat(orders('gzip', () => 'x'.repeat(20_000))), { maxRunBytes: 2 ** 20 })
  await expect(recordsOf(batches)).rejects.toThrow('cannot be decompressed')
})

test('a value that is kept does not hold the other batches of its run', async () => {
  const { records } = await drain(bufferOf(orders('lz4', (n) => `order ${n} `.repeat(30))))
  expect(Math.max(...records.map(({ value }) => value?.buffer.byteLength ?? 0))).toBeLessThanOrEqual(8 * 1024)
})

test("a value that is kept from a short run does not hold Node's pool of buffers", async () => {
  const { records } = await drain(bufferOf(logOf(['a', 'b', 'c'].map((one) => ({ packing: 'lz4', values: [one] })))))
  expect(Math.max(...records.map(({ value }) => value?.buffer.byteLength ?? Infinity))).toBeLessThan(100)
})

test.each([
  ['a single batch', 'none', 1],
  ['a run', 'none', 1_000],
  ['a compressed run', 'lz4', 1_000],
] as const)('the transfer of a value of %s leaves the other messages whole', async (_, packing, batches) => {
  const buffer = bufferOf(logOf(Array.from({ length: batches }, () => ({ packing, values: ['a', 'b', 'c'] }))))
  const [first, second] = (await buffer.take(timedRecord, { records: 2, bytes: 2 ** 20 })).records
  const memory = first?.value?.buffer as ArrayBuffer
  // Node.js 20 copies such a buffer, and later versions refuse it.
  await Promise.allSettled([(async () => structuredClone(memory, { transfer: [memory] }))()])
  const { records } = await drain(buffer)
  expect([second, ...records].map((record) => record?.value).join('')).toBe('abc'.repeat(batches).slice(1))
})

test('one of 1,000 partitions decompresses at most its share and one run in advance', async () => {
  const budget = new ReadBudget()
  for (let other = 1; other < 1_000; other += 1) budget.join()
  const decoders = { lz4: vi.fn(lz4.decompressFrameSync) }
  bufferOf(
    orders('lz4', (n) => `order ${n} `.repeat(40)),
    decoders,
    budget,
  )
  await new Promise((resolve) => setImmediate(resolve))
  const bytes = decoders.lz4.mock.results.reduce((sum, { value }) => sum + value.length, 0)
  expect(bytes).toBeGreaterThan(0)
  expect(bytes).toBeLessThanOrEqual(budget.decodedBytes + 16 * budget.runBytes)
})
