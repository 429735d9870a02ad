/** The planners over simulated time. The long form has 1,000 members and 100,000 entities for two days. */
import { expect, test } from 'vitest'
import type { EntityName } from '../../../src/format/fleet/names.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { rounds, tell } from '../../support/form.js'
import type { MadeMove, Pod } from './simulated-fleet.js'
import { SimulatedFleet } from './simulated-fleet.js'

const members = rounds(20, 1_000)
const entities = 100 * members
const minute = 60_000
const hour = 60 * minute
/** The load shifts once in this time. */
const shiftMs = 2 * hour
const shifts = rounds(4, 24)
const giant = 'giant' as EntityName
const timeout = rounds(60_000, 900_000)

/** The weights are 0.5, 1 and 2, with a mean of 1. */
function fleetOf(countOf: (pod: Pod) => number, heatOf: () => number): SimulatedFleet {
  const fleet = new SimulatedFleet()
  for (let index = 0; index < members; index++) {
    const pod = fleet.join([1, 0.5, 2, 0.5, 1][index % 5] ?? 1, 'v0')
    for (let left = countOf(pod); left > 0; left--) fleet.add(pod, `${index}-${left}` as EntityName, heatOf())
  }
  return fleet
}

/** Replaces a tenth of the members each minute. */
function deploy(fleet: SimulatedFleet, version: string): void {
  const old = [...fleet.pods.values()]
  while (old.length > 0) {
    const wave = old.splice(0, members / 10)
    for (const { weight } of wave) fleet.join(weight, version)
    fleet.runUntil(fleet.now + minute)
    fleet.remove(wave)
  }
}

/** The moves that follow another of the same entity within `ms`, each with the earlier one. */
function repeated(moves: readonly MadeMove[], ms: number): readonly (readonly [MadeMove, MadeMove])[] {
  const byEntity = new Map<EntityName, readonly MadeMove[]>()
  return moves.flatMap((move) => {
    const earlier = (byEntity.get(move.entity) ?? []).filter(({ at }) => move.at - at < ms)
    byEntity.set(move.entity, [...earlier, move])
    return earlier.map((first) => [first, move] as const)
  })
}

test('skewed and shifting load settles, also through deploys and the loss of a third of the members', {
  timeout,
}, () => {
  const random = seededRandom(21)
  // A Pareto distribution: the hottest entities bring 200 times as much as the coldest.
  const skewed = (): number => Math.min(0.001 / (1 - random()) ** (1 / 1.3), 0.2)
  const fleet = fleetOf(({ weight }) => 100 * weight, skewed)
  const pods = (): readonly Pod[] => [...fleet.pods.values()]
  const usual = new Map(
    pods().flatMap(({ tenants }) => [...tenants.values()].map(({ entity, heat }) => [entity, heat] as const)),
  )
  fleet.add(fleet.join(1, 'v0'), giant, 3)
  const movesIn = (from: number, to: number): readonly MadeMove[] =>
    fleet.moves.filter(({ at }) => at >= from && at < to)
  const highestLoad = (): number =>
    Math.max(...pods().map(({ heat, weight, tenants }) => (tenants.has(giant) ? 0 : heat / weight)))
  let lost: readonly Pod[] = []
  let highestAtEnd = 0

  for (let shift = 0; shift < shifts; shift++) {
    const start = fleet.now
    const tide = 1 - 0.25 * Math.sin((2 * Math.PI * start) / (24 * hour))
    const surging = new Set(pods().filter((_, index) => index % 10 === shift % 10))
    fleet.reheat(({ entity, heat }, pod) => {
      if (entity === giant) return heat
      if (random() < 0.05) usual.set(entity, skewed())
      // Without the cap, a surge on a member with a single entity would make a second giant.
      const surge = surging.has(pod) ? Math.min((0.8 * pod.weight) / pod.tenants.size, 0.2) : 0
      return tide * (usual.get(entity) ?? 0) + surge
    })
    expect(highestLoad()).toBeGreaterThan(0.85)
    if (shift % 12 === 1) deploy(fleet, `v${shift}`)
    for (const { weight, programVersion } of lost) fleet.join(weight, programVersion)
    lost = shift % 12 === 2 ? pods().filter((_, index) => index % 3 === 0) : []
    fleet.remove(lost)
    const settledAt = lost.length > 0 ? start + 30_000 : fleet.now
    fleet.runUntil(start + shiftMs)

    highestAtEnd = Math.max(highestAtEnd, highestLoad())
    expect(highestAtEnd, `shift ${shift}`).toBeLessThanOrEqual(0.85)
    expect(
      pods().flatMap(({ plan }) => plan.stranded ?? []),
      `shift ${shift}`,
    ).toEqual([giant])
    expect(movesIn(start, settledAt).filter(({ motive }) => motive !== 'relief')).toEqual([])
    expect(repeated(movesIn(settledAt, fleet.now), 10 * minute)).toEqual([])
    expect(repeated(movesIn(settledAt, fleet.now), shiftMs).filter(([first, next]) => next.to === first.from)).toEqual(
      [],
    )
    expect(movesIn(fleet.now - 30 * minute, fleet.now).length, `late in shift ${shift}`).toBeLessThanOrEqual(
      entities / 1_000,
    )
  }

  const hourly = Array.from({ length: fleet.now / hour }, (_, at) => movesIn(at * hour, (at + 1) * hour).length)
  const mean = Math.round(fleet.moves.length / hourly.length)
  tell(
    `${entities} entities, ${hourly.length} h: ${mean} moves an hour, at most ${Math.max(...hourly)}; loads end below ${highestAtEnd.toFixed(2)}`,
  )
  expect(Math.max(...hourly)).toBeLessThan(0.2 * entities)
  expect(mean).toBeLessThan(0.05 * entities)
  expect(fleet.moves.filter(({ entity, isToLarger }) => entity === giant && !isToLarger)).toEqual([])
})

test('an uneven fleet without pressure is left alone', { timeout }, () => {
  const fleet = fleetOf(
    ({ session }) => (session % 4n === 0n ? 370 : 10),
    () => 0.0003,
  )
  fleet.runUntil(hour)
  expect(fleet.moves).toEqual([])
})

test('members that are all saturated do not flood one newcomer', { timeout }, () => {
  const fleet = fleetOf(
    ({ weight }) => 100 * weight,
    () => 0.0095,
  )
  fleet.runUntil(minute)
  expect([...fleet.pods.values()].filter(({ plan }) => plan.stranded === undefined)).toEqual([])
  const newcomer = fleet.join(1, 'v0')
  fleet.runUntil(15 * minute)
  expect(newcomer.heat).toBeGreaterThan(0.7)
  expect(newcomer.heat).toBeLessThan(0.85)
  expect(fleet.moves).toHaveLength(newcomer.tenants.size)
})
