/** Decides every 5 s (one tick) whether a member hands off entities to balance load. All functions are pure. */
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { afterMove, canBeRelieved, type EntityLoad, type LoadMove, movesFor } from './moves.js'
import { tickMs } from './saturation.js'
import {
  type LoadSurvey,
  type Motive,
  motives,
  type Standing,
  settlingMs,
  shouldGive,
  targetsFor,
  ticksPerRound,
} from './survey.js'

export interface MoveSource {
  readonly member: MemberId
  /** Returns the member's movable entities, busiest first. Called only if the member should give some away. */
  entities(): readonly EntityLoad[]
  /** Whether the handoff of an earlier plan is still running. */
  isInProgress?(move: LoadMove): boolean
}

/** The moves planned at one tick (every 5 s), and the state that the next tick needs. */
export interface MovePlan {
  readonly moves: readonly LoadMove[]
  /** Moves of earlier ticks. Published loads lag behind them, so the planner adjusts the loads by these moves. */
  readonly earlierMoves: readonly LoadMove[]
  /** The member's busiest entity. Set only if the member is saturated and no other can take any of its entities. */
  readonly stranded: EntityName | undefined
  /** For each reason to move, for how many ticks in a row it has applied. Moves need a minimum count, and reset it. */
  readonly streaks: Readonly<Record<Motive, number>>
  readonly members: number
  /** For how many more ms balancing is paused because a member has left. Saturated members ignore the pause. */
  readonly unsettledMs: number
}

const ticksNeeded: MovePlan['streaks'] = { relief: 1, spread: 6, bytes: 3, entities: 3 }

export const emptyPlan: MovePlan = {
  moves: [],
  earlierMoves: [],
  stranded: undefined,
  streaks: { relief: 0, spread: 0, bytes: 0, entities: 0 },
  members: 0,
  unsettledMs: 0,
}

/** The dry run passes this as the previous plan, so that moves are planned at once instead of after several ticks. */
export const duePlan: MovePlan = { ...emptyPlan, streaks: ticksNeeded }

export function nextPlan(last: MovePlan, survey: LoadSurvey, source: MoveSource): MovePlan {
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
    // If nothing could move, set the count back so that the next attempt comes within one round (`ticksPerRound`). Each
    // round gives this member different receivers. A longer wait could skip rounds and meet the same ones every time.
    streaks[motive] = moves.length > 0 ? 0 : Math.max(ticksNeeded[motive] - ticksPerRound, 0)
  }
  const isStuck = moves.length === 0 && pending.length === 0 && shouldGive('relief', own, survey.means)
  const stranded = isStuck ? strandedOf(survey, own, source.entities()) : undefined
  const earlierMoves = [...last.earlierMoves.filter((move) => source.isInProgress?.(move)), ...last.moves]
  return { moves, earlierMoves, stranded, streaks, members, unsettledMs }
}

// Returns the busiest entity of a saturated member if no other member has room for any of its busy entities. Returns
// undefined if all its entities are idle, because the load then has another cause, such as shards.
function strandedOf(survey: LoadSurvey, own: Standing, entities: readonly EntityLoad[]): EntityName | undefined {
  const [hottest] = entities
  return hottest === undefined || hottest.load === 0 || canBeRelieved(survey, own, entities)
    ? undefined
    : hottest.entity
}
