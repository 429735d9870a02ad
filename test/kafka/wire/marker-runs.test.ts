/** A Fetch that skips markers gives its reader what a whole decoding would give. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { FetchedBatch } from '../../../src/kafka/requests/record-types.js'
import { encodedBatches } from '../../../src/kafka/wire/bytes/encoded-batches.js'
import { MalformedError } from '../../../src/kafka/wire/bytes/reader.js'
import { decodeBatches, encodeBatch, sealBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { nextFetchBytes } from '../../../src/topics/read/fetch-size.js'
import { type OpenTransactions, settleBatch } from '../../../src/topics/read/markers.js'

const controlTypes = { abort: 0, commit: 1, other: 2 }
type Kind = keyof typeof controlTypes | 'data'

function batchAt(offset: number, producerId: bigint, kind: Kind): Buffer {
  // A record of data has the size and the key of a commit marker, so that only the control bit tells them apart.
  const key = Buffer.from([0, 0, 0, kind === 'data' ? 1 : controlTypes[kind]])
  const records = [{ key, value: Buffer.alloc(6), headers: [], timestamp: 0n }]
  const batch = Buffer.from(
    encodeBatch({ producerId, producerEpoch: 0, baseSequence: 0, transactional: true, records }),
  )
  batch.writeBigInt64BE(BigInt(offset))
  if (kind !== 'data') batch.writeInt16BE(0x30, 21)
  return sealBatch(batch)
}

const commits = (count: number): Buffer =>
  Buffer.concat(Array.from({ length: count }, (_, offset) => batchAt(offset, BigInt(offset % 2), 'commit')))

/** Ids that agree in their low word, and ids that a number cannot tell apart. */
const producer = fc.constantFrom(1n, 2n, 2n ** 32n + 1n, 2n ** 60n, 2n ** 60n + 1n)
const kind = fc.constantFrom<Kind>('commit', 'commit', 'commit', 'abort', 'abort', 'data', 'other')
const logs = fc.array(fc.tuple(producer, kind), { maxLength: 60, size: 'max' })
const bytesOf = (log: readonly (readonly [bigint, Kind])[]): Buffer =>
  Buffer.concat(log.map(([producerId, kind], offset) => batchAt(offset, producerId, kind)))

test('skipping markers settles the same records and counts all bytes, for any log and response size', () => {
  fc.assert(
    fc.property(logs, fc.integer({ min: 78, max: 3_000 }), (log, responseBytes) => {
      const bytes = bytesOf(log)
      const batches: FetchedBatch[] = []
      for (let at = 0; at < bytes.length; at = 78 * Number((batches.at(-1)?.lastOffset ?? -1n) + 1n)) {
        batches.push(...decodeBatches(bytes.subarray(at, at + responseBytes), { bytes: 0 }, undefined, true))
      }
      const read = (all: readonly FetchedBatch[]) => {
        const open: OpenTransactions = new Map()
        return { settled: all.flatMap((batch) => settleBatch(open, batch, 0)), open }
      }
      expect(read(batches)).toEqual(read(decodeBatches(bytes)))
      expect(batches.reduce((sum, batch) => sum + (batch.bytes ?? 0), 0)).toBe(bytes.length)
      expect(batches.filter(({ control, bytes }) => control === undefined && bytes !== 78)).toEqual([])
    }),
  )
})

test('skipping markers gives a committed reader the same batches, even after an abort whose records are gone', () => {
  fc.assert(
    fc.property(logs, (log) => {
      const abortedTransactions = log.flatMap(([producerId, kind], offset) =>
        kind === 'abort' ? [{ producerId, firstOffset: BigInt(offset) }] : [],
      )
      const read = (skipsMarkers: boolean, maxRunBytes = 0) => {
        const batches = encodedBatches(bytesOf(log), { abortedTransactions, skipsMarkers, maxRunBytes })
        const parts = batches.flatMap((batch) => batch.committed?.split() ?? batch)
        const committed = parts.flatMap(({ committed }) => committed?.landmarkAt(0) ?? [])
        return [batches.at(-1)?.lastOffset, ...committed.map(({ lastOffset }) => lastOffset)]
      }
      expect([read(true), read(true, 300)]).toEqual([read(false), read(false)])
    }),
  )
})

test('a run of markers is reduced to the first of each producer and the last of the run', () => {
  const batches = decodeBatches(commits(1_000), { bytes: 0 }, undefined, true)
  expect(batches.map(({ baseOffset }) => baseOffset)).toEqual([0n, 1n, 999n])
  expect(encodedBatches(commits(1_000), { skipsMarkers: true })).toMatchObject([{ lastOffset: 999n, bytes: 3 * 78 }])
})

test('a wrong bit in any marker of a run is found, as it is without skipping', () => {
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 600 }),
      fc.nat(),
      fc.integer({ min: 17 * 8, max: 78 * 8 - 1 }),
      (count, pick, bit) => {
        const bytes = commits(count)
        const at = 78 * (pick % count) + (bit >> 3)
        bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << (bit % 8)), at)
        expect(() => decodeBatches(bytes, { bytes: 0 }, undefined, true)).toThrow(MalformedError)
      },
    ),
  )
})

test('the fetch size grows while responses are fast and hold only markers, and resets on records', () => {
  const usual = 1_000
  const after = (bytes: Buffer, askedBytes: number, tookMs: number): number => {
    const partitions = [{ batches: decodeBatches(bytes, { bytes: 0 }, undefined, true) }]
    return nextFetchBytes(usual, { askedBytes, tookMs, partitions })
  }
  expect(after(commits(100), 8_000, 1)).toBe(32_000)
  expect(after(commits(100), 4_000_000, 1)).toBe(4 * 1024 * 1024)
  expect(after(commits(100), 8_000, 400)).toBe(4_000)
  expect(after(commits(100), 8_000, 5_000)).toBe(usual)
  const pairs = Array.from({ length: 100 }, (_, at) => [1n, at % 2 === 0 ? 'data' : 'commit'] as const)
  expect(after(bytesOf(pairs), 8_000, 1)).toBe(usual)
})
