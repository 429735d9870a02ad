/** The terms that a log still tells of: where each begins and ends, and what compaction leaves of it. */
import { describe, expect, test } from 'vitest'
import { TermHistory } from '../../src/election/history.js'
import type { ReadRecord } from '../../src/election/record.js'
import { parseRole } from '../../src/format/names.js'
import { incarnation, lease, leaseTombstone, registration, role, unreadableLease } from './support.js'

const ours = incarnation('node-1', 0)

function told(records: readonly ReadRecord[], { named = [100n], maxTerms = 10 } = {}): readonly unknown[] {
  const history = new TermHistory(role, named, maxTerms)
  for (const record of records) history.take(record, 0n)
  return JSON.parse(JSON.stringify(history.terms()))
}

describe('the history of a role', () => {
  test('has each term with its holder, and how it ended', () => {
    const records = [
      registration(1, 'node-1', { of: ours }),
      lease(3, { of: ours, appendTime: 1_000 }),
      lease(5, { of: ours, appendTime: 2_000, term: 3 }),
      lease(9, { member: 'node-2', token: '100:2', of: ours, appendTime: 3_000 }),
      leaseTombstone(12, { token: '100:2', header: '100:3', of: ours, appendTime: 4_000 }),
      lease(15, { token: '100:4', of: ours, appendTime: 5_000 }),
    ]
    const term = { termExact: true, beganExact: true }
    expect(told(records)).toEqual([
      {
        ...term,
        holder: 'node-1',
        token: '100:0',
        term: '3',
        beganAt: '1000',
        confirmedAt: '2000',
        ending: 'succeeded',
        endedAt: '3000',
      },
      {
        ...term,
        holder: 'node-2',
        token: '100:2',
        term: '9',
        beganAt: '3000',
        confirmedAt: '3000',
        ending: 'vacated',
        endedAt: '4000',
      },
      {
        ...term,
        holder: 'node-1',
        token: '100:4',
        term: '15',
        beganAt: '5000',
        confirmedAt: '5000',
        ending: 'open',
      },
    ])
  })

  test('says where a term began before what compaction has left of it', () => {
    const [term] = told([lease(50, { of: ours, appendTime: 9_000, term: 3 })])
    expect(term).toMatchObject({ term: '3', termExact: true, beganAt: '9000', beganExact: false })
  })

  test("takes the start from a renewal's header once compaction has removed the first record", () => {
    const [term] = told([lease(50, { of: ours, appendTime: 9_000, term: 3, began: '1000' })])
    expect(term).toMatchObject({ beganAt: '1000', beganExact: true, confirmedAt: '9000' })
  })

  test("goes by the holder's clock where the topic has no append times", () => {
    const [term] = told([lease(3, { of: ours })])
    expect(term).toMatchObject({ beganAt: '1700000000000', beganExact: true })
  })

  test('ends a term at a lease that cannot be read', () => {
    const [term] = told([lease(3, { of: ours }), unreadableLease(4)])
    expect(term).toMatchObject({ term: '3', ending: 'unreadable' })
  })

  test('leaves out what is written under a producer id that nobody named', () => {
    expect(told([lease(3, { token: '300:0' })])).toEqual([])
    expect(told([lease(3, { token: '300:0' })], { named: [300n] })).toHaveLength(1)
  })

  test('keeps the newest terms', () => {
    const records = [0, 1, 2, 3].map((epoch) => lease(10 + epoch, { token: `100:${epoch}`, of: ours }))
    expect(told(records, { maxTerms: 2 })).toMatchObject([{ token: '100:2' }, { token: '100:3' }])
  })
})

test.each([
  [
    'a second tombstone ends nothing',
    [lease(1), leaseTombstone(2, { appendTime: 20 }), leaseTombstone(3, { appendTime: 30 })],
    { ending: 'vacated', endedAt: '20' },
  ],
  [
    "another port's renewal leaves the start an estimate",
    [lease(1, { appendTime: 10 }), lease(2, { appendTime: 20 })],
    { beganAt: '10', beganExact: false, confirmedAt: '20' },
  ],
  [
    "another role's tombstone ends nothing",
    [lease(1), { ...leaseTombstone(2), role: parseRole('other') }],
    { ending: 'open' },
  ],
])('%s', (_, records, term) => {
  expect(told(records)).toMatchObject([term])
})
