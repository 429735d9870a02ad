/** Where one `take` begins and ends within a batch. */
import { expect, test } from 'vitest'
import { Taking, timedRecord } from '../../src/consumer/fetch/taking.js'

const [key, value] = [Buffer.from('k'), Buffer.from('val')]
const headers = [
  ['a', Buffer.alloc(6)],
  ['b', null],
] as const

test.each<[string, { from?: bigint; end?: bigint; most?: number; bytes?: number }, bigint[], boolean]>([
  ['all', {}, [0n, 1n, 2n, 3n], false],
  ['a range', { from: 1n, end: 3n }, [1n, 2n], true],
  ['nothing', { from: 9n }, [], false],
  ['a count', { most: 2 }, [0n, 1n], false],
  ['the bytes of two records', { bytes: 20 }, [0n, 1n], false],
  ['one byte more', { bytes: 21 }, [0n, 1n, 2n], false],
])('of four records of 10 bytes, it takes %s', (_, { from = 0n, end, most = 9, bytes = 99 }, offsets, isAtEnd) => {
  const room = { bytes, records: most }
  const taking = new Taking(timedRecord, most, room)
  expect(taking.isAtEnd).toBe(false)
  taking.wants(from, end)
  const added = [0, 1, 2, 3].every((offset) => taking.add(offset, 7, key, value, headers as never))
  expect(taking.records).toEqual(offsets.map((offset) => ({ offset, timestamp: 7n, key, value, headers })))
  expect([taking.lastOffset, taking.isAtEnd, room.bytes]).toEqual([
    offsets.at(-1),
    isAtEnd,
    bytes - 10 * offsets.length,
  ])
  expect(added).toBe(taking.hasRoom && !isAtEnd)
  taking.wants(from, end)
  expect(taking.isAtEnd).toBe(false)
})

test('offsets above 2 ** 53 stay exact, and a record of nulls takes no room', () => {
  const [first, room] = [2n ** 53n, { bytes: 1, records: 9 }]
  const taking = new Taking(timedRecord, 9, room)
  taking.wants(first + 1n, first + 2n)
  for (const offset of [first, first + 1n, first + 2n]) taking.add(offset, 0, null, null, [])
  expect([taking.records.map(({ offset }) => offset), room.bytes]).toEqual([[first + 1n], 1])
})
