/** Decides where a request for an entity goes next, from the fleet's state in memory and without I/O. */
import { thrownMessage } from '../../base/errors.js'
import type { MemberRow } from '../../format/fleet/member.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, ownerOf, sessionOf } from '../log/fleet-view.js'
import { rowNameOf, takesPartitions } from '../log/partitions.js'
import { leastShapeAfter, shapeOf } from '../placement/newest-shape.js'
import type { Placement } from '../placement/placement.js'
import type { RecentPlacements } from '../placement/recent-placements.js'
import { originOf, type Trail } from './trail.js'

export interface MemberTarget {
  readonly kind: 'member'
  readonly member: MemberId
  readonly session: bigint
  /** Undefined where the member has no HTTP address. */
  readonly url: URL | undefined
}

/** No member took the request, so a retry is safe. `why` goes to HTTP clients and must name no member or address. */
export interface Unserved {
  readonly kind: 'unserved'
  readonly why: string
  /** The addresses that took no connection, each with its error. Only this process may see them. */
  readonly refusals?: readonly Refusal[]
}

export interface Refusal {
  readonly member: MemberId
  readonly origin: string
  readonly error: Error
}

export function refusalText({ member, origin, error }: Refusal): string {
  return `The member '${member}' accepts no connection at ${origin}: ${thrownMessage(error)}`
}

export interface RouteContext {
  readonly self: MemberId
  /** False if this process is called at its address, like any other member. */
  readonly servesLocally: boolean
  readonly policy: Placement
  readonly placements: RecentPlacements
  readonly trail: Trail
  readonly tried: readonly MemberId[]
  isExpired(member: MemberId): boolean
  readonly wallNow: number
}

export function unserved(why: string): Unserved {
  return { kind: 'unserved', why }
}

export function destinationOf(view: FleetView, entity: EntityName, context: RouteContext): MemberTarget | Unserved {
  const rowName = rowNameOf(view, entity)
  const owner = ownerOf(view, rowName)
  if (owner === undefined) return placeOf(view, rowName, context)
  const { member, session } = owner
  if (member === undefined || session === undefined) return unserved('its owner cannot be read from the log')
  if (context.isExpired(member)) return unserved("its owner's lease has expired")
  const url = urlOf(view, member)
  if (!context.tried.includes(member)) return { kind: 'member', member, session, url }
  if (member === context.self && context.servesLocally)
    return unserved('it is being started or handed over, or its owner is full')
  return unserved(url === undefined ? 'its owner has joined without an address' : 'its owner cannot be reached')
}

function placeOf(view: FleetView, entity: EntityName, context: RouteContext): MemberTarget | Unserved {
  const { self, trail, tried, wallNow } = context
  // Any member that takes partitions can hold a request until the partition has an owner, and then pass it on.
  const policy = view.partitions !== undefined || context.policy === 'partition' ? 'here' : context.policy
  const leastShape = leastShapeAfter(view.members.newest.get(self)?.row)
  const isUnable = (member: MemberId): boolean =>
    shapeOf(view, member) < leastShape || (view.partitions !== undefined && !takesPartitions(view, member))
  const isReported = (member: MemberId): boolean =>
    member !== self && trail.unreachable.some((origin) => origin === urlOf(view, member)?.origin)
  const target = context.placements.place(view, entity, {
    policy,
    asked: self,
    // `isNamed` makes this process take the unowned entity itself if it can. It does so if the previous process chose
    // it, or if an attempt has already failed, because trying yet another member would keep the client waiting longer.
    isNamed: trail.named === sessionOf(view, self) || tried.length > 0,
    isOut: (member) => tried.includes(member) || context.isExpired(member) || isReported(member) || isUnable(member),
    wallNow,
  })
  if (target === undefined) return unserved('no member can take it; start a process that serves this fleet')
  return { kind: 'member', member: target.member, session: target.session, url: urlOf(view, target.member) }
}

const urls = new WeakMap<MemberRow, URL | undefined>()

export function urlOf(view: FleetView, member: MemberId): URL | undefined {
  const row = view.members.newest.get(member)?.row
  if (row === undefined) return undefined
  if (!urls.has(row)) {
    const origin = originOf(row.address)
    urls.set(row, origin === undefined ? undefined : new URL(origin))
  }
  return urls.get(row)
}

export type Delivery<T> = { readonly kind: 'delivered'; readonly result: T } | Unserved
