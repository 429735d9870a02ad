/** The rules of `tryAcquire`. Each lease lasts 30 s, and the caller registers at offset 10 and instant 0. */
import { expect, test } from 'vitest'
import { type Caller, isHeldByAnother, isTaken, mayBeginAgain, mayWaitOut } from '../../src/election/one-pass.js'
import type { ReadRecord } from '../../src/election/record.js'
import { fold, id, lease, leaseTombstone, receipt, registration, token, unreadableLease } from './support.js'

const granted = 1_700_000_000_000
const dated = { appendTime: granted }
/** Written under an earlier leader of the partition. */
const undated = { appendTime: granted, leaderEpoch: 2 }
const standby = registration(1, 'standby', dated)

/** A caller that comes `ageMs` after the grant by the broker's clock, and by its own unless that is `aheadMs` ahead. */
function after(ageMs: number, { aheadMs = 0, ...more }: Partial<Caller> & { aheadMs?: number } = {}): Caller {
  const ownRegistration = receipt(10, 0, { appendTime: granted + ageMs })
  const wallNow = BigInt(granted + ageMs + aheadMs)
  return { memberId: id('caller'), ownRegistration, endedTokens: [], leaseMs: 30_000, now: 0, wallNow, ...more }
}

type Row = readonly [name: string, records: readonly ReadRecord[], caller: Caller, expected: boolean]

test.each<Row>([
  ['no lease', [], after(0), false],
  ['a resignation', [leaseTombstone(2, dated)], after(0), false],
  ['a live lease', [lease(2, dated)], after(29_999), true],
  ['a lease that has expired by the wall clocks', [lease(2, dated)], after(30_000), false],
  ['a lease that was read 30 s ago', [lease(2, dated)], after(0, { now: 30_000 }), false],
  ["a lease of the caller's id", [lease(2, { ...dated, member: 'caller' })], after(0), false],
  ['a lease of an ended token', [lease(2, dated)], after(0, { endedTokens: [token('100:0')] }), false],
  ['a fresh unreadable lease', [unreadableLease(2, dated)], after(29_999), true],
  ['an old unreadable lease', [unreadableLease(2, dated)], after(30_000), false],
])('before the caller registers, %s', (_, records, caller, expected) => {
  expect(isHeldByAnother(fold(records), { ...caller, ownRegistration: undefined })).toBe(expected)
})

test.each<Row>([
  ['no lease', [standby], after(0), false],
  ['a live lease', [lease(2, dated)], after(29_999), true],
  ['an expired lease', [lease(2, dated)], after(30_000), false],
  ['an expired lease, to a clock that is behind', [lease(2, dated)], after(30_000, { aheadMs: -60_000 }), false],
  ['a live lease, to a clock that is ahead', [lease(2, dated)], after(0, { aheadMs: 60_000 }), true],
  ['a fresh lease that cannot be dated', [lease(2, undated)], after(29_999), true],
  ['an old lease that cannot be dated', [lease(2, undated)], after(30_000), false],
  ['a renewal after the registration', [lease(11, undated)], after(60_000), true],
  ['a fresh unreadable lease', [unreadableLease(2, dated)], after(0), true],
  ['an old unreadable lease', [unreadableLease(2, dated)], after(30_000), false],
  ['a standby of an expired lease', [standby, lease(2, dated)], after(30_000), true],
  ['a standby of a resigned term', [standby, leaseTombstone(2, dated)], after(0), true],
  ['a standby that cannot be dated', [registration(1, 'standby', undated), leaseTombstone(2, dated)], after(0), false],
  ['a rival that came after the term', [leaseTombstone(2, dated), registration(3, 'rival', dated)], after(0), false],
])('after the caller has registered, %s', (_, records, caller, expected) => {
  expect(isTaken(fold(records), caller)).toBe(expected)
})

test.each([
  [1_000, true],
  [30_999, true],
  [31_000, false],
])('after a first attempt at 1000, one that began at %d is repeated: %s', (lastBeganAt, expected) => {
  expect(mayBeginAgain(1_000, lastBeganAt, 30_000)).toBe(expected)
})

test.each([
  [0, 0, true],
  [4_999, 4_999, true],
  [5_000, 5_000, false],
  [0, 64_999, true],
  [0, 65_000, false],
])('failures for %d ms since progress, and %d ms in all, are waited out: %s', (sinceProgress, inAll, expected) => {
  expect(mayWaitOut(sinceProgress, inAll, 30_000, 5_000)).toBe(expected)
})

test('a caller that has not registered does not call a role taken whose lease expired by the wall clocks', () => {
  expect(isTaken(fold([lease(5, dated)]), after(30_000, { ownRegistration: undefined }))).toBe(false)
})

test("a fresh unreadable lease is another member's, even for a former leader", () => {
  expect(isHeldByAnother(fold([unreadableLease(5, dated)]), after(0, { endedTokens: [token('100:0')] }))).toBe(true)
})
