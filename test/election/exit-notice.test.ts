/** Which lease an exit notice ends, and when a leader may send one. */
import { expect, test } from 'vitest'
import { brakeMs } from '../../src/election/exit-notice.js'
import { expiryOf } from '../../src/election/lease-entry.js'
import { nameProducer, type RoleState, withKnownReceipts } from '../../src/election/role-state.js'
import { evaluate } from '../../src/election/succession.js'
import {
  fold,
  incarnation,
  lease,
  leaseTombstone,
  policy,
  receipt,
  registration,
  registrationTombstone,
  self,
  token,
  unreadableLease,
} from './support.js'

const of = incarnation('node-1', 0)
const first = lease(10, { of })
const notice = (offset: number, exited: string | undefined, member = 'node-1', at = 1_000) =>
  registrationTombstone(offset, member, { at, exited })
const expiry = (state: RoleState) => expiryOf(state.lease, undefined, policy.leaseMs)

test.each([
  ['its member and term', [first, notice(20, '10')], 1_000],
  ['no header', [first, notice(20, undefined)], 30_000],
  ['a header that is no number', [first, notice(20, '1O')], 30_000],
  ['another member', [first, notice(20, '10', 'node-2')], 30_000],
  ['an earlier term', [first, notice(20, '9')], 30_000],
  ['a later term', [first, notice(20, '11')], 30_000],
  ['a term that has yet to begin', [notice(5, '10'), first], 30_000],
  ['its term, after one that names its own offset', [first, notice(19, '19'), notice(20, '10')], 1_000],
  ['its term, before the lease settles', [notice(20, '10'), first], 1_000],
  ['its term, twice', [first, notice(20, '10'), notice(21, '10', 'node-1', 2_000)], 1_000],
  ['its term, after the notice of an earlier term', [notice(5, '3'), first, notice(20, '10')], 1_000],
  [
    'its term, before a late notice and a renewal',
    [first, notice(20, '10'), notice(21, '3'), lease(22, { of, term: 10, at: 2_000 })],
    1_000,
  ],
  ['its term, after the expiry', [first, notice(20, '10', 'node-1', 40_000)], 30_000],
  ['the same member’s term before', [first, notice(20, '10'), lease(22, { of, token: '100:1', at: 2_000 })], 32_000],
])('a lease and a notice with %s', (_, records, expiresAt) => {
  expect(expiry(fold(records))).toBe(expiresAt)
})

test('a notice ends a lease that a lookup confirms later', () => {
  expect(expiry(nameProducer(fold([first, notice(20, '10')], []), 100n))).toBe(1_000)
})

test('a second read of the log makes a notice no younger', () => {
  const again = fold([lease(10, { of, at: 9_000 }), notice(20, '10', 'node-1', 9_000)])
  expect(expiry(withKnownReceipts(again, fold([first, notice(20, '10')])))).toBe(1_000)
})

test.each([
  ['the restarted holder', 'node-1', [], { decision: 'challenge', by: 'predecessor' }],
  ['another member', 'node-3', [], { decision: 'wait', until: 6_000 }],
  ['a process that knows the ended token', 'node-3', [token('100:0')], { decision: 'wait', until: 6_000 }],
])('after a notice, behind a dead standby: %s', (_, member, endedTokens, expected) => {
  const own = incarnation(member, 21)
  const state = fold([
    first,
    registration(12, 'node-2'),
    notice(20, '10'),
    registration(21, member, { of: own, at: 1_500 }),
  ])
  expect(evaluate(state, self(member, own, receipt(21, 1_500), { endedTokens }), 1_500, policy)).toMatchObject(expected)
})

test.each([
  ['no term', [], 0],
  ['a resignation', [first, leaseTombstone(20)], 0],
  ['an expiry', [first], 7_000],
  ['a notice', [first, notice(20, '10')], 7_000],
  ['an unreadable lease', [unreadableLease(10)], 7_000],
])('the brake after %s', (_, records, ms) => {
  expect(brakeMs(fold(records).lease, 7_000)).toBe(ms)
})
