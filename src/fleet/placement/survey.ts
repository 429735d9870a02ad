/** Works out from the fleet's log which members should hand off entities and which can take them. */
import { utilisationOf } from '../../format/fleet/load.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, loadOf } from '../log/fleet-view.js'
import { ofNewestShape } from './newest-shape.js'
import { joinedIn, longestDeployMs, minByteGap, minGap } from './placement.js'
import { relievedBelow, tickMs } from './saturation.js'

/**
 * Why a member hands off entities, most urgent first: it is saturated (`relief`), it is busy while another is underused
 * (`spread`), or it has far more than its share of the bytes per second (`bytes`) or of the entities (`entities`).
 */
export const motives = ['relief', 'spread', 'bytes', 'entities'] as const
export type Motive = (typeof motives)[number]
export type Measure = 'bytes' | 'entities'

export interface Standing {
  readonly member: MemberId
  readonly weight: number
  readonly load: number
  readonly bytes: number
  readonly entities: number
  readonly isSaturated: boolean
  readonly isStranded: boolean
}

/** The fleet's bytes per second and number of entities, per unit of weight. */
export type Means = Readonly<Record<Measure, number>>

export interface LoadSurvey {
  readonly wallNow: number
  readonly members: ReadonlyMap<MemberId, Standing>
  readonly means: Means
  /** False shortly after a member has joined, and during a deploy. Only saturated members hand off entities then. */
  readonly isSettled: boolean
  /** For each motive, the members that should hand off and those that can receive, sorted by when they joined. */
  readonly sides: Readonly<
    Record<Motive, { readonly sources: readonly Standing[]; readonly targets: readonly Standing[] }>
  >
}

/** After a member has joined or left, loads are still shifting, so only saturated members hand off for this long. */
export const settlingMs = 30_000
export const busyAbove = 0.5
/** A saturated member hands off an entity only if the receiver's load (0 to 1) would stay within this limit. */
export const fullAbove = 0.8
const underusedBelow = 0.35
const floors: Means = { bytes: minByteGap, entities: 500 }
/**
 * Only one member at a time hands entities to a given receiver, for a round of this many 5 s ticks. A move takes two
 * ticks to show in the receiver's published load, so a round of three lets the next member see its predecessor's move.
 */
export const ticksPerRound = 3

export function surveyOf(view: FleetView, wallNow: number, isOut: (member: MemberId) => boolean): LoadSurvey {
  const joined = joinedIn(view, { isOut }).toSorted((a, b) => (a.session < b.session ? -1 : 1))
  const all = joined.map(({ member, entities, row: { weight, isSaturated } }): Standing => {
    const row = loadOf(view, member)
    const isStranded = row?.stranded !== undefined
    return { member, weight, load: utilisationOf(row), bytes: row?.bytes ?? 0, entities, isSaturated, isStranded }
  })
  const sumOf = (field: Measure | 'weight'): number => all.reduce((sum, one) => sum + one[field], 0)
  const means = { bytes: sumOf('bytes') / sumOf('weight'), entities: sumOf('entities') / sumOf('weight') }
  const newest = joined.at(-1)
  const receivers = new Set(ofNewestShape(joined).map(({ member }) => member))
  const isMixed =
    receivers.size < joined.length || joined.some(({ row }) => row.programVersion !== newest?.row.programVersion)
  const sidesOf = (motive: Motive): LoadSurvey['sides'][Motive] => ({
    sources: all.filter((one) => !one.isStranded && shouldGive(motive, one, means)),
    targets: all.filter((one) => receivers.has(one.member) && !one.isSaturated && canTake(motive, one, means)),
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

/** How many more bytes per second or entities the member has than its share by weight; negative if it has fewer. */
export function excessOf(measure: Measure, one: Standing, means: Means): number {
  return one[measure] - means[measure] * one.weight
}

/**
 * Returns the members to which `source` may hand entities now. Each receiver is assigned to one source at a time, in
 * rotation by the clock. Otherwise all busy members would pick the same idle member at once and overload it.
 */
export function targetsFor({ sides, wallNow }: LoadSurvey, motive: Motive, source: Standing): readonly Standing[] {
  const { sources, targets } = sides[motive]
  const rank = sources.indexOf(source)
  if (rank < 0) return []
  const round = Math.floor(wallNow / (ticksPerRound * tickMs)) % sources.length
  const first = (rank - round + sources.length) % sources.length
  const count = Math.ceil((targets.length - first) / sources.length)
  return Array.from({ length: count }, (_, nth) => targets[first + nth * sources.length]).filter(
    (one) => one !== undefined,
  )
}
