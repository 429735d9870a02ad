/** Tells from the fleet's log whether a member's work can go to others, and whether anybody takes work at all. */
import type { MemberRow } from '../../format/fleet/member.js'
import { partitionSet } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, runningIn } from './fleet-view.js'
import { isToDrain, mayKeepServing } from './requests.js'

/**
 * Names the work of `member` that no other member could take: its partitions, its entities, or one of its sets of
 * shards. `isOut` excludes members for reasons that the log does not show.
 */
export function workWithoutSuccessor(
  view: FleetView,
  member: MemberId,
  isOut: (other: MemberId) => boolean = () => false,
): string | undefined {
  const own = view.members.newest.get(member)?.row
  if (own === undefined) return undefined
  const taking = takingRows(view, (other) => other !== member && !isToDrain(view, other) && !isOut(other))
  return uncovered([own], taking, (row, set, shards) => row.shardSets.get(set) === shards)
}

/**
 * Names the work that nobody serves once `member` is drained. Unlike `workWithoutSuccessor`, it counts a member whose
 * own drain keeps serving, because that member takes the work.
 */
export function unservedWork(
  view: FleetView,
  member: MemberId,
  isOut: (other: MemberId) => boolean,
): string | undefined {
  const own = runningIn(view).flatMap((one) => (one.member === member ? [one.row] : []))
  const stays = (other: MemberId): boolean => !isToDrain(view, other) || mayKeepServing(view, other)
  const taking = takingRows(view, (other) => other !== member && stays(other) && !isOut(other))
  return uncovered(own, taking)
}

/** Names the work whose members are all draining, so that nobody takes it. */
export function drainedWork(view: FleetView): string | undefined {
  const rows = runningIn(view).map(({ row }) => row)
  const taking = rows.filter(({ isDraining }) => !isDraining)
  return uncovered(rows, taking)
}

function takingRows(view: FleetView, mayTake: (member: MemberId) => boolean): readonly MemberRow[] {
  return runningIn(view).flatMap(({ member, row }) => (!row.isDraining && mayTake(member) ? [row] : []))
}

function uncovered(
  giving: readonly MemberRow[],
  taking: readonly MemberRow[],
  takes: (row: MemberRow, set: string, shards: number) => boolean = (row, set) => row.shardSets.has(set),
): string | undefined {
  const sets = new Map(giving.flatMap(({ shardSets }) => [...shardSets]))
  const left = [...sets].flatMap(([set, shards]) => (taking.some((row) => takes(row, set, shards)) ? [] : set))
  if (left.includes(partitionSet)) return 'the partitions'
  if (giving.some(({ isJoined }) => isJoined) && !taking.some(({ isJoined }) => isJoined)) return 'the entities'
  return left[0] === undefined ? undefined : `the shards of '${left[0]}'`
}
