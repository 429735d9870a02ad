/** Which records a starting process skips. `renewal-runs.test.ts` shows on random logs that skipping changes no state. */
import { expect, it } from 'vitest'
import type { LogRecord } from '../../src/election/record.js'
import { applyRuns } from '../../src/election/skipped-renewals.js'
import { encodeLease } from '../../src/format/lease.js'
import { id, logRecord, token } from './support.js'

type Change = Partial<LogRecord>

const one = ['one', Buffer.from('1')] as const
const empty = ['empty', null] as const

function leaseOf(member: string, grantedAt: bigint): Uint8Array {
  return encodeLease({ member: id(member), token: token('100:0'), grantedAt, deadline: grantedAt + 30_000n })
}

/** The offsets that are applied, from a log with one renewal for each change. No run may begin at the offset `refused`. */
function applied(changes: readonly Change[], refused?: bigint): number[] {
  const common = { headers: [one, empty], transactional: true, producerId: 100n }
  const records = changes.map((change, offset) =>
    logRecord(offset, { ...common, key: Buffer.from('Aa'), value: leaseOf('a', BigInt(offset)), ...change }),
  )
  const offsets: number[] = []
  applyRuns(records, ({ offset }) => {
    offsets.push(Number(offset))
    return offset !== refused
  })
  return offsets
}

it('applies the first and the last renewal of each key, and a record without a key', () => {
  const other = { key: Buffer.from('other') }
  expect(applied([{}, other, {}, other, { key: null }, {}, other])).toEqual([0, 1, 4, 5, 6])
})

it.each<[string, Change]>([
  ['another producer id', { producerId: 200n }],
  ['another epoch', { producerEpoch: 1 }],
  ['no transaction', { transactional: false }],
  ['another key of the same hash', { key: Buffer.from('BB') }],
  ['no value', { value: null }],
  ['another member', { value: leaseOf('b', 3n) }],
  ['one more header', { headers: [one, empty, one] }],
  ['a header of another name', { headers: [one, ['other', null]] }],
  ['a header of another value', { headers: [['one', Buffer.from('2')], empty] }],
  ['a header that lost its value', { headers: [['one', null], empty] }],
])('a record with %s ends a run', (_, change) => {
  expect(applied([{}, {}, {}, change, {}, {}])).toEqual([0, 2, 3, 4, 5])
})

it('a refused record ends a run and begins none', () => {
  expect(applied([{}, {}, {}, {}], 0n)).toEqual([0, 1, 3])
  expect(applied([{}, {}, { value: null }, {}, {}], 2n)).toEqual([0, 1, 2, 3, 4])
})
