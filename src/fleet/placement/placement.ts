/**
 * Chooses the member for an entity that has no owner, or whose owner leaves. All functions are pure.
 *
 * If two processes choose differently, a request is forwarded once more or a claim fails. There are never two owners.
 */
import { utilisationOf } from '../../format/fleet/load.js'
import type { MemberRow } from '../../format/fleet/member.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, loadOf, sessionOf } from '../log/fleet-view.js'
import { hashOf, rendezvousScore } from './rendezvous.js'
import { isAtCeiling } from './saturation.js'

/**
 * - `load`: the less loaded of two members, picked by the entity's name and the weights.
 * - `count`: the member with the fewest entities for its weight.
 * - `here`: the member that was asked.
 */
export type Placement = 'load' | 'count' | 'here'

export interface Candidate {
  readonly member: MemberId
  readonly session: bigint
  readonly row: MemberRow
  readonly entities: number
}

export interface PlacementContext {
  readonly policy: Placement
  /** The member at which the request arrived. */
  readonly asked: MemberId
  /** True if another process already chose `asked` for the entity. Choosing again could bounce the request back. */
  readonly isNamed?: boolean
  /** Whether to exclude a member for a reason that the fleet's log does not show, such as an expired lease. */
  isOut(member: MemberId): boolean
  /** Milliseconds since 1970. */
  readonly wallNow: number
  /** The number of entities that are on their way to each member, but not in the fleet's log yet. */
  readonly inFlight?: ReadonlyMap<MemberId, number>
}

/**
 * With `count`, the asked member takes the entity itself, which saves forwarding the request. It does not if it has
 * more than this many times the entities per weight of the emptiest member.
 */
const maxAboveFewest = 1.5
/** Mixed versions count as a deploy in progress only for this long after the last join. */
export const longestDeployMs: number = 15 * 60_000
/** A difference in bytes per second matters only above this fraction of the mean, and above `minByteGap`. */
export const minGap = 0.2
export const minByteGap: number = 2 ** 20
/** If all members are saturated, those within this margin of the lowest load share the new entities. */
const minLoadGap = 0.05

export function placed(view: FleetView, entity: EntityName, context: PlacementContext): Candidate | undefined {
  const { policy, asked, isNamed } = context
  const eligible = eligibleIn(view, context)
  const own = eligible.find(({ member }) => member === asked)
  if (own !== undefined && (isNamed === true || policy === 'here')) return own
  const candidates = preferredVersion(view, eligible, context.wallNow)
  if (policy !== 'count') {
    const entityHash = hashOf(entity)
    const scoreOf = (one: Candidate): number => rendezvousScore(entityHash, memberHashOf(one), one.row.weight)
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

function bytesOf(view: FleetView, { member }: Candidate): number {
  return loadOf(view, member)?.bytes ?? 0
}

function hasClearlyLess(view: FleetView, one: Candidate, other: Candidate): boolean {
  const less = (bytesOf(view, one) * other.row.weight) / one.row.weight
  const more = bytesOf(view, other)
  return more - less > Math.max(minByteGap, (minGap * (more + less)) / 2)
}

export function joinedIn(view: FleetView, context: Pick<PlacementContext, 'isOut' | 'inFlight'>): readonly Candidate[] {
  const joined: Candidate[] = []
  for (const [member, { row }] of view.members.newest) {
    const session = sessionOf(view, member)
    if (row === undefined || session === undefined || !row.isJoined || row.isDraining || context.isOut(member)) continue
    const entities = (view.owned.get(session) ?? 0) - (view.ownedShards.get(session) ?? 0)
    joined.push({ member, session, row, entities: entities + (context.inFlight?.get(member) ?? 0) })
  }
  return joined
}

function eligibleIn(view: FleetView, context: PlacementContext): readonly Candidate[] {
  const joined = joinedIn(view, context)
  const unsaturated = joined.filter(({ row }) => !row.isSaturated)
  if (unsaturated.length > 0) return unsaturated
  const withRoom = joined.filter(({ member }) => !isAtCeiling(loadOf(view, member)))
  const utilisation = ({ member }: Candidate): number => utilisationOf(loadOf(view, member))
  const min = Math.min(...withRoom.map(utilisation))
  return withRoom.filter((one) => utilisation(one) < min + minLoadGap)
}

/**
 * During a deploy or a rollback, entities go to the version that joined last, so that each moves once. A member with
 * more entities per weight than the mean is not preferred, or the first new pod would get everything.
 */
function preferredVersion(view: FleetView, eligible: readonly Candidate[], wallNow: number): readonly Candidate[] {
  const newest = highest(eligible, ({ session }) => Number(session))
  if (newest === undefined || wallNow - (view.joinedAt.get(newest.member) ?? 0) > longestDeployMs) return eligible
  const ofVersion = eligible.filter(({ row }) => row.programVersion === newest.row.programVersion)
  if (ofVersion.length === eligible.length) return eligible
  const mean =
    eligible.reduce((sum, { entities }) => sum + entities, 0) / eligible.reduce((sum, { row }) => sum + row.weight, 0)
  const preferred = ofVersion.filter((one) => shareOf(one) <= mean)
  return preferred.length > 0 ? preferred : eligible
}

function shareOf({ entities, row }: Candidate): number {
  return entities / row.weight
}

/** The candidate with the highest score. Ties go by name, because processes list members in different orders. */
export function highest<T extends Pick<Candidate, 'member'>>(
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

function memberHashOf({ member, row }: Candidate): number {
  const hash = memberHashes.get(row) ?? hashOf(member)
  memberHashes.set(row, hash)
  return hash
}
