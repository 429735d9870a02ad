/** Which entities a member gives away in one tick, and to whom: pure rules over the survey and the member's own measurements. */
import type { EntityRow } from '../../format/fleet/entity.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { highest } from './placement.js'
import { tickMs } from './saturation.js'
import type { Means, Measure, Motive, Standing, Survey } from './survey.js'
import { busyAbove, excessOf, fullAbove, motives, settlingMs, shouldGive, takersFor } from './survey.js'

/** An entity, with its part of its owner's load and bytes per second. */
export interface EntityLoad {
  readonly entity: EntityName
  readonly load: number
  readonly bytes: number
  readonly row: Pick<EntityRow, 'since' | 'reason' | 'lastMember'>
}

export interface LoadMove extends EntityLoad {
  readonly to: MemberId
  readonly motive: Motive
}

/** The outcome of a tick, and all that the next one needs to know of earlier ticks. */
export interface Plan {
  readonly moves: readonly LoadMove[]
  /** The moves of the tick before. */
  readonly earlierMoves: readonly LoadMove[]
  /** The hottest entity of a saturated member from which no other can take anything. */
  readonly stranded: EntityName | undefined
  /** For how many ticks in a row each motive has held without being acted on. */
  readonly streaks: Readonly<Record<Motive, number>>
  readonly members: number
  /** The time that has still to pass since a member went. */
  readonly unsettledMs: number
}

export const restMs: number = 10 * 60_000
const noReturnMs = 60 * 60_000
const hottestCount = 8
const mostMoves = 200
const reliefPerTick = 0.02
const roomyBelow = 0.6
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

/** `entities` gives the member's entities, hottest first. It is called only under pressure. */
export function nextPlan(last: Plan, survey: Survey, member: MemberId, entities: () => readonly EntityLoad[]): Plan {
  const own = survey.members.get(member)
  if (own === undefined) return emptyPlan
  const members = survey.members.size
  const unsettledMs = members < last.members ? settlingMs : Math.max(last.unsettledMs - tickMs, 0)
  const streaks = { ...last.streaks }
  let moves: readonly LoadMove[] = []
  for (const motive of motives) {
    streaks[motive] = shouldGive(motive, own, survey.means) ? streaks[motive] + 1 : 0
    const isAllowed = motive === 'relief' || (survey.isSettled && unsettledMs === 0)
    if (!isAllowed || streaks[motive] < ticksNeeded[motive] || moves.length > 0) continue
    const parties = [...last.earlierMoves, ...last.moves].reduce(afterMove, {
      own,
      takers: takersFor(survey, motive, own),
    })
    if (parties.takers.length === 0 || !shouldGive(motive, parties.own, survey.means)) continue
    const movable = entities().filter((entity) => !isResting(entity, survey.wallNow))
    moves = isCorrection(motive) ? correct(survey, motive, parties, movable) : shed(survey, motive, parties, movable)
    streaks[motive] = 0
  }
  const isStuck = moves.length === 0 && shouldGive('relief', own, survey.means)
  const stranded = isStuck ? strandedOf(survey, own, entities()) : undefined
  return { moves, earlierMoves: last.moves, stranded, streaks, members, unsettledMs }
}

/** The entities that relief and spread look at first. */
export function hottestOf(entities: readonly EntityLoad[], wallNow: number): readonly EntityLoad[] {
  return entities.filter((one) => one.load > 0 && !isResting(one, wallNow)).slice(0, hottestCount)
}

function isResting({ row: { reason, since } }: EntityLoad, wallNow: number): boolean {
  return (reason === 'load' || reason === 'operator') && wallNow - Number(since) < restMs
}

function strandedOf({ sides, means }: Survey, own: Standing, entities: readonly EntityLoad[]): EntityName | undefined {
  const canGo = (entity: EntityLoad): boolean =>
    entity.load > 0 && sides.relief.takers.some((taker) => fits('relief', entity, own, taker, means))
  return entities.slice(0, hottestCount).some(canGo) ? undefined : entities[0]?.entity
}

/** A giver and its takers. Moves count as done here before the load rows show them. */
interface Parties {
  readonly own: Standing
  readonly takers: readonly Standing[]
}

function afterMove({ own, takers }: Parties, move: LoadMove): Parties {
  return {
    own: { ...own, load: own.load - move.load, bytes: own.bytes - move.bytes, entities: own.entities - 1 },
    takers: takers.map((taker) => (taker.member === move.to ? withEntity(taker, move, own) : taker)),
  }
}

/** A member's capacity is taken to be proportional to its weight. */
function withEntity(taker: Standing, entity: EntityLoad, giver: Standing): Standing {
  const load = taker.load + (entity.load * giver.weight) / taker.weight
  return { ...taker, load, bytes: taker.bytes + entity.bytes, entities: taker.entities + 1 }
}

/** Relief and spread: the hottest entities that fit. */
function shed(survey: Survey, motive: Motive, before: Parties, entities: readonly EntityLoad[]): readonly LoadMove[] {
  const moves: LoadMove[] = []
  let parties = before
  for (const [index, entity] of entities.entries()) {
    if (entity.load === 0 || index - moves.length === hottestCount) break
    const move = moveOf(survey, motive, parties, entity)
    if (move === undefined) continue
    moves.push(move)
    parties = afterMove(parties, move)
    if (motive === 'spread' || moves.length === mostMoves || parties.own.load <= before.own.load * (1 - reliefPerTick))
      break
  }
  return moves
}

/** Corrections: half of the excess, by the entities with the most bytes, or by the coldest ones, whose callers notice least. */
function correct(
  survey: Survey,
  measure: Measure,
  before: Parties,
  entities: readonly EntityLoad[],
): readonly LoadMove[] {
  const ordered = measure === 'bytes' ? entities.toSorted((a, b) => b.bytes - a.bytes) : entities.toReversed()
  const moves: LoadMove[] = []
  let parties = before
  let rest = excessOf(measure, before.own, survey.means) / 2
  let tries = 0
  for (const entity of ordered) {
    const size = measure === 'bytes' ? entity.bytes : 1
    if (size > rest) continue
    if (size === 0 || tries++ === mostMoves) break
    const move = moveOf(survey, measure, parties, entity)
    if (move === undefined) continue
    moves.push(move)
    parties = afterMove(parties, move)
    rest -= size
  }
  return moves
}

/** The move to the emptiest taker that the entity fits. */
function moveOf(
  { means, wallNow }: Survey,
  motive: Motive,
  { own, takers }: Parties,
  entity: EntityLoad,
): LoadMove | undefined {
  const { reason, since, lastMember } = entity.row
  const cameFrom = reason === 'load' && wallNow - Number(since) < noReturnMs ? lastMember : undefined
  const fitting = takers.filter((taker) => taker.member !== cameFrom && fits(motive, entity, own, taker, means))
  const taker = highest(fitting, (one) => (isCorrection(motive) ? -one[motive] / one.weight : -one.load))
  return taker && { ...entity, to: taker.member, motive }
}

/** No move may give the taker a reason to pass the entity on. */
function fits(motive: Motive, entity: EntityLoad, own: Standing, taker: Standing, means: Means): boolean {
  const after = withEntity(taker, entity, own)
  if (after.load > (motive === 'relief' ? fullAbove : busyAbove)) return false
  if (isCorrection(motive)) {
    return excessOf(motive, after, means) <= 0 && !shouldGive(motive === 'bytes' ? 'entities' : 'bytes', after, means)
  }
  // Two equal entities that saturate a member together would never part by the first rule.
  return (
    after.load < own.load - entity.load ||
    (motive === 'relief' && after.load < roomyBelow && entity.load < 0.55 * own.load)
  )
}

function isCorrection(motive: Motive): motive is Measure {
  return motive === 'bytes' || motive === 'entities'
}
