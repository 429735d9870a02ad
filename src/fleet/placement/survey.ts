/** Which members should give entities away, and which can take them: a pure summary of the view, alike in all processes. */
import { utilisationOf } from '../../format/fleet/load.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, loadOf } from '../log/fleet-view.js'
import { joinedIn, longestDeployMs, minByteGap, minGap } from './placement.js'
import { relievedBelow, tickMs } from './saturation.js'

/** The reasons for a move, the most urgent first. The last two are corrections of a member's share. */
export const motives = ['relief', 'spread', 'bytes', 'entities'] as const
export type Motive = (typeof motives)[number]
export type Measure = 'bytes' | 'entities'

/** A member that takes part in balancing. */
export interface Standing {
  readonly member: MemberId
  readonly weight: number
  readonly load: number
  readonly bytes: number
  readonly entities: number
  readonly isSaturated: boolean
  readonly isStranded: boolean
}

/** The fleet's mean for a weight of 1. */
export type Means = Readonly<Record<Measure, number>>

export interface Survey {
  readonly wallNow: number
  readonly members: ReadonlyMap<MemberId, Standing>
  readonly means: Means
  /** No member has just joined, and no deploy is in flight. */
  readonly isSettled: boolean
  /** Both lists are in the order of the members' sessions. */
  readonly sides: Readonly<
    Record<Motive, { readonly sources: readonly Standing[]; readonly targets: readonly Standing[] }>
  >
}

/** For this time after a member has come or gone, loads say little. */
export const settlingMs = 30_000
export const busyAbove = 0.5
/** Relief fills no member beyond this load. */
export const fullAbove = 0.8
const underusedBelow = 0.35
const floors: Means = { bytes: minByteGap, entities: 500 }
/** A move shows in the taker's row within two ticks. */
export const ticksPerTurn = 3

export function surveyOf(view: FleetView, wallNow: number, isOut: (member: MemberId) => boolean): Survey {
  const joined = joinedIn(view, { isOut }).toSorted((a, b) => (a.session < b.session ? -1 : 1))
  const all = joined.map(({ member, entities, row: { weight, isSaturated } }): Standing => {
    const row = loadOf(view, member)
    const isStranded = row?.stranded !== undefined
    return { member, weight, load: utilisationOf(row), bytes: row?.bytes ?? 0, entities, isSaturated, isStranded }
  })
  const sumOf = (field: Measure | 'weight'): number => all.reduce((sum, one) => sum + one[field], 0)
  const means = { bytes: sumOf('bytes') / sumOf('weight'), entities: sumOf('entities') / sumOf('weight') }
  const newest = joined.at(-1)
  const isMixed = joined.some(({ row }) => row.programVersion !== newest?.row.programVersion)
  const sidesOf = (motive: Motive): Survey['sides'][Motive] => ({
    sources: all.filter((one) => !one.isStranded && shouldGive(motive, one, means)),
    targets: all.filter((one) => !one.isSaturated && canTake(motive, one, means)),
  })
  return {
    wallNow,
    members: new Map(all.map((one) => [one.member, one])),
    means,
    isSettled:
      wallNow - ((newest && view.joinedAt.get(newest.member)) ?? 0) >= (isMixed ? longestDeployMs : settlingMs),
    sides: {
      relief: sidesOf('relief'),
      spread: sidesOf('spread'),
      bytes: sidesOf('bytes'),
      entities: sidesOf('entities'),
    },
  }
}

export function shouldGive(motive: Motive, one: Standing, means: Means): boolean {
  if (motive === 'relief') return one.isSaturated && one.load >= relievedBelow
  if (motive === 'spread') return one.load > busyAbove
  return excessOf(motive, one, means) > Math.max(floors[motive], minGap * means[motive] * one.weight)
}

function canTake(motive: Motive, one: Standing, means: Means): boolean {
  if (motive === 'relief') return one.load < fullAbove
  if (motive === 'spread') return one.load < underusedBelow
  return one.load <= busyAbove && excessOf(motive, one, means) < 0
}

/** Negative for a member below the mean for its weight. */
export function excessOf(measure: Measure, one: Standing, means: Means): number {
  return one[measure] - means[measure] * one.weight
}

/** The takers at which it is the giver's turn. Each taker has one giver at a time, or all givers would flood the same newcomer. */
export function targetsFor({ sides, wallNow }: Survey, motive: Motive, source: Standing): readonly Standing[] {
  const { sources, targets } = sides[motive]
  const rank = sources.indexOf(source)
  if (rank < 0) return []
  const turn = Math.floor(wallNow / (ticksPerTurn * tickMs)) % sources.length
  const first = (rank - turn + sources.length) % sources.length
  const count = Math.ceil((targets.length - first) / sources.length)
  return Array.from({ length: count }, (_, nth) => targets[first + nth * sources.length]).filter(
    (one) => one !== undefined,
  )
}
