/** Folding a log in runs gives what folding it record by record gives, and the decoder sees few of the renewals of a long log. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { type LogRecord, readRecord } from '../../src/election/record.js'
import { applyRecord, emptyRoleState, type Finding, type RoleState } from '../../src/election/role-state.js'
import { applyRuns } from '../../src/election/skipped-renewals.js'
import { encodeIncarnation, encodeTerm, incarnationHeader, termHeader } from '../../src/format/headers.js'
import { encodeKey } from '../../src/format/key.js'
import { encodeLease } from '../../src/format/lease.js'
import { parseMemberId, parseRole, type Role } from '../../src/format/names.js'
import { encodeRegistration } from '../../src/format/registration.js'
import { rounds } from '../support/form.js'
import { incarnation, logRecord, token } from './support.js'

const member = parseMemberId('node-1')

/** What one record of a random log is. Few values, so that many records are alike. */
interface Draft {
  readonly what: 'lease' | 'first-lease' | 'tombstone' | 'unreadable' | 'registration' | 'nonsense'
  readonly role: number
  readonly producerId: number
  readonly claimedEpoch: number
  readonly epoch: number
  readonly transactional: boolean
}

const drafts = fc.array(
  fc.record<Draft & { readonly times: number }>({
    // Records that are drawn one by one seldom make a run.
    times: fc.constantFrom(1, 1, 1, 4),
    what: fc.oneof(
      { arbitrary: fc.constant('lease' as const), weight: 12 },
      fc.constantFrom('first-lease' as const, 'tombstone' as const, 'unreadable' as const),
      fc.constantFrom('registration' as const, 'nonsense' as const),
    ),
    role: fc.integer({ min: 0, max: 1 }),
    producerId: fc.constantFrom(100, 100, 100, 200),
    claimedEpoch: fc.constantFrom(1, 1, 1, 2),
    epoch: fc.constantFrom(1, 1, 1, 2),
    transactional: fc.constantFrom(true, true, true, false),
  }),
  { maxLength: 60, size: 'max' },
)

function recordOf(draft: Draft, index: number): LogRecord {
  const role = parseRole(`role-${draft.role}`)
  const grantedAt = BigInt(index)
  const claim = token(`100:${draft.claimedEpoch}`)
  const lease = encodeLease({ member, token: claim, grantedAt, deadline: grantedAt + BigInt(index % 7) })
  const own = [incarnationHeader, encodeIncarnation(incarnation('a', 1))] as const
  const fields: Partial<LogRecord> = {
    transactional: draft.transactional,
    producerId: BigInt(draft.producerId),
    producerEpoch: draft.epoch,
    receivedAt: index,
  }
  const key = encodeKey({ kind: 'lease', role })
  switch (draft.what) {
    case 'lease':
      return logRecord(index, { ...fields, key, value: lease, headers: [own, [termHeader, encodeTerm(1n)]] })
    case 'first-lease':
      return logRecord(index, { ...fields, key, value: lease, headers: [own] })
    case 'tombstone':
      return logRecord(index, { ...fields, key, value: null, headers: [own] })
    case 'unreadable':
      return logRecord(index, { ...fields, key, value: lease.subarray(1), headers: [own] })
    case 'registration':
      return logRecord(index, {
        ...fields,
        key: encodeKey({ kind: 'registration', role, member }),
        value: encodeRegistration({ member, registeredAt: grantedAt }),
      })
    case 'nonsense':
      return logRecord(index, { ...fields, key: new Uint8Array([9]), value: lease })
  }
}

interface Folded {
  readonly states: ReadonlyMap<Role, RoleState>
  readonly findings: readonly Finding[]
  readonly applied: number
}

/** Folds with producer id 100 named for `role-0` alone, so that `role-1` has candidates. */
function fold(feed: (apply: (record: LogRecord) => boolean) => void): Folded {
  const named = parseRole('role-0')
  const states = new Map<Role, RoleState>([[named, emptyRoleState(named, { named: [100n] })]])
  const findings: Finding[] = []
  let applied = 0
  feed((record) => {
    applied++
    const read = readRecord(record)
    if (read.kind === 'unreadable-key') return false
    const { state, finding } = applyRecord(states.get(read.role) ?? emptyRoleState(read.role), read)
    states.set(read.role, state)
    if (finding !== undefined) findings.push(finding)
    return read.kind === 'lease' && finding === undefined
  })
  return { states, findings, applied }
}

function sorted(findings: readonly Finding[]): readonly Finding[] {
  return [...findings].sort((a, b) => Number(a.offset - b.offset))
}

test('a log folded in runs has the states and findings of each of its records', { timeout: 600_000 }, () => {
  let left = 0
  let all = 0
  fc.assert(
    fc.property(drafts, (log) => {
      const records = log
        .flatMap((draft) => Array.from({ length: draft.times }, () => draft))
        .map((draft, index) => recordOf(draft, index + 1))
      const one = fold((apply) => records.forEach(apply))
      const runs = fold((apply) => applyRuns(records, apply))
      expect(runs.states).toEqual(one.states)
      expect(sorted(runs.findings)).toEqual(sorted(one.findings))
      left += one.applied - runs.applied
      all += one.applied
    }),
    { numRuns: rounds(300, 20_000) },
  )
  expect(left, 'renewals are left out').toBeGreaterThan(all / 50)
})

test('a run of ten times as many renewals applies no more records', () => {
  const renewal: Draft = {
    what: 'lease',
    role: 0,
    producerId: 100,
    claimedEpoch: 1,
    epoch: 1,
    transactional: true,
  }
  const appliedOf = (renewals: number): number => {
    // Two roles in turn, as a partition has them.
    const records = Array.from({ length: renewals }, (_, index) => recordOf({ ...renewal, role: index % 2 }, index + 1))
    return fold((apply) => applyRuns(records, apply)).applied
  }
  expect(appliedOf(100)).toBe(4)
  expect(appliedOf(1_000)).toBe(4)
})
