/**
 * The fold of a log is the same whatever compaction made of it: any older records of a key gone, and a last tombstone gone where
 * its retention is over.
 *
 * What a reader of the compacted log may legally know otherwise: where a lease tombstone is gone, that there ever was a lease; the term of
 * another port's lease, which carries none: then the smallest offset that is left, never below the true one, and marked inexact; and with
 * it whether a registration of that port's holder is the holder's. A record under the lease key that does not count (I7, proven lease) can push the
 * lease out of the log, for the cleaner knows keys alone; so there are none here, and the last test shows it. A failure prints its seed.
 */
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { ReadRecord } from '../../src/election/record.js'
import { forgetBelow, type RoleState } from '../../src/election/role-state.js'
import { evaluate, roster, type Self } from '../../src/election/succession.js'
import { rounds, tell } from '../support/form.js'
import {
  fold,
  foldOn,
  id,
  incarnation,
  lease,
  leaseTombstone,
  policy,
  receipt,
  registration,
  registrationTombstone,
  self,
  unreadableLease,
  unreadableRegistration,
} from './support.js'

const timeout = 1_800_000
const names = ['a', 'b', 'c'] as const

const events = fc.array(
  fc.record({
    what: fc.constantFrom(
      ...(['register', 'register', 'unregister', 'lead', 'lead', 'renew', 'renew', 'renew', 'resign'] as const),
      ...(['unreadable registration', 'unreadable lease'] as const),
    ),
    who: fc.constantFrom(...names),
    isOurs: fc.boolean(),
    hole: fc.integer({ min: 0, max: 2 }),
  }),
  { maxLength: 40, size: 'max' },
)

/** What cleaner passes leave: nothing that is older, or some of it. */
const passes = fc.record({ isThorough: fc.boolean(), stream: fc.infiniteStream(fc.boolean()) })

interface Written {
  readonly key: string
  readonly offset: number
  readonly isTombstone: boolean
  readonly record: ReadRecord
}

/** The log that these events make, received all at one instant; the role's leases are of one producer id, whose epoch rises. */
function written(all: typeof events extends fc.Arbitrary<infer T> ? T : never): readonly Written[] {
  const log: Written[] = []
  let offset = 0
  let epoch = -1
  let holder: { readonly who: string; readonly term: number; readonly isOurs: boolean } | undefined
  for (const { what, who, isOurs, hole } of all) {
    offset += 1 + hole
    const at = 1_000
    const add = (key: string, record: ReadRecord, isTombstone = false): void => {
      log.push({ key, offset, isTombstone, record })
    }
    if (what === 'register') add(who, registration(offset, who, isOurs ? { of: incarnation(who, offset), at } : { at }))
    else if (what === 'unregister') add(who, registrationTombstone(offset, who, { at }), true)
    else if (what === 'unreadable registration') add(who, unreadableRegistration(offset, who))
    else if (what === 'lead') {
      epoch++
      holder = { who, term: offset, isOurs }
      const of = isOurs ? { of: incarnation(who, offset - 1) } : {}
      add('lease', lease(offset, { member: who, token: `100:${epoch}`, at, appendTime: 7 * offset, ...of }))
    } else if (what === 'unreadable lease' && epoch >= 0) {
      holder = undefined
      add('lease', unreadableLease(offset, { header: `100:${epoch}`, at }))
    } else if (holder !== undefined && what === 'renew') {
      const of = holder.isOurs
        ? { of: incarnation(holder.who, holder.term - 1), term: holder.term, began: `${7 * holder.term}` }
        : {}
      add('lease', lease(offset, { member: holder.who, token: `100:${epoch}`, at, appendTime: 7 * offset, ...of }))
    } else if (holder !== undefined && what === 'resign') {
      add('lease', leaseTombstone(offset, { header: `100:${++epoch}`, at }), true)
      holder = undefined
    }
  }
  return log
}

/** A legal compaction: of each key the last record stays, of the others those that `keeps` says; see `dropsTombstone`. */
function compacted(
  log: readonly Written[],
  keeps: () => boolean,
  dropsTombstone: () => boolean,
): { readonly log: readonly Written[]; readonly droppedLeaseTombstone: boolean } {
  const last = new Map<string, number>()
  for (const { key, offset } of log) last.set(key, offset)
  const kept = log.filter(({ key, offset }) => last.get(key) === offset || keeps())
  const count = (wanted: string): number => kept.filter(({ key }) => key === wanted).length
  // A tombstone goes once everything before it has gone.
  const left = kept.filter(({ key, isTombstone }) => !(isTombstone && count(key) === 1 && dropsTombstone()))
  const droppedLeaseTombstone = kept.some(({ key }) => key === 'lease') && !left.some(({ key }) => key === 'lease')
  return { log: left, droppedLeaseTombstone }
}

function stateOf(log: readonly Written[], end: number, from?: RoleState): RoleState {
  const records = log.map(({ record }) => record)
  return forgetBelow(from === undefined ? fold(records) : foldOn(from, records), BigInt(end))
}

/** What any rule asks of a state. Inexact terms are compared apart. `floor` and `endedTerm` say only what was seen. */
function known({ lease: entry, registrations, uncountedOffset, candidates }: RoleState): unknown {
  const { floor: _floor, ...told } = entry ?? { floor: undefined }
  const isLease = entry?.kind === 'lease'
  const comparable = isLease
    ? { ...told, firstSeen: undefined, token: `${entry.token}`, term: entry.termExact ? entry.term : undefined }
    : { ...told, endedTerm: undefined }
  return { comparable, registrations, uncountedOffset, candidates }
}

/** Whether everybody's place can be told from the lease: where its term is exact or does not matter. */
function hasExactHolder({ lease: entry }: RoleState): boolean {
  return entry?.kind !== 'lease' || entry.incarnation !== undefined
}

const selves: readonly Self[] = names.map((name) => self(name, incarnation(name, 500), receipt(600, 1_000)))

describe('a fold of a compacted log', () => {
  it('is that of the whole log, for whoever reads it from the start', { timeout }, () => {
    const numRuns = rounds(1_000, 20_000)
    const counts = { dropped: 0, tombstones: 0, exact: 0, inexact: 0 }
    fc.assert(
      fc.property(events, passes, fc.nat({ max: 90_000 }), (all, { isThorough, stream }, now) => {
        const toss = (): boolean => stream.next().value ?? true
        const log = written(all)
        const end = (log.at(-1)?.offset ?? 0) + 1
        const whole = stateOf(log, end)
        const compact = compacted(log, () => !isThorough && toss(), toss)
        const read = stateOf(compact.log, end)
        counts.dropped += log.length - compact.log.length
        if (compact.droppedLeaseTombstone) {
          counts.tombstones++
          expect(whole.lease?.kind).toBe('tombstone')
          expect(read.lease).toBeUndefined()
          expect(read.registrations).toEqual(whole.registrations)
          return
        }
        expect(known(read)).toEqual(known(whole))
        if (whole.lease?.kind === 'lease' && read.lease?.kind === 'lease') {
          counts[whole.lease.termExact ? 'exact' : 'inexact']++
          expect(read.lease.termExact).toBe(whole.lease.termExact)
          expect(read.lease.beganAt).toBe(whole.lease.termExact ? 7n * whole.lease.term : undefined)
          expect(read.lease.term).toBeGreaterThanOrEqual(whole.lease.term)
        }
        if (!hasExactHolder(whole)) return
        expect(roster(read)).toEqual(roster(whole))
        for (const one of selves) {
          expect(evaluate(read, one, now, policy)).toEqual(evaluate(whole, one, now, policy))
        }
      }),
      { numRuns },
    )
    tell(`${numRuns} logs, ${JSON.stringify(counts)}`)
    for (const count of Object.values(counts)) expect(count).toBeGreaterThan(numRuns / 200)
  })

  it('is that of the whole log, for whoever has read a part of it before, while tombstones are kept', {
    timeout,
  }, () => {
    const numRuns = rounds(1_000, 20_000)
    let dropped = 0
    fc.assert(
      fc.property(events, fc.nat({ max: 40 }), passes, (all, most, { isThorough, stream }) => {
        const log = written(all)
        const at = Math.min(most, log.length)
        const end = (log.at(-1)?.offset ?? 0) + 1
        const before = stateOf(log.slice(0, at), log[at]?.offset ?? end)
        const rest = compacted(
          log.slice(at),
          () => !isThorough && (stream.next().value ?? true),
          () => false,
        )
        dropped += log.length - at - rest.log.length
        const read = stateOf(rest.log, end, before)
        const whole = stateOf(log, end)
        expect(known(read)).toEqual(known(whole))
        if (hasExactHolder(whole)) expect(roster(read)).toEqual(roster(whole))
      }),
      { numRuns },
    )
    tell(`${numRuns} logs, ${dropped} records compacted away`)
    expect(dropped).toBeGreaterThan(numRuns)
  })

  it('has lost a lease that a foreign record under its key pushed out', () => {
    const log = [
      registration(1, 'a', { of: incarnation('a', 1) }),
      lease(2, { member: 'a', of: incarnation('a', 1) }),
      lease(3, { member: 'b', transactional: false }),
    ]
    expect(fold(log).lease).toMatchObject({ kind: 'lease', offset: 2n })
    const [first, , last] = log
    if (first === undefined || last === undefined) throw new Error('three records')
    const read = fold([first, last])
    expect(read.lease).toBeUndefined()
    // So it is reported by its offset, and a holder that reads of it renews at once (`loss.ts`).
    expect(read.uncountedOffset).toBe(3n)
    expect(read.registrations).toMatchObject([{ member: id('a') }])
  })
})
