/** Computes which member should own each shard of a set, and which shard count applies when members disagree. */
import { type Recipient, share } from '../../base/share.js'
import { type EntityName, isShard } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, ownerOf, type RunningMember, runningIn } from '../log/fleet-view.js'
import { requestedMove } from '../log/requests.js'
import { ofNewestShape } from '../placement/newest-shape.js'

/** A member that serves the set of shards, according to its row. */
export interface Participant extends RunningMember {
  readonly shards: number
}

export interface ShardPlan {
  /** The intended owner of each shard. Empty if this member's shard count differs from `inForce`. */
  readonly targets: readonly (MemberId | undefined)[]
  /** The shard count that the set runs with now. A member that passed another count to `lead` gets no shards. */
  readonly inForce: number | undefined
  readonly isAnyOwned: boolean
}

export interface PlanContext {
  /** Whether to exclude a member for a reason that the fleet's log does not show, such as an expired lease. */
  isOut(member: MemberId): boolean
  /** Whether a member joined recently. If so, shards prefer members of the program version that joined last. */
  readonly isJoinRecent: boolean
  /** Whether the shards are partitions of the state topic, whose owners must be able to load that state. */
  readonly holdsState: boolean
}

/** The members that serve the set, in the order in which they joined. */
export function participantsIn(view: FleetView, set: string): readonly Participant[] {
  const participants = runningIn(view).flatMap(({ member, session, row }) => {
    const shards = row.shardSets.get(set)
    return shards === undefined ? [] : [{ member, session, row, shards }]
  })
  return participants.sort((a, b) => Number(a.session - b.session))
}

export function parseShardName(name: EntityName): { readonly set: string; readonly number: number } {
  const slash = name.lastIndexOf('/')
  return { set: name.slice(1, slash), number: Number(name.slice(slash + 1)) }
}

/**
 * Whether any shard of the set is owned by a member whose row does not list the set with `shards` shards. That includes
 * a row without the set, because a stopping member removes the set from its row while its shards still run.
 */
export function isOwnedUnderOtherNumber(view: FleetView, set: string, shards: number): boolean {
  return [...view.entities.newest.keys()].some((name) => {
    const owner = isShard(name) && parseShardName(name).set === set ? ownerOf(view, name)?.member : undefined
    return owner !== undefined && view.members.newest.get(owner)?.row?.shardSets.get(set) !== shards
  })
}

/** The participants that take shards while the set has `count` of them. */
export function takersOf(
  participants: readonly Participant[],
  count: number,
  context: PlanContext,
): readonly Participant[] {
  return participants.filter(({ member, row, shards }) => shards === count && !row.isDraining && !context.isOut(member))
}

export function planOf(
  view: FleetView,
  names: readonly EntityName[],
  participants: readonly Participant[],
  context: PlanContext,
): ShardPlan {
  const owners = names.map((name) => ownerOf(view, name)?.member)
  const owning = new Set(owners)
  const isAnyOwned = owners.some((owner) => owner !== undefined)
  // While a deploy changes the shard count, members disagree on it. The longest-standing member that owns a shard
  // decides. A process that restarts with the old count joins last, so it cannot switch the set back to that count.
  const inForce = (participants.find(({ member }) => owning.has(member)) ?? participants[0])?.shards
  if (inForce !== names.length) return { targets: [], inForce, isAnyOwned }
  const taking = takersOf(participants, inForce, context)
  const isNew = ({ row }: Participant): boolean => row.programVersion === taking.at(-1)?.row.programVersion
  const isDeploy = context.isJoinRecent && !taking.every(isNew)
  const recipients = taking.map((one) => ({
    id: one.member,
    weight: weightOf(one),
    isNew: isDeploy ? isNew(one) : undefined,
  }))
  const fair = shareAfterMoves(view, names, owners, recipients)
  const targets = context.holdsState ? withoutMovesToOlderShapes(fair, owners, taking) : fair
  return { targets, inForce, isAnyOwned }
}

/**
 * Cancels each move to a member of an older shape. If the shard's owner cannot keep it, it goes to the newest shape.
 *
 * The other moves stay as they are. All members must compute the same plan, because an owner waits for the target of
 * its own plan to read a partition ahead.
 */
function withoutMovesToOlderShapes(
  fair: ShardPlan['targets'],
  owners: ShardPlan['targets'],
  taking: readonly Participant[],
): ShardPlan['targets'] {
  const newest = ofNewestShape(taking)
  if (newest.length === taking.length) return fair
  const isIn = (members: readonly Participant[], id: MemberId | undefined): boolean =>
    members.some(({ member }) => member === id)
  const allowed = fair.map((target, number) => {
    if (isIn(newest, target)) return target
    return isIn(taking, owners[number]) ? owners[number] : undefined
  })
  // As in any deploy, `share` takes no shard from a recipient, and hands out only the free ones.
  const recipients = newest.map((one) => ({ id: one.member, weight: weightOf(one), isNew: true }))
  const isShared = (target: MemberId | undefined): boolean => target === undefined || isIn(newest, target)
  const shared = share(allowed.filter(isShared), recipients).values()
  return allowed.map((target) => (isShared(target) ? shared.next().value : target))
}

export function weightOf({ row }: Participant): number {
  return row.isSaturated ? row.weight / 2 : row.weight
}

/**
 * The fair share, with operators' moves counted as made. A member that has too many gives moved and blocked shards away
 * last, and the newest of them last of all. So the move of a shard becomes an exchange.
 */
function shareAfterMoves(
  view: FleetView,
  names: readonly EntityName[],
  owners: ShardPlan['targets'],
  recipients: readonly Recipient<MemberId>[],
): ShardPlan['targets'] {
  const shards = names.map((name, number) => {
    const to = requestedMove(view, name)?.to
    const asked = recipients.some(({ id }) => id === to) ? to : undefined
    const newest = view.entities.newest.get(name)
    const reason = newest?.row?.reason
    const movedAt = reason === 'operator' || reason === 'blocked' ? Number(newest?.offset) : -1
    return { number, asked, movedAt: asked === undefined ? movedAt : Number.MAX_SAFE_INTEGER }
  })
  // `share` lets an owner keep the first of its shards.
  shards.sort((a, b) => b.movedAt - a.movedAt)
  const fair = share(
    shards.map(({ number, asked }) => asked ?? owners[number]),
    recipients,
  )
  const targets = [...owners]
  for (const [index, { number, asked }] of shards.entries()) targets[number] = asked ?? fair[index]
  return targets
}
