/** Record batches as the dev broker takes and gives them, against the library's own batches and against damaged ones. */
import { gzipSync } from 'node:zlib'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { ProducedBatch } from '../../../src/kafka/requests/record-types.js'
import { isSupported } from '../../../src/kafka/wire/bytes/compression.js'
import { crc32c } from '../../../src/kafka/wire/bytes/crc32c.js'
import { decodeBatches, encodeBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { decodeProduced } from '../../../src/testing/dev-broker/produced-batch.js'
import { encodeStored } from '../../../src/testing/dev-broker/stored-batch.js'
import type { StoredBatch } from '../../../src/testing/memory/served.js'
import { batchOf, bytes } from '../../support/batches.js'

// Deltas of timestamps are 64-bit too, so two of them must not lie further apart.
const timestamp = fc.bigInt({ min: -(2n ** 61n), max: 2n ** 61n })
const batch = batchOf(
  timestamp,
  bytes.map((content) => (content === null ? null : Buffer.from(content))),
)

const one: ProducedBatch = {
  producerId: 7n,
  producerEpoch: 3,
  baseSequence: 5,
  transactional: false,
  records: [{ key: Buffer.from('k'), value: Buffer.from('v'), headers: [['h', null]], timestamp: 1_700_000_000_000n }],
}

const attributesAt = 21
const recordsAt = 61

/** `one` after a change, with the checksum right again. */
function changed(change: (bytes: Buffer) => Buffer | undefined): Buffer {
  const copy = Buffer.from(encodeBatch(one))
  const result = change(copy) ?? copy
  result.writeInt32BE(result.length - 12, 8)
  result.writeUInt32BE(crc32c(result.subarray(21)), 17)
  return result
}

function codeOf(bytes: Buffer | null): number | undefined {
  const decoded = decodeProduced(bytes)
  return 'errorCode' in decoded ? decoded.errorCode : undefined
}

describe('a produced batch', () => {
  test('is read as it was written', () => {
    fc.assert(
      fc.property(batch, (written) => {
        expect(decodeProduced(encodeBatch(written))).toEqual({ batch: written })
      }),
    )
  })

  test('compressed with gzip is read as if it were not', () => {
    const zipped = changed((bytes) => {
      bytes.writeInt16BE(1, attributesAt)
      return Buffer.concat([bytes.subarray(0, recordsAt), gzipSync(bytes.subarray(recordsAt))])
    })
    expect(decodeProduced(zipped)).toEqual({ batch: one })
  })

  test('keeps nothing of the request that it came in', () => {
    const request = encodeBatch(one)
    const decoded = decodeProduced(request)
    request.fill(0)
    expect(decoded).toEqual({ batch: one })
  })

  test.each([
    ['nothing', null, 2],
    ['no bytes', Buffer.alloc(0), 2],
    ['a wrong checksum', Buffer.from(encodeBatch(one)).fill(0xff, 70, 71), 2],
    ['a cut-off batch', encodeBatch(one).subarray(0, -1), 2],
    ['an unknown magic', changed((bytes) => void bytes.writeInt8(3, 16)), 2],
    ['message format 0', changed((bytes) => void bytes.writeInt8(0, 16)), 43],
    ['message format 1', changed((bytes) => void bytes.writeInt8(1, 16)), 43],
    ['snappy', changed((bytes) => void bytes.writeInt16BE(2, attributesAt)), 76],
    ['lz4', changed((bytes) => void bytes.writeInt16BE(3, attributesAt)), 76],
    ['zstd that is none', changed((bytes) => void bytes.writeInt16BE(4, attributesAt)), isSupported('zstd') ? 87 : 76],
    ['a control batch', changed((bytes) => void bytes.writeInt16BE(0x20, attributesAt)), 87],
    ['gzip that is none', changed((bytes) => void bytes.writeInt16BE(1, attributesAt)), 87],
    ['more records than there are', changed((bytes) => void bytes.writeInt32BE(2, 57)), 87],
    ['no records', changed((bytes) => void bytes.writeInt32BE(0, 57)), 87],
    ['two batches', Buffer.concat([encodeBatch(one), encodeBatch(one)]), 87],
    ['bytes behind the records', changed((bytes) => Buffer.concat([bytes, Buffer.of(0)])), 87],
    ['an offset delta that jumps', changed((bytes) => void bytes.writeInt8(2, recordsAt + 3)), 87],
  ])('of %s is refused with its code', (_what, bytes, code) => {
    expect(codeOf(bytes)).toBe(code)
  })

  test('of whatever bytes is read or refused, and never throws', () => {
    const place = fc.nat(encodeBatch(one).length - 1)
    fc.assert(
      fc.property(
        fc.array(fc.tuple(place, fc.nat(255)), { minLength: 1, maxLength: 6 }),
        fc.boolean(),
        (hits, seal) => {
          const damaged = Buffer.from(encodeBatch(one))
          for (const [at, byte] of hits) damaged[at] = byte
          if (seal) damaged.writeUInt32BE(crc32c(damaged.subarray(21)), 17)
          const decoded = decodeProduced(damaged)
          if ('errorCode' in decoded) expect([2, 43, 76, 87]).toContain(decoded.errorCode)
          else expect(decoded.batch.records.length).toBeGreaterThan(0)
        },
      ),
    )
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (noise) => {
        expect([2, 43]).toContain(codeOf(Buffer.from(noise)))
      }),
    )
  })
})

describe('a stored batch', () => {
  /** A batch whose records lie where compaction left them. */
  const stored: fc.Arbitrary<StoredBatch> = fc
    .record({
      baseOffset: fc.bigInt({ min: 0n, max: 2n ** 62n }),
      deltas: fc.uniqueArray(fc.nat(1000), { maxLength: 6 }),
      behind: fc.nat(5),
      batch,
      partitionLeaderEpoch: fc.nat(),
      logAppendTime: fc.boolean(),
      maxTimestamp: timestamp,
    })
    .map(({ baseOffset, deltas, behind, batch: produced, partitionLeaderEpoch, logAppendTime, maxTimestamp }) => {
      const { records, ...identity } = produced
      const sorted = deltas.toSorted((a, b) => a - b).slice(0, records.length)
      return {
        ...identity,
        baseOffset,
        lastOffset: baseOffset + BigInt((sorted.at(-1) ?? 0) + behind),
        partitionLeaderEpoch,
        logAppendTime,
        baseTimestamp: records[0]?.timestamp ?? -1n,
        maxTimestamp,
        control: undefined,
        records: sorted.flatMap((delta, index) => {
          const found = records[index]
          return found === undefined ? [] : [{ ...found, offset: baseOffset + BigInt(delta) }]
        }),
      }
    })

  function asFetched({ baseSequence: _s, baseTimestamp: _t, records, ...rest }: StoredBatch): object {
    return { ...rest, records: records.map(({ timestamp: _own, ...fetched }) => fetched) }
  }

  test('is fetched as it was stored, with holes, cut-off ends and without any record', () => {
    fc.assert(
      fc.property(fc.array(stored, { maxLength: 3 }), (batches) => {
        const read = decodeBatches(Buffer.concat(batches.map((each) => encodeStored(each))))
        expect(read).toEqual(batches.map(asFetched))
      }),
    )
  })

  test.each(['commit', 'abort', 'other'] as const)('that is a marker says %s', (control) => {
    const marker: StoredBatch = {
      baseOffset: 9n,
      lastOffset: 9n,
      partitionLeaderEpoch: 1,
      producerId: 7n,
      producerEpoch: 3,
      baseSequence: -1,
      transactional: true,
      logAppendTime: false,
      baseTimestamp: 5n,
      maxTimestamp: 5n,
      control,
      records: [],
    }
    const encoded = encodeStored(marker)
    expect(decodeBatches(encoded)).toEqual([asFetched(marker)])
    expect(encoded.readInt32BE(57)).toBe(1)
    expect(encoded.readInt16BE(attributesAt)).toBe(0x30)
  })
})
