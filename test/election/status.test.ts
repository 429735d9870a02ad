import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { ReadRecord } from '../../src/election/record.js'
import type { RoleState } from '../../src/election/role-state.js'
import { holdsAnything, isAgeInDoubt, leadershipStatus, type StatusContext } from '../../src/election/status.js'
import {
  fold,
  incarnation,
  lease,
  leaseTombstone,
  receipt,
  registration,
  role,
  token,
  unreadableLease,
} from './support.js'

const a = incarnation('a', 1)
const members = [registration(1, 'a', { of: a }), registration(2, 'b'), registration(3, 'c')]
const leaseOfA = (at: number) => lease(10, { member: 'a', token: '4242:7', of: a, at, appendTime: 500 })
const folded = (records: readonly ReadRecord[]): RoleState => fold(records, [100n, 4242n])

const context: StatusContext = {
  role,
  now: 20_000,
  observedAt: 1_700_000_000_123,
  ownRegistration: undefined,
  liveSince: 5000,
  authority: 'unknown',
}

describe('leadershipStatus', () => {
  it('shows a lease that was watched live', () => {
    const status = leadershipStatus(folded([...members, leaseOfA(10_000)]), { ...context, authority: 'current' })
    expect(status).toEqual({
      role: 'controller',
      state: 'held',
      leader: 'a',
      holder: 'a',
      token: token('4242:7'),
      term: 10n,
      termExact: true,
      beganAt: 500n,
      authority: 'current',
      current: true,
      lease: { grantedAt: 1_700_000_000_000n, deadline: 1_700_000_030_000n, expiresInMs: 20_000 },
      roster: [
        { memberId: 'b', offset: 2n, rank: 0 },
        { memberId: 'c', offset: 3n, rank: 1 },
      ],
      observedAt: 1_700_000_000_123,
    })
  })

  it.each([
    ['without a lease', [], 0],
    ['whose lease has expired', [leaseOfA(10_000)], 480_000],
  ])('calls the standbys of a role %s unconfirmed', (_, lease, now) => {
    const { roster } = leadershipStatus(folded([...members, ...lease]), { ...context, now })
    expect(roster.slice(-2)).toMatchObject([
      { memberId: 'b', isUnconfirmed: true },
      { memberId: 'c', isUnconfirmed: true },
    ])
  })

  it('prints as JSON with 64-bit numbers as text', () => {
    const status = leadershipStatus(folded([...members, leaseOfA(10_000)]), { ...context, authority: 'current' })
    expect(JSON.parse(JSON.stringify(status))).toMatchObject({
      token: '4242:7',
      term: '10',
      lease: { grantedAt: '1700000000000', deadline: '1700000030000', expiresInMs: 20_000 },
      roster: [
        { memberId: 'b', offset: '2', rank: 0 },
        { memberId: 'c', offset: '3', rank: 1 },
      ],
    })
  })

  it.each([
    ['held to its last millisecond', 39_999, 'held'],
    ['expired then', 40_000, 'expired'],
  ])('is %s', (_name, now, expected) => {
    const status = leadershipStatus(folded([...members, leaseOfA(10_000)]), { ...context, now })
    expect(status.state).toBe(expected)
    expect(status.lease?.expiresInMs).toBe(expected === 'held' ? 1 : 0)
    expect(status.holder).toBe('a')
  })

  it('is unproven for a lease of before the first read, until a length has passed or a renewal came', () => {
    const atStart = folded([...members, leaseOfA(4000)])
    const status = leadershipStatus(atStart, context)
    expect(status.state).toBe('unproven')
    expect(status.lease).toEqual({ grantedAt: 1_700_000_000_000n, deadline: 1_700_000_030_000n })
    expect(leadershipStatus(atStart, { ...context, now: 34_000 }).state).toBe('expired')
    expect(leadershipStatus(atStart, { ...context, liveSince: undefined }).state).toBe('unproven')
    expect(leadershipStatus(folded([...members, leaseOfA(5000)]), context).state).toBe('unproven')
    expect(leadershipStatus(folded([...members, leaseOfA(5001)]), context).state).toBe('held')
  })

  it('dates such a lease by the own registration where that proves its age', () => {
    const atStart = folded([...members, leaseOfA(4000)])
    const held = { ...context, ownRegistration: receipt(20, 4100, { appendTime: 10_500 }) }
    // Written 10 s before the registration: seen at -5.9 s, so it runs out at 24.1 s.
    expect(leadershipStatus(atStart, held)).toMatchObject({ state: 'held', lease: { expiresInMs: 4100 } })
    expect(leadershipStatus(atStart, { ...held, now: 24_100 }).state).toBe('expired')
    const dead = { ...context, ownRegistration: receipt(20, 4100, { appendTime: 3_600_000 }) }
    expect(leadershipStatus(atStart, dead).state).toBe('expired')
  })

  it.each<[string, readonly ReadRecord[], string]>([
    ['nothing was ever written', [], 'vacant'],
    ['the lease was given up', [leaseOfA(10_000), leaseTombstone(11, { header: '4242:8' })], 'vacant'],
    ['the lease cannot be read', [leaseOfA(10_000), unreadableLease(11, { header: '4242:7' })], 'unreadable'],
    ['only a look can tell whose lease it is', [lease(10, { token: '300:0' })], 'unknown'],
    ['a lease is forged beside a vacancy', [lease(10, { transactional: false })], 'vacant'],
  ])('without a holder where %s', (_name, records, expected) => {
    const status = leadershipStatus(folded([...members, ...records]), { ...context, authority: 'current' })
    expect(status).toMatchObject({ state: expected, termExact: false, authority: 'unknown', current: false })
    expect(status.holder).toBeUndefined()
    expect(status.lease).toBeUndefined()
    expect(status.roster.map((entry) => entry.memberId)).toEqual(['a', 'b', 'c'])
  })

  it('is unknown while the log is read again', () => {
    expect(leadershipStatus(undefined, context)).toEqual({
      role: 'controller',
      state: 'unknown',
      termExact: false,
      authority: 'unknown',
      current: false,
      roster: [],
      observedAt: 1_700_000_000_123,
    })
  })

  it('is current only by an authority that says so', () => {
    const state = folded([leaseOfA(10_000)])
    expect(leadershipStatus(state, { ...context, authority: 'superseded' })).toMatchObject({
      authority: 'superseded',
      current: false,
    })
  })
})

it('has a leader exactly while the lease is held and its token is not superseded, also in JSON', () => {
  const instant = fc.integer({ min: 0, max: 60_000 })
  const logs = instant.chain((at) =>
    fc.constantFrom(
      undefined,
      [],
      [leaseOfA(at)],
      [lease(10, { member: 'b', token: '4242:8', at })],
      [leaseOfA(at), leaseTombstone(11, { header: '4242:8' })],
      [leaseOfA(at), unreadableLease(11, { header: '4242:7' })],
    ),
  )
  const contexts = fc.record({
    now: instant,
    liveSince: fc.option(instant, { nil: undefined }),
    authority: fc.constantFrom('current', 'superseded', 'unknown'),
  })
  const seen = new Set<string>()
  fc.assert(
    fc.property(logs, contexts, (records, more) => {
      const status = leadershipStatus(records && folded([...members, ...records]), { ...context, ...more })
      const kind = `${status.state} ${status.authority}`
      seen.add(kind)
      const expected = ['held current', 'held unknown'].includes(kind) ? [['leader', status.holder]] : []
      for (const fields of [status, JSON.parse(JSON.stringify(status))])
        expect(Object.entries(fields).filter(([key]) => key === 'leader')).toEqual(expected)
    }),
    { seed: 1, numRuns: 1000 },
  )
  // Three states with a lease have each authority, and three without one have `unknown`.
  expect(seen.size).toBe(3 * 3 + 3)
})

// It is 20 s. A lease that was received at 1 s was found, and one at 10 s was seen live.
it.each([
  ['both times call it live', 1_000, 20_001, 25_000, 'held', 5_000],
  ['one time has just passed', 1_000, 20_000, 25_000, 'unproven', undefined],
  ['both times have passed', 1_000, 15_000, 20_000, 'expired', 0],
  ['its receipt leaves less time', 1_000, 50_000, 50_000, 'held', 11_000],
  ['a frozen reader saw it live', 10_000, 15_000, 15_000, 'expired', 0],
])('the brokers date a lease, and %s', (_, at, heldUntil, expiresAt, state, expiresInMs) => {
  const leaseEnd = { heldUntil, expiresAt, expiredFrom: expiresAt }
  const status = leadershipStatus(folded([leaseOfA(at)]), { ...context, leaseEnd })
  expect([status.state, status.lease?.expiresInMs]).toEqual([state, expiresInMs])
})

const deadline = 1_700_000_030_000
it.each([
  ['unproven', true, { liveSince: 15_000 }],
  ['held before its deadline', false, { observedAt: deadline - 1 }],
  ['held at its deadline', true, { observedAt: deadline }],
  ['expired', false, { observedAt: deadline, now: 40_000 }],
])('the age of a lease that is %s is in doubt: %s', (_, isInDoubt, more) => {
  expect(isAgeInDoubt(leadershipStatus(folded([leaseOfA(10_000)]), { ...context, ...more }))).toBe(isInDoubt)
})

it.each([
  ['nothing', false, []],
  ['a tombstone', false, [leaseTombstone(1)]],
  ['a standby', true, members],
  ['a lease', true, [lease(1)]],
  ['an unreadable lease', true, [unreadableLease(1)]],
  ['a lease that needs a lookup', true, [lease(1, { token: '300:0' })]],
])('a role with %s is listed: %s', (_, isListed, records) => {
  expect(holdsAnything(folded(records))).toBe(isListed)
})

it.each([
  ['with', [lease(1)]],
  ['without', []],
])("a role %s a lease shows the coordinator's token, and omits what is not known", (_, records) => {
  const coordinatorToken = token('100:9')
  expect(leadershipStatus(folded(records), { ...context, coordinatorToken }).coordinatorToken).toBe(coordinatorToken)
  const fields = Object.keys(leadershipStatus(folded(records), context))
  expect(fields).not.toContain('coordinatorToken')
  expect(fields).not.toContain('beganAt')
})
