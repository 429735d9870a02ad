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
  type Means,
  type Measure,
  type Motive,
  type Standing,
  type Survey,
  shouldGive,
} from './survey.js'

/** An entity, with its estimated share of its owner's load and bytes per second. */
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

/** The member that gives entities away (`own`) and possible receivers. Their loads include moves not published yet. */
export interface Parties {
  readonly own: Standing
  readonly targets: readonly Standing[]
}

export const restMs: number = 10 * 60_000
const noReturnMs = 60 * 60_000
const hottestCount = 8
const maxMoves = 200
const reliefPerTick = 0.02
const roomyBelow = 0.6
const aboutHalf = 0.55

export function movesFor(
  survey: Survey,
  motive: Motive,
  parties: Parties,
  entities: readonly EntityLoad[],
): readonly LoadMove[] {
  const movable = entities.filter((entity) => !isResting(entity, survey.wallNow))
  return isCorrection(motive) ? correct(survey, motive, parties, movable) : shed(survey, motive, parties, movable)
}

/** The entities with the most load among those that may move now. `entities` must be sorted hottest first. */
export function hottestOf(entities: readonly EntityLoad[], wallNow: number): readonly EntityLoad[] {
  return entities.filter((one) => one.load > 0 && !isResting(one, wallNow)).slice(0, hottestCount)
}

/** Whether any member has room for one of the hottest entities, including those that moved too recently. */
export function canBeRelieved(
  { sides, means, wallNow }: Survey,
  own: Standing,
  entities: readonly EntityLoad[],
): boolean {
  const canGo = (entity: EntityLoad): boolean =>
    entity.load > 0 && sides.relief.targets.some((target) => fits('relief', entity, own, target, means))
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

function withEntity(target: Standing, entity: EntityLoad, source: Standing): Standing {
  const load = loadWith(target, entity, source)
  return { ...target, load, bytes: target.bytes + entity.bytes, entities: target.entities + 1 }
}

/** The target's load after the move, assuming that a member's capacity is proportional to its weight. */
function loadWith(target: Standing, entity: EntityLoad, source: Standing): number {
  return target.load + (entity.load * source.weight) / target.weight
}

/** Plans moves that reduce load (`relief`, `spread`): the hottest entities for which a target has room. */
function shed(survey: Survey, motive: Motive, before: Parties, entities: readonly EntityLoad[]): readonly LoadMove[] {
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

/** Plans moves that halve a member's excess. For `bytes` it picks the busiest entities, for `entities` the idlest. */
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
    if (size === 0 || tries++ === maxMoves) break
    const move = moveOf(survey, measure, parties, entity)
    if (move === undefined) continue
    moves.push(move)
    parties = afterMove(parties, move)
    rest -= size
  }
  return moves
}

function moveOf(survey: Survey, motive: Motive, { own, targets }: Parties, entity: EntityLoad): LoadMove | undefined {
  const { reason, since, lastMember } = entity.row
  const cameFrom = reason === 'load' && survey.wallNow - Number(since) < noReturnMs ? lastMember : undefined
  const hasRoom = (target: Standing): boolean => fits(motive, entity, own, target, survey.means)
  const isOnward = (target: Standing): boolean => target.member !== cameFrom && hasRoom(target)
  // Within an hour of a move, an entity may move back only if its owner is saturated and no other member has room.
  const mayReturn = motive === 'relief' && cameFrom !== undefined && !survey.sides.relief.targets.some(isOnward)
  const target = highest(targets.filter(mayReturn ? hasRoom : isOnward), (one) => preference(motive, entity, one))
  return target && { ...entity, to: target.member, motive }
}

/** Scores a receiver. `spread` ranks by the same hash as placement; other motives prefer the emptiest member. */
function preference(motive: Motive, { entity }: EntityLoad, target: Standing): number {
  if (motive === 'spread') return rendezvousScore(hashOf(entity), hashOf(target.member), target.weight)
  return motive === 'relief' ? -target.load : -target[motive] / target.weight
}

/** Whether the target can take the entity without getting so loaded that it would hand it off again. */
function fits(motive: Motive, entity: EntityLoad, own: Standing, target: Standing, means: Means): boolean {
  const load = loadWith(target, entity, own)
  if (load > (motive === 'relief' ? fullAbove : busyAbove)) return false
  if (isCorrection(motive)) {
    const after = withEntity(target, entity, own)
    return excessOf(motive, after, means) <= 0 && !shouldGive(motive === 'bytes' ? 'entities' : 'bytes', after, means)
  }
  if (load < own.load - entity.load) return true
  if (motive !== 'relief') return false
  // A saturated member may also move an entity to a member of greater weight, or one of two equally busy entities.
  const isToLarger = target.weight > own.weight && load < own.load
  return isToLarger || (load < roomyBelow && entity.load < aboutHalf * own.load)
}

function isCorrection(motive: Motive): motive is Measure {
  return motive === 'bytes' || motive === 'entities'
}
