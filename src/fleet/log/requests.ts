/** Selects the operators' requests that still apply. One made for an earlier membership or ownership is ignored. */
import type { EntityName } from '../../format/fleet/names.js'
import type { RequestRow } from '../../format/fleet/request.js'
import type { MemberId } from '../../format/names.js'
import type { NewestRow } from '../../topics/table/rows.js'
import { type FleetView, ownerOf, sessionOf } from './fleet-view.js'

export function requestedWeight(view: FleetView, member: MemberId): number | undefined {
  return inForce(view.requests.weight.newest.get(member), sessionOf(view, member))?.weight
}

export function requestedMove(view: FleetView, entity: EntityName): RequestRow | undefined {
  const request = view.requests.move.newest.get(entity)
  return request && inForce(request, ownerOf(view, entity)?.term)
}

export function isToDrain(view: FleetView, member: MemberId): boolean {
  return (
    isBarred(view, member) || inForce(view.requests.drain.newest.get(member), sessionOf(view, member)) !== undefined
  )
}

/** Whether the newest of the member's drain and decommission lets it serve until another member can take its work. */
export function mayKeepServing(view: FleetView, member: MemberId): boolean {
  const drain = view.requests.drain.newest.get(member)
  const bar = view.requests.decommission.newest.get(member)
  const isBarNewer = bar !== undefined && bar.offset > (drain?.offset ?? -1n)
  return (isBarNewer ? bar.row : (inForce(drain, sessionOf(view, member)) ?? bar?.row))?.keepsServing === true
}

/** Whether the id was no member when it was barred, and has no row. Only the request bars it then. */
export function isBarLiftable({ members, requests }: FleetView, member: MemberId): boolean {
  const bar = requests.decommission.newest.get(member)?.row
  return bar !== undefined && bar.subject === undefined && !members.newest.has(member)
}

/** Whether the member id is decommissioned: no process may join with it, and one that is using it gets drained. */
export function isBarred({ members, requests }: FleetView, member: MemberId): boolean {
  return members.newest.get(member)?.row?.isGone === true || requests.decommission.newest.get(member)?.row !== undefined
}

/** Whether the member id is decommissioned and its last membership has ended. */
export function isGone(view: FleetView, member: MemberId): boolean {
  return isBarred(view, member) && sessionOf(view, member) === undefined
}

function inForce(request: NewestRow<RequestRow> | undefined, subject: bigint | undefined): RequestRow | undefined {
  return subject !== undefined && request?.row?.subject === subject ? request.row : undefined
}
