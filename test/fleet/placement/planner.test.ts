/** The thresholds of saturation, of placement by load and of each planner. */
import { describe, expect, test } from 'vitest'
import { loadOf } from '../../../src/fleet/log/fleet-view.js'
import type { EntityLoad } from '../../../src/fleet/placement/moves.js'
import { placed } from '../../../src/fleet/placement/placement.js'
import type { MovePlan } from '../../../src/fleet/placement/planner.js'
import { duePlan, emptyPlan, nextPlan } from '../../../src/fleet/placement/planner.js'
import { saturationAfter, unsaturated } from '../../../src/fleet/placement/saturation.js'
import { surveyOf } from '../../../src/fleet/placement/survey.js'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import type { Members } from './loaded-view.js'
import { putMember, viewOf } from './loaded-view.js'

const a = parseMemberId('a')
const mebibyte = 2 ** 20
const minute = 60_000
const saturated = { load: 0.9, isSaturated: true }
const times = (count: number, value: number): number[] => Array.from({ length: count }, () => value)

interface Circumstances {
  readonly last?: MovePlan
  readonly now?: number
  readonly row?: EntityLoad['row']
  /** The number of the hottest entities that have `row`. */
  readonly withRow?: number
}

/** The plan of `a`, whose entities `e0`, `e1` and so on have these loads, and 1 MiB/s for each hundredth. */
function planOf(
  members: Members,
  loads: readonly number[],
  { last = duePlan, now = minute, row = { since: 0n }, withRow = loads.length }: Circumstances = {},
): MovePlan {
  const entities = loads.map((load, index) => ({
    entity: `e${index}` as EntityName,
    load,
    bytes: load * 100 * mebibyte,
    row: index < withRow ? row : { since: 0n },
  }))
  return nextPlan(
    last,
    surveyOf(viewOf(members), now, () => false),
    { member: a, entities: () => entities },
  )
}

const movesOf = (...given: Parameters<typeof planOf>): string[] =>
  planOf(...given).moves.map(({ entity, to }) => `${entity} to ${to}`)

/** The number of moves in each of eight ticks, while the rows stay as they are. */
function movesByTick(members: Members, loads: readonly number[], first = emptyPlan): string {
  let last = first
  return Array.from({ length: 8 }, () => {
    last = planOf(members, loads, { last })
    return last.moves.length
  }).join(' ')
}

test.each([
  ['a spike of 25 s', times(5, 1), false],
  ['30 s of full load', times(6, 1), true],
  ['0.84 for long', times(50, 0.84), false],
  ['0.71 after saturation', [...times(6, 1), ...times(50, 0.71)], true],
  ['0.69 after saturation', [...times(6, 1), ...times(50, 0.69)], false],
])('saturation by %s', (_, loads, isSaturated) => {
  expect(loads.reduce(saturationAfter, unsaturated).isSaturated).toBe(isSaturated)
})

test('the load of an earlier session does not count', () => {
  const view = viewOf({ a: { bytes: 7 } })
  expect(loadOf(view, a)?.bytes).toBe(7)
  putMember(view, a, 9n, {})
  expect(loadOf(view, a)).toBeUndefined()
})

test.each<[string, Members, (string | undefined)[]]>([
  ['clearly less load', { a: { bytes: 3 * mebibyte }, b: { bytes: mebibyte } }, ['b']],
  ['a gap below 1 MiB/s', { a: { bytes: 1.9 * mebibyte }, b: { bytes: mebibyte } }, ['a', 'b']],
  ['a gap below 20 %', { a: { bytes: 60 * mebibyte }, b: { bytes: 50 * mebibyte } }, ['a', 'b']],
  ['load that fits the weights', { a: { bytes: 8 * mebibyte, weight: 2 }, b: { bytes: 4 * mebibyte } }, ['a', 'b']],
  ['all saturated', { a: { ...saturated, load: 1 }, b: saturated }, ['b']],
  ['full load', { a: { ...saturated, load: 1 } }, ['a']],
  ['full load and waiting sends', { a: { ...saturated, load: 1, sends: 0.05 } }, [undefined]],
])('placement with %s', (_, members, expected) => {
  const context = { policy: 'load', asked: a, isOut: () => false, wallNow: 0 } as const
  const targets = Array.from(
    { length: 50 },
    (_, index) => placed(viewOf(members), `e${index}` as EntityName, context)?.member,
  )
  expect(new Set(targets)).toEqual(new Set(expected))
})

describe('relief', () => {
  const pair = { a: saturated, b: {} }

  test('gives the hottest entity that fits to the member with the least load', () => {
    const members = {
      a: saturated,
      b: { load: 0.4 },
      c: { load: 0.3 },
      d: { isDraining: true },
      e: { isJoined: false },
    }
    expect(movesOf(members, [0.4, 0.2, 0.1])).toEqual(['e1 to c'])
  })

  test('gives small entities until they make 2 % of the load', () => {
    expect(movesOf(pair, times(180, 0.005))).toHaveLength(4)
  })

  test('parts two entities that saturate a member together, and counts the move before the rows show it', () => {
    expect(movesByTick(pair, [0.45, 0.45])).toMatch(/^1 0 0/)
  })

  test('expects less load at a member of more weight', () => {
    expect(movesOf({ a: saturated, b: { load: 0.3 } }, [0.45, 0.45])).toEqual([])
    expect(movesOf({ a: saturated, b: { load: 0.3, weight: 2 } }, [0.45, 0.45])).toEqual(['e0 to b'])
  })

  test('gives an entity that saturates a member alone to a larger one that has room', () => {
    expect(movesOf({ a: saturated, b: { load: 0.3, weight: 2 } }, [0.9])).toEqual(['e0 to b'])
    expect(planOf({ a: saturated, b: { load: 0.4, weight: 2 } }, [0.9]).stranded).toBe('e0')
  })

  test('names an entity that is too hot for any member', () => {
    expect(planOf(pair, [0.9, 0])).toMatchObject({ moves: [], stranded: 'e0' })
    expect(planOf({ a: saturated, b: { weight: 0.1 } }, times(9, 0.1)).stranded).toBe('e0')
  })

  test.each(['load', 'operator'] as const)('lets an entity rest for 10 minutes after a move by %s', (reason) => {
    const row = { since: 0n, reason }
    expect(planOf(pair, [0.1], { row, now: 9 * minute })).toMatchObject({ moves: [], stranded: undefined })
    expect(movesOf(pair, [0.1], { row, now: 10 * minute })).toEqual(['e0 to b'])
  })

  test('sends an entity back within an hour only if no other member has room, and spread never does', () => {
    const row = { since: 0n, reason: 'load', lastMember: parseMemberId('b') } as const
    const movesAt = (minutes: number, members: Members) => movesOf(members, [0.1], { row, now: minutes * minute })
    expect(movesAt(59, { ...pair, c: { load: 0.3 } })).toEqual(['e0 to c'])
    expect(movesAt(60, { ...pair, c: { load: 0.3 } })).toEqual(['e0 to b'])
    expect(movesAt(10, { ...pair, c: { load: 0.75 } })).toEqual(['e0 to b'])
    expect(movesAt(59, { ...pair, a: { load: 0.6 } })).toEqual([])
  })

  test('blames no idle entity for the load of shards', () => {
    expect(planOf(pair, [0, 0]).stranded).toBeUndefined()
  })

  test('is no longer stranded when an entity fits behind eight that rest', () => {
    const members = { a: { ...saturated, stranded: 'e0' }, b: { load: 0.75 } }
    const resting = { row: { since: 0n, reason: 'load' }, withRow: 8 } as const
    expect(planOf(members, [...times(8, 0.1), 0.01], resting).stranded).toBeUndefined()
  })
})

describe('spread', () => {
  const pair = { a: { load: 0.6 }, b: {} }

  test('gives one entity in 30 s to an underused member', () => {
    expect(movesByTick(pair, times(60, 0.01))).toBe('0 0 0 0 0 1 0 0')
    expect(movesOf({ ...pair, a: { load: 0.5 } }, [0.01])).toEqual([])
    expect(movesOf({ ...pair, b: { load: 0.35 } }, [0.01])).toEqual([])
  })

  test('chooses among the underused members as placement does', () => {
    const context = { policy: 'load', asked: a, isOut: (member: string) => member === a, wallNow: 0 } as const
    for (const other of 'cdefghij') {
      const members = { ...pair, [other]: { load: 0.2 } }
      expect(movesOf(members, [0.01])).toEqual([
        `e0 to ${placed(viewOf(members), 'e0' as EntityName, context)?.member}`,
      ])
    }
  })

  test.each([0, 15_000])('finds the one target that has room, while two sources alternate from %i ms', (start) => {
    const members = { ...pair, c: { load: 0.6 }, d: { load: 0.34 } }
    let last = duePlan
    for (let tick = 0; tick < 24 && last.moves.length === 0; tick++) {
      last = planOf(members, [0.2], { last, now: minute + start + tick * 5_000 })
    }
    expect(last.moves).toMatchObject([{ to: 'b' }])
  })

  test('waits after a join, after a loss and during a deploy, which relief does not', () => {
    const mixed = { ...pair, b: { programVersion: 'next' } }
    expect([29_000, 30_000].map((now) => movesOf(pair, [0.1], { now }).length)).toEqual([0, 1])
    expect([14 * minute, 15 * minute].map((now) => movesOf(mixed, [0.1], { now }).length)).toEqual([0, 1])
    expect(movesByTick(pair, [0.1], { ...duePlan, members: 3 })).toBe('0 0 0 0 0 0 1 0')
    expect(movesOf({ ...mixed, a: saturated }, [0.1], { now: 0, last: { ...emptyPlan, members: 3 } })).toHaveLength(1)
  })
})

describe('correction', () => {
  test('gives the 200 coldest entities after three ticks', () => {
    const members = { a: { owns: 1_200 }, b: {} }
    expect(movesByTick(members, times(1_200, 0))).toBe('0 0 200 0 0 200 0 0')
    expect(movesOf(members, times(1_200, 0))[0]).toBe('e1199 to b')
  })

  test('gives half of the excess in bytes', () => {
    expect(movesOf({ a: { bytes: 13 * mebibyte }, b: {} }, [0.08, 0.02, 0.02, 0.01])).toEqual(['e1 to b', 'e3 to b'])
  })

  test.each<[string, Members]>([
    ['an excess of 500', { a: { owns: 1_000 }, b: {} }],
    ['an excess of 20 %', { a: { owns: 12_000 }, b: { owns: 8_000 } }],
    ['a share that fits the weight', { a: { owns: 9_000, weight: 9 }, b: { owns: 1_000 } }],
    ['a busy target', { a: { owns: 9_000 }, b: { load: 0.6 } }],
    ['a target with too many bytes', { a: { owns: 9_000 }, b: { bytes: 9 * mebibyte } }],
  ])('gives nothing with %s', (_, members) => {
    expect(movesOf(members, times(300, 0))).toEqual([])
  })
})
