/** Ownership by partition against its golden vectors. */
import { expect, test } from 'vitest'
import { decodeMemberRow, encodeMemberRow, type MemberRow } from '../../src/format/fleet/member.js'

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
const flags = { isGone: false, isJoined: true, isDraining: false, isSaturated: false }
const plainRow: MemberRow = { ...flags, weight: 1, protocolLevel: 0, shardSets: new Map() }

test('ready partitions in any order give a row that can be read', () => {
  const bytes = encodeMemberRow({ ...plainRow, readyPartitions: [10, 2, 10] })
  expect(decodeMemberRow(bytes).readyPartitions).toEqual([2, 10])
})

test.each([
  [0, '000c000400000000'],
  [258, '000c000400000102'],
])('the progress %d of a read is tag 12', (readProgress, hex) => {
  const bytes = encodeMemberRow({ ...plainRow, readProgress })
  expect(hexOf(bytes)).toMatch(new RegExp(`${hex}$`))
  expect(decodeMemberRow(bytes).readProgress).toBe(readProgress)
})

test('a member publishes the shape that it can load only if that is above the one that it stores', () => {
  const row = { ...plainRow, shape: 1 }
  expect(encodeMemberRow({ ...row, readableShape: 1 })).toEqual(encodeMemberRow(row))
  const bytes = encodeMemberRow({ ...row, readableShape: 258 })
  expect([hexOf(bytes).slice(-16), decodeMemberRow(bytes).readableShape]).toEqual(['0011000400000102', 258])
})
