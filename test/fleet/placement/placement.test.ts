/** Who takes an entity that nobody owns. */
import { describe, expect, test } from 'vitest'
import type { PlacementContext } from '../../../src/fleet/placement/placement.js'
import { placed } from '../../../src/fleet/placement/placement.js'
import { RecentPlacements } from '../../../src/fleet/placement/recent-placements.js'
import type { MemberRow } from '../../../src/format/fleet/member.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import type { MemberId } from '../../../src/format/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import { putMember, viewOf } from './loaded-view.js'

const fleet = parseFleetName('tenants')
/** In the order in which they joined, all at the time 0. */
type Members = Readonly<Record<string, Partial<MemberRow> & { readonly owns?: number; readonly shards?: number }>>

/** The targets of so many entities, each of which counts for the next. */
function targets(members: Members, count: number, context: Partial<PlacementContext> = {}): (string | undefined)[] {
  const view = viewOf({})
  Object.entries(members).forEach(([member, { owns = 0, shards = 0, ...row }], index) => {
    const offset = BigInt(index)
    putMember(view, parseMemberId(member), offset, row)
    view.owned.set(offset, owns + shards)
    view.ownedShards.set(offset, shards)
  })
  const inFlight = new Map<MemberId, number>()
  const defaults = { policy: 'load', asked: parseMemberId('gateway'), isOut: () => false, wallNow: 0 } as const
  return Array.from({ length: count }, (_, index) => {
    const member = placed(view, parseEntityName(fleet, `tenant-${index}`), {
      ...defaults,
      inFlight,
      ...context,
    })?.member
    if (member !== undefined) inFlight.set(member, (inFlight.get(member) ?? 0) + 1)
    return member
  })
}

const partOf = (member: string, all: readonly unknown[]): number =>
  all.filter((one) => one === member).length / all.length
const b = parseMemberId('b')

describe('by load', () => {
  test('members get parts by their weights', () => {
    const all = targets({ a: {}, b: { weight: 2 }, c: { weight: 5 } }, 4_000)
    expect(['a', 'b', 'c'].map((member) => Math.round(partOf(member, all) * 16))).toEqual([2, 4, 10])
  })

  test('the order of the rows, the counts and the member that was asked do not matter', () => {
    expect(targets({ c: { owns: 99 }, b: {}, a: {} }, 100, { asked: b })).toEqual(targets({ a: {}, b: {}, c: {} }, 100))
  })

  test('a fourth member changes the choice for its own quarter alone', () => {
    const before = targets({ a: {}, b: {}, c: {} }, 1_000)
    const after = targets({ a: {}, b: {}, c: {}, d: {} }, 1_000)
    expect(new Set(after.filter((member, index) => member !== before[index]))).toEqual(new Set(['d']))
    expect(partOf('d', after)).toBeCloseTo(0.25, 1)
  })
})

test.each<[Members, string]>([
  [{ a: {}, b: {} }, 'b'],
  [{ a: { owns: 100 }, b: { owns: 150 } }, 'b'],
  [{ a: { owns: 100 }, b: { owns: 151 } }, 'a'],
  [{ a: { owns: 100 }, b: { owns: 300, weight: 2 } }, 'b'],
  [{ a: { shards: 64 }, b: { owns: 1 } }, 'a'],
  [{ d: { owns: 1 }, c: { owns: 1 }, a: { owns: 2 } }, 'c'],
])('by count, b of %j leaves an entity to %s', (members, target) => {
  expect(targets(members, 1, { policy: 'count', asked: b })).toEqual([target])
})

describe('by count, with claims in flight', () => {
  function gateway() {
    const [view, placements] = [viewOf({ a: {}, b: { owns: 2 } }), new RecentPlacements()]
    const context = { policy: 'count', asked: parseMemberId('gateway'), isOut: () => false, wallNow: 0 } as const
    /** Each character is an entity, and each of the result its target. */
    const place = (names: string, more: Partial<PlacementContext> = {}): string =>
      [...names]
        .map((name) => placements.place(view, parseEntityName(fleet, name), { ...context, ...more })?.member)
        .join('')
    return { view, place }
  }

  test('a burst fills the emptiest member, and is shared from then on', () => {
    expect(gateway().place('12345678')).toBe('aaababab')
  })

  test('requests follow the first for their entity, unless that member is out or another was named', () => {
    const { place } = gateway()
    expect(place('11112341')).toBe('aaaaaaba')
    expect(place('1', { isOut: (member) => member !== b })).toBe('b')
    expect(place('2', { asked: b, isNamed: true })).toBe('b')
  })

  test('a claim counts once when the view shows it, and not at all after 5 s without that', () => {
    const { view, place } = gateway()
    place('1')
    const row = { owner: { member: parseMemberId('a'), session: 0n }, since: 0n, isClean: false }
    view.entities.newest.set(parseEntityName(fleet, '1'), { offset: 9n, row })
    view.owned.set(0n, 1)
    expect(place('23')).toBe('aa')
    expect(place('456', { wallNow: 5_000 })).toBe('aab')
  })
})

describe.each([{ policy: 'here' }, { isNamed: true }] as const)('with %j', (context) => {
  test('the member that was asked takes everything', () => {
    expect(partOf('b', targets({ a: {}, b: { owns: 999 } }, 50, { ...context, asked: b }))).toBe(1)
  })

  test.each([{ isJoined: false }, { isDraining: true }, { isSaturated: true }, { isGone: true }])(
    'but not with %j',
    (row) => {
      expect(partOf('a', targets({ a: {}, b: row }, 50, { ...context, asked: b }))).toBe(1)
    },
  )
})

test('a saturated member takes what no other can, and an excluded one never', () => {
  expect(targets({ a: { isSaturated: true }, b: {} }, 1, { isOut: (member) => member === b })).toEqual(['a'])
  expect(targets({ b: {} }, 1, { isOut: () => true })).toEqual([undefined])
})

describe('while versions are mixed', () => {
  const old = { programVersion: '2', owns: 300 }
  const rollback: Members = { a: old, b: old, fresh: { programVersion: '1' } }

  test("the version that joined last gets a leaver's entities, and no more than its part", () => {
    const all = targets(rollback, 900)
    expect(partOf('fresh', all.slice(0, 300))).toBe(1)
    expect(partOf('fresh', all.slice(300))).toBeCloseTo(1 / 3, 1)
  })

  test('the preference ends 15 minutes after the last join', () => {
    expect(partOf('fresh', targets(rollback, 300, { wallNow: 15 * 60_000 + 1 }))).toBeCloseTo(1 / 3, 1)
  })
})
