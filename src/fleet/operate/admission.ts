/** Checks an operator's call against the fleet's state. Builds the requests to write, or throws if it is invalid. */
import { type CoordinationError, coordinationError } from '../../base/errors.js'
import type { RequestKey } from '../../format/fleet/key.js'
import { type EntityName, isShard } from '../../format/fleet/names.js'
import type { RequestRow } from '../../format/fleet/request.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, ownerOf, sessionOf } from '../log/fleet-view.js'
import { partitionOfRow, partitionsOwnedBy, takesPartitions } from '../log/partitions.js'
import { isBarLiftable, isGone, isToDrain, requestedMove } from '../log/requests.js'
import { decommissionedError } from '../member/member.js'
import { newestShapeOf, shapeOf } from '../placement/newest-shape.js'
import { joinedIn } from '../placement/placement.js'

/** A request to append. Without `row` it is a tombstone, which cancels the earlier request. */
export type Request = RequestKey & { readonly row?: RequestRow }
export type MoveOptions = Pick<RequestRow, 'to' | 'isForced'>

export interface DrainOptions {
  readonly forGood?: boolean | undefined
  readonly keepServing?: boolean | undefined
}

export function admitDrain(view: FleetView, member: MemberId, options: DrainOptions): readonly Request[] {
  const { forGood = false, keepServing: keepsServing } = options
  if (!forGood) return [{ kind: 'drain', member, row: { subject: runningSession(view, member), keepsServing } }]
  const row = { subject: sessionOf(view, member), keepsServing }
  return isGone(view, member) ? [] : [{ kind: 'decommission', member, row }]
}

export function admitCancel(view: FleetView, member: MemberId): readonly Request[] {
  if (isBarLiftable(view, member)) return [{ kind: 'decommission', member }]
  runningSession(view, member)
  return [
    { kind: 'drain', member },
    { kind: 'decommission', member },
  ]
}

export function admitWeight(view: FleetView, member: MemberId, weight: number): readonly Request[] {
  return [{ kind: 'weight', member, row: { subject: runningSession(view, member), weight } }]
}

/** `entity` is the name of a row. `isLive` matters only to choose the target of a partition, and among shapes. */
export function admitMove(
  view: FleetView,
  entity: EntityName,
  { to, isForced }: MoveOptions,
  isLive: (member: MemberId) => boolean,
): readonly Request[] {
  const isPartition = partitionOfRow(entity) !== undefined
  if (isShard(entity) && !isPartition && (to !== undefined || !isForced)) {
    const remedy = 'change a weight or drain its owner. If its work hangs, force the move (--force), without a target'
    throw refusal('entity', `Rebalancing would move '${entity}' back; ${remedy}`)
  }
  const owner = ownerOf(view, entity)
  if (owner === undefined) {
    const next = isPartition ? 'members take vacant partitions by themselves' : 'it gets one when it is next used'
    throw refusal('entity', `'${entity}' has no owner in the fleet '${view.fleet}'; ${next}`)
  }
  const joined = joinedIn(view, { isOut: (id) => isToDrain(view, id) || (isPartition && !takesPartitions(view, id)) })
  const targets = joined.map(({ member }) => member)
  const newestShape = newestShapeOf(joined.filter(({ member }) => isLive(member)))
  const isOlder = (member: MemberId): boolean => shapeOf(view, member) < newestShape
  let target = to
  if (to === undefined) {
    const others = targets.filter(
      (member) => member !== owner.member && !isOlder(member) && (!isPartition || isLive(member)),
    )
    if (others.length === 0 && !isForced) {
      const ofShape = targets.some(isOlder) ? ` with state version ${newestShape}` : ''
      throw refusal('to', `No other member${ofShape} can take '${entity}'; start one first`)
    }
    // The owner of an entity chooses by itself. The plan of partitions follows only a request that names its target.
    if (isPartition) target = withMostRoom(view, others)
  } else if (!targets.includes(to)) {
    const remedy = 'name a member that has joined and is not draining'
    const work = isPartition ? 'partitions' : 'entities'
    throw refusal('to', `'${to}' takes no ${work} of the fleet '${view.fleet}'; ${remedy}`)
  } else if (to === owner.member) {
    if (requestedMove(view, entity) === undefined) return []
    throw refusal('to', `'${entity}' is already moving away from '${to}'; move it back when it has arrived`)
  } else if (isOlder(to)) {
    const remedy = `name a member with state version ${newestShape}, or drain those first`
    const why = `'${to}' has state version ${shapeOf(view, to)}, and could not load '${entity}' once a member with version ${newestShape} has changed it`
    throw refusal('to', `${why}; ${remedy}`)
  }
  return [{ kind: 'move', entity, row: { subject: owner.term, to: target, isForced } }]
}

export function throwIfGone(view: FleetView, member: MemberId): void {
  if (isGone(view, member)) throw decommissionedError(view.fleet, member)
}

function runningSession(view: FleetView, member: MemberId): bigint {
  throwIfGone(view, member)
  const session = sessionOf(view, member)
  if (session !== undefined) return session
  const remedy = 'members() and `mandate fleet show` list them'
  throw refusal('member', `The fleet '${view.fleet}' has no member '${member}'; ${remedy}`)
}

/** The member that would have the fewest partitions for its weight if it got one more. Saturated members come last. */
function withMostRoom(view: FleetView, members: readonly MemberId[]): MemberId | undefined {
  const ranked = members.map((member) => {
    const { weight = 1, isSaturated = false } = view.members.newest.get(member)?.row ?? {}
    return { member, isSaturated, fill: ((partitionsOwnedBy(view, member) ?? 0) + 1) / weight }
  })
  return ranked.sort((a, b) => Number(a.isSaturated) - Number(b.isSaturated) || a.fill - b.fill)[0]?.member
}

function refusal(option: string, message: string): CoordinationError {
  return coordinationError('CONFIG', message, { option })
}
