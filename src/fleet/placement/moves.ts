/** Chooses which entities a member hands off, and to whom. `planner.ts` decides when. */
import type { EntityRow } from '../../format/fleet/entity.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { highest } from './placement.js'
import { hashOf, rendezvousScore } from './rendezvous.js'
import {
  busyAbove,
  excessOf,
  fullAbove,
  type LoadSurvey,
  type Means,
  type Measure,
  type Motive,
  type Standing,
  shouldGive,
} from './survey.js'

/** An entity, with its estimated share of its owner's load and bytes per second. */
export interface EntityLoad {
  readonly entity: EntityName
  readonly load: number
  readonly bytes: number
  /** Below 1 if the owner's host gives it only this part of the CPU time that it may use. Default 1. */
  readonly hostShare?: number
  readonly row: Pick<EntityRow, 'since' | 'reason' | 'lastMember'>
}

export interface LoadMove extends EntityLoad {
  readonly to: MemberId
  readonly motive: Motive
  /** The load that the move brings `to`, if that has the same weight as the owner. */
  readonly brings: number
}

type Arrival = Pick<LoadMove, 'load' | 'bytes' | 'brings'>

/** The member that gives entities away (`own`) and the possible receivers, with loads as if planned moves were done. */
export interface Parties {
  readonly own: Standing
  readonly targets: readonly Standing[]
}

export const restMs: number = 10 * 60_000
export const noReturnMs: number = 60 * 60_000
const hottestCount = 8
const maxMoves = 200
const reliefPerTick = 0.02
const roomyBelow = 0.6
const aboutHalf = 0.55
const starvedBelow = 0.6

export function movesFor(
  survey: LoadSurvey,
  motive: Motive,
  parties: Parties,
  entities: readonly EntityLoad[],
): readonly LoadMove[] {
  const movable = entities.filter((entity) => !isResting(entity, survey.wallNow))
  return isCorrection(motive) ? correct(survey, motive, parties, movable) : shed(survey, motive, parties, movable)
}

/** Leaves out the entities that no plan can choose or name. Pass them busiest first; the order is kept. */
export function candidatesAmong(entities: readonly EntityLoad[], wallNow: number): readonly EntityLoad[] {
  const most = 2 * maxMoves
  if (entities.length <= 3 * most) return entities
  const movable = entities.filter((one) => !isResting(one, wallNow))
  const senders = movable.filter(({ bytes }) => bytes > 0).sort((a, b) => b.bytes - a.bytes)
  const ends = [entities.slice(0, hottestCount), movable.slice(0, most), movable.slice(-most), senders.slice(0, most)]
  const kept = new Set(ends.flat())
  return entities.filter((one) => kept.has(one))
}

/** Returns up to 8 entities with most load, skipping idle and recently moved ones. Pass `entities` busiest first. */
export function hottestOf(entities: readonly EntityLoad[], wallNow: number): readonly EntityLoad[] {
  return entities.filter((one) => one.load > 0 && !isResting(one, wallNow)).slice(0, hottestCount)
}

/**
 * The load that the entity is expected to bring another member. An entity that fills most of a starved member would
 * fit nowhere by its load there, so it counts with the CPU time that it really got. Other hosts may be just as busy,
 * so that hope is not held for an entity that load has moved within the last hour.
 */
export function loadElsewhere({ load, hostShare = 1, row }: EntityLoad, wallNow: number): number {
  const hasMoved = row.reason === 'load' && wallNow - Number(row.since) < noReturnMs
  return load < aboutHalf || hostShare > starvedBelow || hasMoved ? load : load * hostShare
}

/**
 * Whether another member has room for one of `own`'s busiest entities. A recently moved entity counts too, although it
 * may not move yet: it will be movable within 10 minutes, so `own` is not stuck.
 */
export function canBeRelieved(
  { sides, means, wallNow }: LoadSurvey,
  own: Standing,
  entities: readonly EntityLoad[],
): boolean {
  const canGo = (entity: EntityLoad): boolean => {
    const arrival = { ...entity, brings: loadElsewhere(entity, wallNow) }
    return entity.load > 0 && sides.relief.targets.some((target) => fits('relief', arrival, own, target, means))
  }
  return entities.slice(0, hottestCount).some(canGo) || hottestOf(entities, wallNow).some(canGo)
}

function isResting({ row: { reason, since } }: EntityLoad, wallNow: number): boolean {
  return (reason === 'load' || reason === 'operator') && wallNow - Number(since) < restMs
}

export function afterMove({ own, targets }: Parties, move: LoadMove): Parties {
  return {
    own: { ...own, load: own.load - move.load, bytes: own.bytes - move.bytes, entities: own.entities - 1 },
    targets: targets.map((target) => (target.member === move.to ? withEntity(target, move, own) : target)),
  }
}

function withEntity(target: Standing, entity: Arrival, source: Standing): Standing {
  const load = loadWith(target, entity, source)
  return { ...target, load, bytes: target.bytes + entity.bytes, entities: target.entities + 1 }
}

/** The target's load after the move, assuming that a member's capacity is proportional to its weight. */
function loadWith(target: Standing, entity: Arrival, source: Standing): number {
  return target.load + (entity.brings * source.weight) / target.weight
}

// Plans moves that lower the member's load, trying its busiest entities first. `spread` moves one entity; `relief` goes
// on until the load is 2% lower. The search ends early once 8 entities have found no receiver with room.
function shed(
  survey: LoadSurvey,
  motive: Motive,
  before: Parties,
  entities: readonly EntityLoad[],
): readonly LoadMove[] {
  const moves: LoadMove[] = []
  let parties = before
  for (const [index, entity] of entities.entries()) {
    if (entity.load === 0 || index - moves.length === hottestCount) break
    const move = moveOf(survey, motive, parties, entity)
    if (move === undefined) continue
    moves.push(move)
    parties = afterMove(parties, move)
    if (motive === 'spread' || moves.length === maxMoves || parties.own.load <= before.own.load * (1 - reliefPerTick))
      break
  }
  return moves
}

// Plans moves for a member with more bytes per second, or more entities, than its fair share. They remove up to half of
// the surplus. For `bytes` the entities that send most go first; for `entities` those with the least load do.
function correct(
  survey: LoadSurvey,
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
    if (size === 0 || tries++ === maxMoves) break
    const move = moveOf(survey, measure, parties, entity)
    if (move === undefined) continue
    moves.push(move)
    parties = afterMove(parties, move)
    rest -= size
  }
  return moves
}

function moveOf(
  survey: LoadSurvey,
  motive: Motive,
  { own, targets }: Parties,
  entity: EntityLoad,
): LoadMove | undefined {
  const { reason, since, lastMember } = entity.row
  const cameFrom = reason === 'load' && survey.wallNow - Number(since) < noReturnMs ? lastMember : undefined
  const arrival = { ...entity, brings: motive === 'relief' ? loadElsewhere(entity, survey.wallNow) : entity.load }
  const hasRoom = (target: Standing): boolean => fits(motive, arrival, own, target, survey.means)
  const isOnward = (target: Standing): boolean => target.member !== cameFrom && hasRoom(target)
  // For an hour after a move for load, an entity does not go back to the member that it came from, so that it does not
  // bounce between the two. The exception is when its owner is saturated and no other member has room for it.
  const mayReturn = motive === 'relief' && cameFrom !== undefined && !survey.sides.relief.targets.some(isOnward)
  const target = highest(targets.filter(mayReturn ? hasRoom : isOnward), (one) => preference(motive, entity, one))
  return target && { ...arrival, to: target.member, motive }
}

// Scores a possible receiver; the highest score wins. `spread` uses the hash ranking that also places new entities. The
// other motives prefer the member with the least load, or the fewest bytes or entities for its weight.
function preference(motive: Motive, { entity }: EntityLoad, target: Standing): number {
  if (motive === 'spread') return rendezvousScore(hashOf(entity), hashOf(target.member), target.weight)
  return motive === 'relief' ? -target.load : -target[motive] / target.weight
}

/** Whether the target can take the entity without getting so loaded that it would hand it off again. */
function fits(motive: Motive, entity: Arrival, own: Standing, target: Standing, means: Means): boolean {
  const load = loadWith(target, entity, own)
  if (load > (motive === 'relief' ? fullAbove : busyAbove)) return false
  if (isCorrection(motive)) {
    const after = withEntity(target, entity, own)
    return excessOf(motive, after, means) <= 0 && !shouldGive(motive === 'bytes' ? 'entities' : 'bytes', after, means)
  }
  if (load < own.load - entity.load) return true
  if (motive !== 'relief') return false
  // The target would end up at least as loaded as `own`, which normally rules the move out. A saturated member may
  // still move the entity in two cases: the target has a greater weight and stays below `own`'s present load, or the
  // target keeps plenty of room and the entity brings it at most about half of `own`'s load.
  const isToLarger = target.weight > own.weight && load < own.load
  return isToLarger || (load < roomyBelow && entity.brings < aboutHalf * own.load)
}

function isCorrection(motive: Motive): motive is Measure {
  return motive === 'bytes' || motive === 'entities'
}
