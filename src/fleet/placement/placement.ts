/**
 * Chooses the member for an entity that has no owner, or whose owner leaves. All functions are pure.
 *
 * Processes need not agree on the choice, because only one claim in the log can win. A disagreement costs only an extra
 * forward of the request, or a failed claim.
 */
import { utilisationOf } from '../../format/fleet/load.js'
import type { MemberRow } from '../../format/fleet/member.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, loadOf, type RunningMember, sessionOf } from '../log/fleet-view.js'
import { ofNewestShape } from './newest-shape.js'
import { hashOf, rendezvousScore } from './rendezvous.js'
import { isAtCeiling } from './saturation.js'

/**
 * How the owner of an entity is chosen. `load`, `count` and `here` choose whenever an entity has no owner.
 *
 * - `load`: a weighted hash of the entity's name ranks the members. The first is chosen, unless the second sends
 *   clearly fewer bytes per second.
 * - `count`: the member with the fewest entities for its weight is chosen. The member that got the request is preferred
 *   if it has nearly as few.
 * - `here`: the member that got the request is chosen.
 * - `partition`: the entity belongs to the owner of its partition of the state topic. This needs `durable`, suits
 *   millions of entities, and cannot be changed for an existing fleet.
 */
export type Placement = 'load' | 'count' | 'here' | 'partition'

/** The placements in which each entity is claimed by itself. */
export type ClaimPolicy = Exclude<Placement, 'partition'>

export interface PlacementCandidate extends RunningMember {
  readonly entities: number
}

export interface PlacementContext {
  readonly policy: ClaimPolicy
  /** The member at which the request arrived. */
  readonly asked: MemberId
  /** True if `asked` was already chosen. It then wins if eligible, so that the request is not forwarded in circles. */
  readonly isNamed?: boolean
  /** Whether to exclude a member for a reason that the fleet's log does not show, such as an expired lease. */
  isOut(member: MemberId): boolean
  /** Milliseconds since 1970. */
  readonly wallNow: number
  /** The number of entities that are on their way to each member, but not in the fleet's log yet. */
  readonly inFlight?: ReadonlyMap<MemberId, number>
}

// With the `count` policy, the member that received the request takes the entity itself, which saves a forward. The
// exception is a member with more than this many times the entities (per unit of weight) of the emptiest member.
const maxAboveFewest = 1.5
/** If members run different program versions, a deploy is assumed to be running for this long after the last join. */
export const longestDeployMs: number = 15 * 60_000
/** Balancing ignores differences in bytes per second below 20% of the mean (`minGap`) or 1 MiB (`minByteGap`). */
export const minGap = 0.2
export const minByteGap: number = 2 ** 20
/** If all members are saturated, new entities go to those whose load exceeds the lowest by less than this. */
const minLoadGap = 0.05

export function placed(view: FleetView, entity: EntityName, context: PlacementContext): PlacementCandidate | undefined {
  const { policy, asked, isNamed } = context
  const eligible = eligibleIn(view, context)
  const own = eligible.find(({ member }) => member === asked)
  if (own !== undefined && (isNamed === true || policy === 'here')) return own
  const candidates = preferredVersion(view, eligible, context.wallNow)
  if (policy !== 'count') {
    const entityHash = hashOf(entity)
    const scoreOf = (one: PlacementCandidate): number => rendezvousScore(entityHash, memberHashOf(one), one.row.weight)
    const first = highest(candidates, scoreOf)
    if (first === undefined || bytesOf(view, first) <= minByteGap) return first
    const second = highest(
      candidates.filter((one) => one !== first),
      scoreOf,
    )
    return second !== undefined && hasClearlyLess(view, second, first) ? second : first
  }
  const fewest = highest(candidates, (one) => -shareOf(one))
  if (own === undefined || fewest === undefined || !candidates.includes(own)) return fewest
  return shareOf(own) <= shareOf(fewest) * maxAboveFewest ? own : fewest
}

function bytesOf(view: FleetView, { member }: PlacementCandidate): number {
  return loadOf(view, member)?.bytes ?? 0
}

function hasClearlyLess(view: FleetView, one: PlacementCandidate, other: PlacementCandidate): boolean {
  const less = (bytesOf(view, one) * other.row.weight) / one.row.weight
  const more = bytesOf(view, other)
  return more - less > Math.max(minByteGap, (minGap * (more + less)) / 2)
}

export function joinedIn(
  view: FleetView,
  context: Pick<PlacementContext, 'isOut' | 'inFlight'>,
): readonly PlacementCandidate[] {
  const joined: PlacementCandidate[] = []
  for (const [member, { row }] of view.members.newest) {
    const session = sessionOf(view, member)
    if (row === undefined || session === undefined || !row.isJoined || row.isDraining || context.isOut(member)) continue
    const entities = (view.owned.get(session) ?? 0) - (view.ownedShards.get(session) ?? 0)
    joined.push({ member, session, row, entities: entities + (context.inFlight?.get(member) ?? 0) })
  }
  return joined
}

function eligibleIn(view: FleetView, context: PlacementContext): readonly PlacementCandidate[] {
  const joined = ofNewestShape(joinedIn(view, context))
  const unsaturated = joined.filter(({ row }) => !row.isSaturated)
  if (unsaturated.length > 0) return unsaturated
  const withRoom = joined.filter(({ member }) => !isAtCeiling(loadOf(view, member)))
  const utilisation = ({ member }: PlacementCandidate): number => utilisationOf(loadOf(view, member))
  const min = withRoom.reduce((least, one) => Math.min(least, utilisation(one)), Number.POSITIVE_INFINITY)
  return withRoom.filter((one) => utilisation(one) < min + minLoadGap)
}

// During a deploy or rollback, narrows the candidates to members that run the same program version as the newest
// member. The others are about to stop, so an entity placed on them would have to move again. Members with more
// entities per weight than the mean are left out, because otherwise the first new pod would get every entity.
function preferredVersion(
  view: FleetView,
  eligible: readonly PlacementCandidate[],
  wallNow: number,
): readonly PlacementCandidate[] {
  const newest = highest(eligible, ({ session }) => Number(session))
  if (newest === undefined || wallNow - (view.joinedAt.get(newest.member) ?? 0) > longestDeployMs) return eligible
  const ofVersion = eligible.filter(({ row }) => row.programVersion === newest.row.programVersion)
  if (ofVersion.length === eligible.length) return eligible
  const mean =
    eligible.reduce((sum, { entities }) => sum + entities, 0) / eligible.reduce((sum, { row }) => sum + row.weight, 0)
  const preferred = ofVersion.filter((one) => shareOf(one) <= mean)
  return preferred.length > 0 ? preferred : eligible
}

function shareOf({ entities, row }: PlacementCandidate): number {
  return entities / row.weight
}

/** Returns the candidate with the highest score. Ties go to the lowest member id, so that all processes agree. */
export function highest<T extends Pick<PlacementCandidate, 'member'>>(
  candidates: readonly T[],
  scoreOf: (candidate: T) => number,
): T | undefined {
  let best: T | undefined
  let bestScore = 0
  for (const candidate of candidates) {
    const score = scoreOf(candidate)
    if (best === undefined || score > bestScore || (score === bestScore && candidate.member < best.member)) {
      best = candidate
      bestScore = score
    }
  }
  return best
}

const memberHashes = new WeakMap<MemberRow, number>()

function memberHashOf({ member, row }: PlacementCandidate): number {
  const hash = memberHashes.get(row) ?? hashOf(member)
  memberHashes.set(row, hash)
  return hash
}
