import { createHash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import crc from 'crc-32/crc32c.js'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { ProducedBatch, RecordHeader } from '../../../src/kafka/requests/record-types.js'
import { crc32c } from '../../../src/kafka/wire/bytes/crc32c.js'
import { MalformedError } from '../../../src/kafka/wire/bytes/reader.js'
import { decodeBatches, encodeBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { batchOf, bytes, int64 } from '../../support/batches.js'
import { rounds } from '../../support/form.js'

const batch = batchOf(int64, bytes)

const one: ProducedBatch = {
  producerId: 4242n,
  producerEpoch: 7,
  baseSequence: 3,
  transactional: true,
  records: [{ key: Buffer.from('k'), value: Buffer.from('v'), headers: [['h', null]], timestamp: 1_700_000_000_000n }],
}

function plain(value: Uint8Array | null): number[] | null {
  return value === null ? null : [...value]
}

function ascending(one: bigint, other: bigint): number {
  if (one === other) return 0
  return one < other ? -1 : 1
}

function plainHeaders(headers: readonly RecordHeader[]): unknown[] {
  return headers.map(([key, value]) => [key, plain(value)])
}

/** Puts the checksum right behind a change. */
function sealed(changed: Buffer): Buffer {
  changed.writeUInt32BE(crc32c(changed.subarray(21)), 17)
  return changed
}

function changed(change: (bytes: Buffer) => void): Buffer {
  const copy = Buffer.from(encodeBatch(one))
  change(copy)
  return sealed(copy)
}

/** A batch with other record bytes, an attribute word and a record count of choice. */
function withRecords(records: Uint8Array, attributes: number, count: number): Buffer {
  const copy = Buffer.concat([encodeBatch(one).subarray(0, 61), records])
  copy.writeInt32BE(copy.length - 12, 8)
  copy.writeInt16BE(attributes, 21)
  copy.writeInt32BE(count, 57)
  return sealed(copy)
}

describe('CRC-32C', () => {
  test('has the check value of its specification', () => {
    expect(crc32c(Buffer.from('123456789')).toString(16)).toBe('e3069283')
  })

  const noise = createHash('shake128', { outputLength: 1_000_100 }).digest()

  // The least length that is divided, and those at which the division takes one more step.
  test.each([4_096, 18_056, 34_440, 1_000_000])('of about %i bytes matches a table-based implementation', (about) => {
    for (let more = -9; more <= 9; more++) {
      const unaligned = noise.subarray(10 + more).subarray(0, about + more)
      expect(crc32c(unaligned)).toBe(crc.buf(unaligned, 0) >>> 0)
    }
  })

  test('of any length matches a table-based implementation', () => {
    fc.assert(
      fc.property(fc.nat(60_000), fc.nat(60_000), (from, length) => {
        const part = noise.subarray(from, from + length)
        expect(crc32c(part)).toBe(crc.buf(part, 0) >>> 0)
      }),
      { numRuns: rounds(200, 20_000) },
    )
  })
})

describe('an encoded batch', () => {
  test('keeps each record’s headers when frozen header lists alternate and repeat', () => {
    const stamps = ['a', 'b'].map((role) => Object.freeze<RecordHeader[]>([['role', Buffer.from(role)]]))
    const records = [...stamps, ...stamps].map((headers) => ({ key: null, value: null, headers, timestamp: 0n }))
    const encoded = encodeBatch({ producerId: 1n, producerEpoch: 0, baseSequence: 0, transactional: true, records })
    expect(decodeBatches(encoded)[0]?.records.map(({ headers }) => headers)).toEqual([...stamps, ...stamps])
  })

  test('has the bytes of the specification', () => {
    const encoded = encodeBatch(one).toString('hex')
    const body = [
      '0010', // transactional
      '00000000', // last offset delta
      '0000018bcfe56800', // base timestamp
      '0000018bcfe56800', // max timestamp
      '0000000000001092', // producer id
      '0007', // producer epoch
      '00000003', // base sequence
      '00000001', // count
      '16', // length 11: attributes, timestamp delta, offset delta, key, value, one header with a null value
      '000000026b027602026801',
    ].join('')
    const checksum = crc32c(Buffer.from(body, 'hex')).toString(16).padStart(8, '0')
    const length = (4 + 1 + 4 + body.length / 2).toString(16).padStart(8, '0')
    expect(encoded).toBe(`0000000000000000${length}ffffffff02${checksum}${body}`)
  })

  test('comes back as it was, and is the same bytes each time', () => {
    fc.assert(
      fc.property(batch, (original) => {
        // A delta of timestamps is 64 bits wide as well, so times may not lie further apart than that.
        const base = original.records[0]?.timestamp ?? 0n
        fc.pre(original.records.every(({ timestamp }) => BigInt.asIntN(64, timestamp - base) === timestamp - base))
        const encoded = encodeBatch(original)
        expect(encodeBatch(structuredClone(original)).equals(encoded)).toBe(true)
        const [decoded, ...rest] = decodeBatches(encoded)
        expect(rest).toEqual([])
        expect(decoded).toMatchObject({
          baseOffset: 0n,
          lastOffset: BigInt(original.records.length - 1),
          producerId: original.producerId,
          producerEpoch: original.producerEpoch,
          transactional: original.transactional,
          logAppendTime: false,
          control: undefined,
          maxTimestamp: original.records
            .map(({ timestamp }) => timestamp)
            .sort(ascending)
            .at(-1),
        })
        expect(decoded?.undecodable).toBeUndefined()
        expect(
          decoded?.records.map((it) => [it.offset, plain(it.key), plain(it.value), plainHeaders(it.headers)]),
        ).toEqual(
          original.records.map((it, index) => [
            BigInt(index),
            plain(it.key),
            plain(it.value),
            plainHeaders(it.headers),
          ]),
        )
      }),
      { numRuns: rounds(100, 1_000) },
    )
  })

  test('has the same bytes whether its records share one header array or use copies', () => {
    const headers: readonly RecordHeader[] = [['h', Buffer.from('1')]]
    const [record] = one.records
    if (record === undefined) throw new Error('the batch has no record')
    const lists = [headers, headers, [], [], headers, structuredClone(headers)]
    const shared = { ...one, records: lists.map((list) => ({ ...record, headers: list })) }
    const separate = { ...one, records: lists.map((list) => ({ ...record, headers: [...list] })) }
    expect(encodeBatch(shared).equals(encodeBatch(separate))).toBe(true)
    expect(decodeBatches(encodeBatch(shared))[0]?.records.map((it) => it.headers.length)).toEqual([1, 1, 0, 0, 1, 1])
  })

  test('gives a record that is asked for by its offset without the rest of its batch, or of its frame', () => {
    const values = ['a', 'b', 'c'].map((letter) => Buffer.alloc(100_000, letter))
    const records = values.map((value) => ({ ...one.records[0], value }))
    const frame = encodeBatch({ ...one, records } as ProducedBatch)
    const [found] = decodeBatches(frame, { bytes: 0 }, [1n])[0]?.records ?? []
    frame.fill(0)
    expect(found).toEqual({ offset: 1n, key: Buffer.from('k'), value: values[1], headers: [['h', null]] })
    expect(found?.value?.buffer.byteLength).toBeLessThan(101_000)
  })

  test('needs a record', () => {
    expect(() => encodeBatch({ ...one, records: [] })).toThrow('without records')
  })
})

describe('decoding', () => {
  test('offsets, leader epoch and timestamp type are those that the broker wrote', () => {
    const stamped = changed((copy) => {
      copy.writeBigInt64BE(1000n, 0)
      copy.writeInt32BE(5, 12)
      copy.writeInt16BE(0x18, 21)
    })
    expect(decodeBatches(stamped)).toMatchObject([
      { baseOffset: 1000n, lastOffset: 1000n, partitionLeaderEpoch: 5, logAppendTime: true, transactional: true },
    ])
    expect(decodeBatches(stamped)[0]?.records[0]?.offset).toBe(1000n)
  })

  test('a last batch that is cut off anywhere is left out', () => {
    const whole = encodeBatch(one)
    const two = Buffer.concat([whole, whole])
    for (let length = whole.length; length < two.length; length += 1) {
      expect(decodeBatches(two.subarray(0, length))).toHaveLength(1)
    }
    expect(decodeBatches(two)).toHaveLength(2)
    expect(decodeBatches(Buffer.alloc(0))).toEqual([])
  })

  test('any changed byte behind the checksum is refused', () => {
    const whole = encodeBatch(one)
    for (let at = 17; at < whole.length; at += 1) {
      const copy = Buffer.from(whole)
      copy.writeUInt8(copy.readUInt8(at) ^ 0x40, at)
      expect(() => decodeBatches(copy)).toThrow(MalformedError)
    }
  })

  test.each([0, -1, 4])('a length of %s is refused', (length) => {
    const copy = Buffer.from(encodeBatch(one))
    copy.writeInt32BE(length, 8)
    expect(() => decodeBatches(copy)).toThrow(MalformedError)
  })

  test('a batch that compaction emptied is kept, with the offsets it covers, whatever it was compressed with', () => {
    for (const attributes of [0x10, 0x14]) {
      const emptied = withRecords(new Uint8Array(0), attributes, 0)
      emptied.writeInt32BE(9, 23)
      expect(decodeBatches(sealed(emptied))).toMatchObject([
        { baseOffset: 0n, lastOffset: 9n, records: [], control: undefined },
      ])
      expect(decodeBatches(emptied)[0]?.undecodable).toBeUndefined()
    }
  })

  test.each([
    ['00000000', 'abort'],
    ['00000001', 'commit'],
    ['00000002', 'other'],
    ['0000', 'other'],
  ])('a control batch with the key %s is %s, without records', (key, control) => {
    const marker = { key: Buffer.from(key, 'hex'), value: Buffer.alloc(6), headers: [], timestamp: 0n }
    const encoded = Buffer.from(encodeBatch({ ...one, records: [marker] }))
    encoded.writeInt16BE(0x30, 21)
    expect(decodeBatches(sealed(encoded))).toMatchObject([{ control, records: [], transactional: true }])
    expect(decodeBatches(sealed(encoded))[0]?.isEmptyMarker).toBeUndefined()
  })

  test('only a transactional control batch without a record is an empty marker', () => {
    const emptied = [0x30, 0x20, 0x10].flatMap((attributes) =>
      decodeBatches(withRecords(Buffer.alloc(0), attributes, 0)),
    )
    expect(emptied.map(({ isEmptyMarker }) => isEmptyMarker)).toEqual([true, undefined, undefined])
  })

  test('a data record with the key of an abort marker is not treated as a marker', () => {
    const looksLikeMarker = { key: Buffer.alloc(4), value: null, headers: [], timestamp: 0n }
    expect(decodeBatches(encodeBatch({ ...one, records: [looksLikeMarker] }))[0]?.control).toBeUndefined()
  })

  test('gzip is read', () => {
    const records = encodeBatch(one).subarray(61)
    const [decoded] = decodeBatches(withRecords(gzipSync(records), 0x11, 1))
    expect(decoded?.undecodable).toBeUndefined()
    expect(plain(decoded?.records[0]?.value ?? null)).toEqual([...Buffer.from('v')])
  })

  test.each([
    [0x12, 'snappy'],
    [0x13, 'lz4'],
    [0x14, 'zstd'],
    [0x17, 'codec 7'],
  ])('a batch with attributes %i is reported as undecodable %s, and keeps its offset', (attributes, name) => {
    const [decoded] = decodeBatches(withRecords(Buffer.from('xyz'), attributes, 1))
    expect(decoded).toMatchObject({ records: [], lastOffset: 0n, producerId: 4242n })
    expect(decoded?.undecodable).toContain(name)
  })

  test('invalid records with a valid checksum make the batch undecodable, and do not throw', () => {
    for (const [records, attributes, count] of [
      [Buffer.from('not gzip'), 0x11, 1],
      [Buffer.from('ff', 'hex'), 0x10, 1],
      [encodeBatch(one).subarray(61), 0x10, 2],
      [Buffer.concat([encodeBatch(one).subarray(61), Buffer.alloc(1)]), 0x10, 1],
    ] as const) {
      expect(decodeBatches(withRecords(records, attributes, count))).toMatchObject([
        { records: [], undecodable: expect.stringContaining('cannot be read') },
      ])
    }
  })

  test('a batch in message format 1 is reported as undecodable', () => {
    const old = Buffer.from(encodeBatch(one))
    old.writeInt8(1, 16)
    expect(decodeBatches(old)).toMatchObject([{ undecodable: expect.stringContaining('format 1'), producerId: -1n }])
  })

  test('a retained record value does not keep the response buffer in memory', () => {
    // A small copy keeps Node's pool in memory, whose size depends on the version.
    const response = Buffer.concat(Array.from({ length: Buffer.poolSize / 4 }, () => encodeBatch(one)))
    const kept = decodeBatches(response)[0]?.records[0]?.value
    expect(kept?.buffer).not.toBe(response.buffer)
    expect(kept?.buffer.byteLength).toBeLessThan(response.length / 10)
  })

  test('any bytes give batches or a malformed error, and nothing else', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), fc.nat(75), (noise, at) => {
        const copy = Buffer.concat([encodeBatch(one), Buffer.from(noise)])
        copy.set(noise.subarray(0, Math.max(0, copy.length - at)), Math.min(at, copy.length))
        try {
          expect(Array.isArray(decodeBatches(copy))).toBe(true)
        } catch (error) {
          expect(error).toBeInstanceOf(MalformedError)
        }
      }),
      { numRuns: rounds(100, 1_000) },
    )
  })
})
