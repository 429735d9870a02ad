/** Decides at each tick whether a member gives entities away, and why: pure rules over the survey and the member's own measurements. */
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { afterMove, canBeRelieved, type EntityLoad, type LoadMove, movesFor } from './moves.js'
import { tickMs } from './saturation.js'
import {
  type Motive,
  motives,
  type Standing,
  type Survey,
  settlingMs,
  shouldGive,
  targetsFor,
  ticksPerTurn,
} from './survey.js'

/** The member that plans. */
export interface Source {
  readonly member: MemberId
  /** The entities that it could give, hottest first. Called only under pressure. */
  entities(): readonly EntityLoad[]
  /** Whether the handoff of an earlier plan is still running. */
  isInProgress?(move: LoadMove): boolean
}

/** The outcome of a tick, and all that the next one needs to know of earlier ticks. */
export interface Plan {
  readonly moves: readonly LoadMove[]
  /** The moves of earlier ticks that the next load rows may not show yet. */
  readonly earlierMoves: readonly LoadMove[]
  /** The hottest entity of a saturated member from which no other can take anything. */
  readonly stranded: EntityName | undefined
  /** For how many ticks in a row each motive has held without being acted on. */
  readonly streaks: Readonly<Record<Motive, number>>
  readonly members: number
  /** The time that has still to pass since a member went. */
  readonly unsettledMs: number
}

const ticksNeeded: Plan['streaks'] = { relief: 1, spread: 6, bytes: 3, entities: 3 }

export const emptyPlan: Plan = {
  moves: [],
  earlierMoves: [],
  stranded: undefined,
  streaks: { relief: 0, spread: 0, bytes: 0, entities: 0 },
  members: 0,
  unsettledMs: 0,
}

/** The last plan of a member that has waited long enough for every motive. */
export const duePlan: Plan = { ...emptyPlan, streaks: ticksNeeded }

export function nextPlan(last: Plan, survey: Survey, source: Source): Plan {
  const own = survey.members.get(source.member)
  if (own === undefined) return emptyPlan
  const members = survey.members.size
  const unsettledMs = members < last.members ? settlingMs : Math.max(last.unsettledMs - tickMs, 0)
  const pending = [...last.earlierMoves, ...last.moves]
  const streaks = { ...last.streaks }
  let moves: readonly LoadMove[] = []
  for (const motive of motives) {
    streaks[motive] = shouldGive(motive, own, survey.means) ? streaks[motive] + 1 : 0
    const isAllowed = motive === 'relief' || (survey.isSettled && unsettledMs === 0)
    if (!isAllowed || streaks[motive] < ticksNeeded[motive] || moves.length > 0) continue
    const parties = pending.reduce(afterMove, { own, targets: targetsFor(survey, motive, own) })
    if (parties.targets.length === 0 || !shouldGive(motive, parties.own, survey.means)) continue
    moves = movesFor(survey, motive, parties, source.entities())
    // A pass that found nothing is repeated in the next turn. With every second turn, a giver might always meet the same takers.
    streaks[motive] = moves.length > 0 ? 0 : Math.max(ticksNeeded[motive] - ticksPerTurn, 0)
  }
  const isStuck = moves.length === 0 && pending.length === 0 && shouldGive('relief', own, survey.means)
  const stranded = isStuck ? strandedOf(survey, own, source.entities()) : undefined
  const earlierMoves = [...last.earlierMoves.filter((move) => source.isInProgress?.(move)), ...last.moves]
  return { moves, earlierMoves, stranded, streaks, members, unsettledMs }
}

/** Where all entities are idle, the load is that of shards, and no entity is to blame. */
function strandedOf(survey: Survey, own: Standing, entities: readonly EntityLoad[]): EntityName | undefined {
  const [hottest] = entities
  return hottest === undefined || hottest.load === 0 || canBeRelieved(survey, own, entities)
    ? undefined
    : hottest.entity
}
