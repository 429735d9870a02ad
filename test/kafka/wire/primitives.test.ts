import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { FieldReader } from '../../../src/kafka/wire/bytes/fields.js'
import { MalformedError, Reader } from '../../../src/kafka/wire/bytes/reader.js'
import { putVarint, putVarlong, varintLength } from '../../../src/kafka/wire/bytes/varint.js'
import { Writer } from '../../../src/kafka/wire/bytes/writer.js'
import { rounds } from '../../support/form.js'
import { WireWriter } from '../../support/wire.js'

const int32 = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 })
const unsigned32 = fc.integer({ min: 0, max: 2 ** 32 - 1 })
const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
/** Numbers on both sides of each length that a varint of 64 bits can have. */
const ofEachLength = Array.from({ length: 64 }, (_, bit) => 2n ** BigInt(bit)).flatMap((power) => [
  power - 1n,
  -power,
  ...(power < 2n ** 63n ? [power, -power - 1n] : []),
])

function varintOf(value: number | bigint): Buffer {
  const bytes = Buffer.alloc(10)
  return bytes.subarray(0, typeof value === 'number' ? putVarint(bytes, 0, value) : putVarlong(bytes, 0, value))
}

describe('wire types', () => {
  test('numbers and texts come back as they were written', () => {
    fc.assert(
      fc.property(
        int32,
        unsigned32,
        int32,
        int64,
        fc.string({ unit: 'grapheme' }),
        (fixed, unsigned, zigzag, long, text) => {
          const writer = new Writer(1).int32(fixed).unsignedVarint(unsigned).raw(varintOf(zigzag)).int64(long)
          writer.raw(varintOf(long)).compactString(text).compactNullableString(null).boolean(true)
          const reader = new Reader(writer.bytes())
          expect(reader.int32()).toBe(fixed)
          expect(reader.unsignedVarint()).toBe(unsigned)
          expect(reader.varint()).toBe(zigzag)
          expect(reader.int64()).toBe(long)
          expect(reader.varlong()).toBe(long)
          expect(new FieldReader(reader, true).string()).toBe(text)
          expect(reader.compactNullableString()).toBeNull()
          expect(reader.boolean()).toBe(true)
          expect(reader.remaining).toBe(0)
        },
      ),
      { numRuns: rounds(300, 3_000) },
    )
  })

  test.each([
    [0n, '00'],
    [-1n, '01'],
    [1n, '02'],
    [-64n, '7f'],
    [64n, '8001'],
    [2n ** 63n - 1n, 'feffffffffffffffff01'],
    [-(2n ** 63n), 'ffffffffffffffffff01'],
  ])('varlong %s is %s', (value, bytes) => {
    expect(varintOf(value).toString('hex')).toBe(bytes)
  })

  test('the length of a varint is known before it is written', () => {
    const lengths = new Set<number>()
    for (const value of ofEachLength) {
      lengths.add(varintOf(value).length)
      if (BigInt.asIntN(32, value) !== value) continue
      expect([value, varintLength(Number(value))]).toEqual([value, varintOf(Number(value)).length])
    }
    expect(lengths.size).toBe(10)
  })

  test.each([
    [300, 'ac02'],
    [2 ** 32 - 1, 'ffffffff0f'],
  ])('unsigned varint %s is %s', (value, bytes) => {
    expect(new Writer().unsignedVarint(value).bytes().toString('hex')).toBe(bytes)
  })

  test('tagged fields are passed over, known and unknown, of any size', () => {
    const bytes = new WireWriter()
      .unsignedVarint(3)
      .unsignedVarint(0)
      .unsignedVarint(4)
      .int32(42)
      .unsignedVarint(7)
      .unsignedVarint(0)
      .unsignedVarint(300)
      .unsignedVarint(200)
      .bytes(Buffer.alloc(200))
      .int8(9)
      .toBuffer()
    const reader = new Reader(bytes)
    const seen: number[] = []
    reader.taggedFields((tag, field) => {
      seen.push(tag)
      if (tag === 0) expect(field.int32()).toBe(42)
      if (tag === 7) expect(() => field.int8()).toThrow(MalformedError)
    })
    expect(seen).toEqual([0, 7, 300])
    expect(reader.int8()).toBe(9)
  })

  test.each<[string, string, (reader: Reader) => unknown]>([
    ['a number that is cut off', '0001', (reader) => reader.int32()],
    ['a truncated string', '0561', (reader) => new FieldReader(reader, true).string()],
    ['a null text', '00', (reader) => new FieldReader(reader, true).string()],
    ['an endless varint', 'ffffffffffff', (reader) => reader.unsignedVarint()],
    ['an endless varlong', 'ffffffffffffffffffffff', (reader) => reader.skipVarlong()],
    ['a truncated array', 'ffffffff0f', (reader) => new FieldReader(reader, true).array((element) => element.int8())],
    ['a truncated tagged field', '01000a', (reader) => reader.taggedFields()],
    ['a message with trailing bytes', '00', (reader) => reader.expectEnd()],
    ['a negative length', '', (reader) => reader.view(-1)],
  ])('%s is malformed', (_, bytes, read) => {
    expect(() => read(new Reader(Buffer.from(bytes, 'hex')))).toThrow(MalformedError)
  })

  test('a Reader over a slice does not read past its end', () => {
    const reader = new Reader(Buffer.from('0102', 'hex'), 0, 1)
    expect(reader.int8()).toBe(1)
    expect(() => reader.int8()).toThrow(MalformedError)
    expect(() => reader.unsignedVarint()).toThrow(MalformedError)
  })

  test('a number outside its field is refused', () => {
    expect(() => new Writer().int16(40_000)).toThrow(RangeError)
    expect(() => new Writer().int64(2n ** 63n)).toThrow(RangeError)
  })
})

test('`attach` writes the same bytes as `raw`, without copying large buffers', () => {
  const long = Buffer.alloc(20_000, 1)
  const [attached, copied] = [new Writer(), new Writer()]
  for (const run of [long, Buffer.alloc(1_000, 2), Buffer.alloc(30_000, 3)]) {
    attached.int32(run.length).attach(run)
    copied.int32(run.length).raw(run)
  }
  expect(attached.length).toBe(copied.length)
  expect(attached.bytes().equals(copied.bytes())).toBe(true)
  expect(attached.parts()[1]).toBe(long)
})
