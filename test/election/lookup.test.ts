import { describe, expect, it } from 'vitest'
import type { Lookup, LookupVerdict } from '../../src/election/lookup.js'
import { isFresh, isTimeoutAbort, judgeLookup, needsSecondBump } from '../../src/election/lookup.js'
import type { ReadRecord } from '../../src/election/record.js'
import { fold, incarnation, lease, leaseTombstone, token, unreadableLease } from './support.js'

const of = incarnation('a', 1)
const ours = [lease(10, { token: '100:5', of, at: 0 })]
// Of a client on transaction version 2: it was given 100:5, its commits raised the header to 8.
const port = [lease(10, { token: '100:5', header: '100:8', at: 0 })]
const resigned = [...ours, leaseTombstone(20, { header: '100:6', of })]
const resignedPort = [...port, leaseTombstone(20, { header: '100:9' })]
const nothing: readonly ReadRecord[] = []

function lookup(pair: string, state: string): Lookup {
  const { producerId, producerEpoch } = token(pair)
  return { state, producerId, producerEpoch, found: true, sentAt: 0, respondedAt: 1 }
}

function judged(records: readonly ReadRecord[], seen: Lookup, transactionVersion: number, now = 50_000): LookupVerdict {
  return judgeLookup(fold(records), seen, { transactionVersion, now, ownRegistration: undefined, leaseMs: 30_000 })
}

const table: readonly [string, readonly ReadRecord[], string, string, number, LookupVerdict][] = [
  ['our lease, equal', ours, '100:5', 'CompleteCommit', 2, 'bump'],
  ['our lease, equal, holder dead inside a transaction', ours, '100:5', 'Ongoing', 2, 'bump'],
  ['our lease, one above and idle: somebody bumped the epoch', ours, '100:6', 'Empty', 2, 'stranger'],
  ['our lease, one above and committing: a rival', ours, '100:6', 'CompleteCommit', 2, 'stranger'],
  ["our lease, one above: the broker's own abort", ours, '100:6', 'CompleteAbort', 2, 'bump'],
  ['our lease, two above after an abort', ours, '100:7', 'CompleteAbort', 2, 'stranger'],
  ['our lease, below', ours, '100:4', 'CompleteCommit', 2, 'stranger'],
  ['our lease, another id', ours, '200:0', 'Empty', 2, 'stranger'],
  ['our lease, being aborted', ours, '100:5', 'PrepareAbort', 2, 'repeat-lookup'],
  ['our lease, being committed by a rival', ours, '100:7', 'PrepareCommit', 2, 'repeat-lookup'],
  ['our lease, being fenced', ours, '100:5', 'PrepareEpochFence', 2, 'repeat-lookup'],
  ["a port's lease on version 2, its header", port, '100:8', 'Ongoing', 2, 'bump'],
  ["a port's lease on version 2, own commit", port, '100:9', 'CompleteCommit', 2, 'bump'],
  ["a port's lease on version 2, died in its next transaction", port, '100:9', 'Ongoing', 2, 'bump'],
  ["a port's lease on version 2, bumped and not used", port, '100:9', 'Empty', 2, 'stranger'],
  ["a port's lease on version 2, aborted one above", port, '100:9', 'CompleteAbort', 2, 'bump'],
  ["a port's lease on version 2, aborted two above", port, '100:10', 'CompleteAbort', 2, 'bump'],
  ["a port's lease on version 2, aborted three above", port, '100:11', 'CompleteAbort', 2, 'stranger'],
  ["a port's lease on version 2, two above", port, '100:10', 'CompleteCommit', 2, 'stranger'],
  ["a port's lease on version 2, the claim", port, '100:5', 'CompleteCommit', 2, 'stranger'],
  ["a port's lease on version 0, the claim", [lease(10, { token: '100:5' })], '100:5', 'CompleteCommit', 0, 'bump'],
  ["a port's lease on version 0, one above", [lease(10, { token: '100:5' })], '100:6', 'CompleteCommit', 0, 'stranger'],
  ['our tombstone, the sealed epoch', resigned, '100:6', 'CompleteCommit', 2, 'bump'],
  ['our tombstone, a rival bumped the epoch', resigned, '100:7', 'Empty', 2, 'stranger'],
  ['our tombstone, a rival committed', resigned, '100:8', 'CompleteCommit', 2, 'stranger'],
  ["a port's tombstone, its own commit", resignedPort, '100:10', 'CompleteCommit', 2, 'bump'],
  ["a port's tombstone, a rival bumped the epoch", resignedPort, '100:10', 'Empty', 2, 'stranger'],
  ['an unreadable lease, its header', [unreadableLease(10, { header: '100:8' })], '100:8', 'CompleteCommit', 2, 'bump'],
  ['an unreadable lease, own commit', [unreadableLease(10, { header: '100:8' })], '100:9', 'CompleteCommit', 2, 'bump'],
  ['nothing known, resigned long ago', nothing, '100:5', 'CompleteCommit', 2, 'bump'],
  ['nothing known, aborted long ago', nothing, '100:5', 'CompleteAbort', 2, 'bump'],
  ['nothing known, bumped and not used', nothing, '100:5', 'Empty', 2, 'stranger'],
  ['nothing known, a first lease in flight', nothing, '100:5', 'Ongoing', 2, 'stranger'],
  ['nothing known, a first lease being committed', nothing, '100:5', 'PrepareCommit', 2, 'repeat-lookup'],
  ['our lease, the same epoch of another id', ours, '200:5', 'Empty', 2, 'stranger'],
  ['our lease, its id being removed', ours, '100:5', 'Dead', 2, 'repeat-lookup'],
  ["a port's lease on version 0, a header above the claim", port, '100:8', 'CompleteCommit', 0, 'stranger'],
]

const unknown: Lookup = { ...lookup('0:0', ''), found: false }

describe('needsSecondBump', () => {
  it.each([
    ['after our lease', ours, lookup('100:5', 'CompleteCommit'), '100:6', false],
    ["after our lease and an abort, which may be a port's", ours, lookup('100:6', 'CompleteAbort'), '100:7', true],
    ['after our resignation and such an abort', resigned, lookup('100:7', 'CompleteAbort'), '100:8', true],
    ['after our resignation', resigned, lookup('100:6', 'CompleteCommit'), '100:7', false],
    ['of a role that the coordinator did not know', nothing, unknown, '200:0', false],
    [
      'after our lease, where somebody bumped the epoch between look and bump',
      ours,
      lookup('100:5', 'CompleteCommit'),
      '100:7',
      true,
    ],
    ['after our lease, where the producer id was used up', ours, lookup('100:5', 'CompleteCommit'), '200:0', true],
    ['over a stranger that never led', ours, lookup('100:6', 'Empty'), '100:7', true],
    ['after a resignation and a stranger', resigned, lookup('100:7', 'CompleteCommit'), '100:8', true],
    ['of an unknown role whose epoch somebody bumped first', nothing, unknown, '200:1', true],
    ['of a role whose records are compacted away', nothing, lookup('100:5', 'CompleteCommit'), '100:6', true],
    ["after a port's lease", port, lookup('100:8', 'CompleteCommit'), '100:9', true],
    ["after a port's tombstone", resignedPort, lookup('100:9', 'CompleteCommit'), '100:10', true],
    [
      'after an unreadable lease',
      [unreadableLease(10, { header: '100:8', of })],
      lookup('100:8', 'Ongoing'),
      '100:9',
      true,
    ],
  ] satisfies readonly [string, readonly ReadRecord[], Lookup, string, boolean][])(
    '%s',
    (_, records, seen, bumped, expected) => {
      expect(needsSecondBump(fold(records).lease, seen, token(bumped))).toBe(expected)
    },
  )
})

describe('judgeLook', () => {
  it.each(table)('%s', (_name, records, pair, state, transactionVersion, expected) => {
    expect(judged(records, lookup(pair, state), transactionVersion)).toBe(expected)
  })

  it('with an id unknown to the coordinator: bump unless a lease is live', () => {
    const unknown: Lookup = { ...lookup('0:0', 'Dead'), found: false, producerId: -1n, producerEpoch: -1 }
    expect(judged(nothing, unknown, 2)).toBe('bump')
    expect(judged(resigned, unknown, 2)).toBe('bump')
    expect(judged(ours, unknown, 2, 29_999)).toBe('stranger')
    expect(judged(ours, unknown, 2, 30_000)).toBe('bump')
  })
})

describe('isTimeoutAbort', () => {
  it.each([
    ['100:6', 'CompleteAbort', true],
    ['100:7', 'CompleteAbort', false],
    ['100:5', 'CompleteAbort', false],
    ['200:6', 'CompleteAbort', false],
    ['100:6', 'Empty', false],
    ['100:6', 'PrepareAbort', false],
  ])('of 100:5 in %s %s: %s', (pair, state, expected) => {
    expect(isTimeoutAbort(lookup(pair, state), token('100:5'))).toBe(expected)
  })

  it('is none where the id is not known', () => {
    expect(isTimeoutAbort({ ...lookup('100:6', 'CompleteAbort'), found: false }, token('100:5'))).toBe(false)
  })
})

describe('looksFresh (I10, fresh knowledge)', () => {
  it.each([
    // A near broker: 250 ms and 500 ms.
    [249, 499, 1, 30_000, 5_000, true],
    [250, 499, 1, 30_000, 5_000, false],
    [249, 500, 1, 30_000, 5_000, false],
    // Round trips of 300 ms: 600 ms and 1,500 ms, so such a role still finds a leader.
    [599, 1499, 300, 30_000, 5_000, true],
    [600, 1499, 300, 30_000, 5_000, false],
    [599, 1500, 300, 30_000, 5_000, false],
    // Never more than a third of the lease.
    [199, 199, 300, 600, 600, true],
    [200, 100, 300, 600, 600, false],
    [100, 200, 300, 600, 600, false],
    // Within a stagger the next member may have taken over.
    [149, 499, 1, 30_000, 150, true],
    [150, 499, 1, 30_000, 150, false],
    [99, 499, 1, 30_000, 1, true],
    [100, 499, 1, 30_000, 1, false],
    [599, 499, 300, 30_000, 150, true],
  ])(
    'look %d ms, end %d ms, fastest %d ms, lease %d ms, stagger %d ms: %s',
    (lookupMs, endMs, fastest, leaseMs, staggerMs, expected) => {
      expect(isFresh({ lookupMs, endMs }, fastest, { leaseMs, staggerMs })).toBe(expected)
    },
  )
})

it('bumps the epoch twice if the next epoch is of another producer id', () => {
  expect(needsSecondBump(fold(ours).lease, lookup('200:5', 'Empty'), token('200:6'))).toBe(true)
})
