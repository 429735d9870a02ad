import { describe, expect, it } from 'vitest'
import { isLiveByWallClocks, stackedOn } from '../../src/election/lease-entry.js'
import type { ReadRecord } from '../../src/election/record.js'
import { nameProducer } from '../../src/election/role-state.js'
import { entryOf, fold, incarnation, lease, leaseTombstone, unreadableLease } from './support.js'

const of = incarnation('a', 3)
const ours = { token: '100:5', of }

const terms: readonly [name: string, records: readonly ReadRecord[], term: bigint, exact: boolean][] = [
  ['our first record: its own offset', [lease(10, ours)], 10n, true],
  ['our renewal, read from the start', [lease(10, ours), lease(20, { ...ours, term: 10 })], 10n, true],
  ['our renewal alone, the first compacted away', [lease(20, { ...ours, term: 10 })], 10n, true],
  ['a header that is the offset itself', [lease(20, { ...ours, term: 20 })], 20n, true],
  ['a header above the offset: not believed', [lease(20, { ...ours, term: 21 })], 20n, false],
  [
    'a header above the smallest offset seen: not believed',
    [lease(10, { token: '100:5' }), lease(20, { ...ours, term: 15 })],
    10n,
    false,
  ],
  [
    'a header at the last offset of another token: not believed',
    [lease(15, { token: '100:4', of }), lease(20, { ...ours, term: 15 })],
    20n,
    false,
  ],
  [
    'a header just above the last offset of another token',
    [lease(15, { token: '100:4', of }), lease(20, { ...ours, term: 16 })],
    16n,
    true,
  ],
  [
    'a header below a tombstone: not believed',
    [lease(10, { token: '100:4', of }), leaseTombstone(15, { header: '100:5' }), lease(20, { ...ours, term: 12 })],
    20n,
    false,
  ],
  ['a term of 2^62 in a forged header', [lease(20, { ...ours, term: 2 ** 62 })], 20n, false],
  [
    'another port: the smallest offset seen',
    [lease(10, { token: '100:5' }), lease(20, { token: '100:5', header: '100:6' })],
    10n,
    false,
  ],
  [
    'another port after a tombstone: seen since that',
    [
      lease(10, { token: '100:5' }),
      leaseTombstone(15, { header: '100:6' }),
      lease(20, { token: '100:5', header: '100:7' }),
    ],
    20n,
    false,
  ],
  [
    'another port after an unreadable value: seen since that',
    [
      lease(10, { token: '100:5' }),
      unreadableLease(15, { header: '100:6' }),
      lease(20, { token: '100:5', header: '100:7' }),
    ],
    20n,
    false,
  ],
  [
    'a token issued again after the state log was lost: not the old offset',
    [lease(10, { token: '100:0', of }), lease(30, { token: '200:0', of }), lease(50, { token: '100:0', of })],
    50n,
    true,
  ],
  [
    'a foreign lease in between changes nothing',
    [lease(10, ours), lease(15, { token: '100:9', of, transactional: false }), lease(20, { ...ours, term: 10 })],
    10n,
    true,
  ],
  [
    'a known term is kept when a later header says otherwise',
    [lease(10, ours), lease(20, { ...ours, term: 4 })],
    10n,
    true,
  ],
  [
    'ids that fall: terms rise all the same',
    [lease(10, { token: '200:1', of }), lease(20, { token: '100:0', of })],
    20n,
    true,
  ],
  [
    'a later header that fits makes the term exact',
    [lease(10, { token: '100:5' }), lease(20, { ...ours, term: 8 })],
    8n,
    true,
  ],
  ['a renewal without a header leaves an estimate', [lease(10, { token: '100:5' }), lease(20, ours)], 10n, false],
]

describe('the term', () => {
  it.each(terms)('of %s', (_name, records, term, termExact) => {
    expect(entryOf(fold(records), 'lease')).toMatchObject({ term, termExact })
  })

  it('of a candidate that is named late lies above the counted lease below it', () => {
    const records = [lease(15, { token: '100:4', of }), lease(20, { token: '300:0', of, term: 12 })]
    const state = nameProducer(fold(records, [100n]), 300n)
    expect(entryOf(state, 'lease')).toMatchObject({ offset: 20n, term: 20n, termExact: false })
  })

  it('of a candidate that is named late is exact where its header may be believed', () => {
    const records = [lease(15, { token: '100:4', of }), lease(20, { token: '300:0', of, term: 17 })]
    const state = nameProducer(fold(records, [100n]), 300n)
    expect(entryOf(state, 'lease')).toMatchObject({ offset: 20n, term: 17n, termExact: true })
  })

  it('of a candidate that was there before another token counts from above that', () => {
    const records = [lease(12, { token: '300:0' }), lease(15, { token: '100:4', of }), lease(20, { token: '300:0' })]
    const state = nameProducer(fold(records, [100n]), 300n)
    expect(entryOf(state, 'lease')).toMatchObject({ offset: 20n, term: 20n, termExact: false })
  })

  it('of a token that was left for another and claimed again does not go on', () => {
    const records = [
      lease(10, { token: '100:5' }),
      lease(20, { token: '300:0' }),
      lease(30, { token: '100:5', header: '300:1' }),
    ]
    const state = nameProducer(fold(records, [100n]), 300n)
    expect(entryOf(state, 'lease')).toMatchObject({ offset: 30n, term: 30n, termExact: false })
  })
})

describe('a record of a producer id that is named late', () => {
  const estimated = [leaseTombstone(5), lease(10)]
  it.each([
    ['a term above the earlier leader', estimated, 6, { term: 6n, termExact: true, beganAt: 77n }],
    ["a term at the token's first record", estimated, 10, { term: 10n, termExact: true, beganAt: 77n }],
    ["a term at the earlier leader's record", estimated, 5, { term: 10n, termExact: false, beganAt: undefined }],
    ["a term above the token's first record", estimated, 11, { term: 10n, termExact: false, beganAt: undefined }],
    ['another term than the exact one', [lease(10, { of })], 6, { term: 10n, termExact: true }],
    ['a term at a tombstone', [leaseTombstone(10)], 10, { term: 20n, termExact: false, beganAt: undefined }],
  ])('states %s', (_, earlier, term, expected) => {
    const later = fold([lease(20, { header: '200:0', term, began: '77' }), lease(30, { header: '200:1', term })])
    expect(stackedOn(fold(earlier).lease, entryOf(later, 'lease'))).toMatchObject(expected)
  })

  it('vacates the role if it is a tombstone', () => {
    const state = fold([lease(10), leaseTombstone(20, { header: '300:0' })])
    expect(nameProducer(state, 300n).lease).toMatchObject({ kind: 'tombstone', offset: 20n })
  })
})

const granted = 1_700_000_000_000
it.each([
  ["the holder's clock is ahead", { appendTime: granted - 5_000 }, 25_000],
  ["the broker's clock is ahead", { appendTime: granted + 5_000 }, 30_000],
  ['the topic has no append times', {}, 30_000],
])('a lease of 30 s ends by the earlier wall clock if %s', (_, options, endMs) => {
  const entry = entryOf(fold([lease(10, options)]), 'lease')
  expect([endMs - 1, endMs].map((ms) => isLiveByWallClocks(entry, 1_000, BigInt(granted + ms)))).toEqual([true, false])
})
