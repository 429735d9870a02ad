/** Where the rows of a table lie, and when their memory is free again. */
import { expect, test } from 'vitest'
import { PackedRows } from '../../src/consumer/packed-rows.js'

const slabBytes = 16_384
/** With its header, such a value is the largest row that shares a slab. Seven fill one. */
const largestShared = slabBytes / 8 - 12
const write = (packed: PackedRows, length: number, replaced?: number) =>
  packed.write(Buffer.alloc(length, length), 1n, replaced)
const writeMany = (packed: PackedRows, count: number, length: number) =>
  Array.from({ length: count }, () => write(packed, length))

test('rows keep their values and timestamps when they move, and an empty value is no tombstone', () => {
  const packed = new PackedRows()
  const values = [null, ...[0, 1, 4, 5, 100, largestShared, largestShared + 1, 40_000].map((n) => Buffer.alloc(n, n))]
  const all = [...values, ...values, ...values]
  const rows = new Map(all.map((value, at) => [`${at}`, packed.write(value, BigInt(at), undefined)]))
  for (let round = 0; round < 4; round++) packed.closeGaps(rows)
  const read = (row: number) => [packed.timestampOf(row), packed.isTombstone(row), packed.bytesOf(row).toString('hex')]
  expect([...rows.values()].map(read)).toEqual(
    all.map((value, at) => [BigInt(at), value === null, value?.toString('hex') ?? '']),
  )
  expect([...rows.values()].filter((row) => packed.bytesOf(row).byteOffset % 8 !== 0)).toEqual([])
})

test.each([
  [largestShared, true],
  [largestShared + 1, false],
])('a value of %i bytes shares a slab, and is moved: %s', (length, isShared) => {
  const packed = new PackedRows()
  const row = write(packed, length)
  expect(packed.bytesOf(row).buffer.byteLength === slabBytes).toBe(isShared)
  const rows = new Map([['key', row]])
  packed.closeGaps(rows)
  expect(rows.get('key') !== row).toBe(isShared)
})

test('a value of the same size takes the place of the old one, and another frees it', () => {
  const packed = new PackedRows()
  const row = write(packed, 3_000)
  expect(write(packed, 2_999, row)).toBe(row)
  expect(write(packed, 4_000, row)).not.toBe(row)
  expect(() => packed.bytesOf(row)).toThrow('after it was freed')
})

test('the open slab is used again once it is empty', () => {
  const packed = new PackedRows()
  const row = write(packed, 100)
  packed.free(row)
  expect(write(packed, 200)).toBe(row)
})

test('a row that has moved frees its old place', () => {
  const packed = new PackedRows()
  const [old = 0, ...others] = writeMany(packed, 8, largestShared)
  packed.closeGaps(new Map([['key', old]]))
  for (const row of others) packed.free(row)
  expect(() => packed.bytesOf(old)).toThrow('after it was freed')
})

test('freed rows count as gaps until the rest is moved together', () => {
  const packed = new PackedRows()
  expect(packed.hasGaps(0)).toBe(false)
  const all = writeMany(packed, 2_000, 100)
  expect(packed.hasGaps(0)).toBe(false)
  for (const row of all.filter((_, at) => at % 2 === 0)) packed.free(row)
  expect([packed.hasGaps(0.5), packed.hasGaps(1)]).toEqual([true, false])
  packed.closeGaps(new Map(all.filter((_, at) => at % 2 === 1).map((row) => [`${row}`, row])))
  expect(packed.hasGaps(1 / 6)).toBe(false)
})
