/** Builds the statuses of entities and members. A status may be stale when it is read, so never use it for fencing. */
import type { LeadershipState, LeadershipStatus } from '../../election/status.js'
import type { EntityReason } from '../../format/fleet/entity.js'
import { utilisationOf } from '../../format/fleet/load.js'
import type { MemberRow } from '../../format/fleet/member.js'
import type { MessageReport } from '../../format/fleet/message-report.js'
import type { EntityName } from '../../format/fleet/names.js'
import { newWithJson, type WithJson } from '../../format/json.js'
import type { MemberId } from '../../format/names.js'
import { type FleetView, loadOf, ownerOf, sessionOf } from '../log/fleet-view.js'
import { partitionOfRow, partitionsOwnedBy } from '../log/partitions.js'
import { isBarred, isGone } from '../log/requests.js'
import { unservedWork } from '../log/successors.js'

/**
 * Which member owns an entity, and why. `JSON.stringify` works on it: the bigint term becomes a string.
 *
 * @interface
 */
export type EntityStatus = WithJson<{
  /** The name of the entity or shard that this status describes. */
  readonly entity: string
  /**
   * With `placement: 'partition'`, the number of the entity's partition. The other fields then describe that partition.
   */
  readonly partition?: number
  /**
   * `vacant` if the entity has no owner. Otherwise the state of the owner's lease, which is `held` for a live owner.
   */
  readonly state: LeadershipState
  /** The id of the member that owns the entity. Absent if the entity is vacant. */
  readonly owner?: string
  /** The owner's URL. Absent if the entity is vacant, or the owner has no `address`. */
  readonly address?: string
  /**
   * The number of the owner's term. It rises with each new owner, so this is the fencing number for a database. Absent
   * if the entity is vacant.
   */
  readonly term?: bigint
  /** When the owner got the entity, in ms since 1970. */
  readonly since?: number
  /** Why the owner got the entity. */
  readonly reason?: EntityReason
}>

type EntityFields = Omit<EntityStatus, 'toJSON'>

/** One member of a fleet, as `Fleet.members` lists it. */
export interface MemberStatus {
  /** The id under which the member has joined. */
  readonly memberId: string
  /**
   * Whether the member is alive and takes work. `live`: it does. `draining`: it is giving its work away. `unproven`:
   * this process cannot tell yet whether the member is alive. `expired`: its lease has expired. `gone`: its id is
   * decommissioned.
   */
  readonly state: 'live' | 'draining' | 'unproven' | 'expired' | 'gone'
  /** The URL to which requests for the member are forwarded. Absent if it has no `address`. */
  readonly address?: string
  /** Where the member runs, such as a zone, if it has set the option `location`. */
  readonly location?: string
  /** The version of the member's program, if it has set the option `version`. */
  readonly version?: string
  /**
   * The shape in which the member stores durable state: the number of its `durable.migrations`, without the last ones
   * that have a `down`. Absent for 0.
   */
  readonly shape?: number
  /**
   * The member's share of the entities, relative to other members: its option `weight`, or the value from `setWeight`.
   */
  readonly weight: number
  /** The number of entities and shards that the member owns. A partition counts as one shard. */
  readonly owned: number
  /** With `placement: 'partition'`, the number of partitions that the member owns. */
  readonly partitions?: number
  /** The utilisation of the member's busiest resource, from 0 to 1; 0 if it is idle or not known to be alive. */
  readonly load: number
  /**
   * True if the member has too much load, so that new entities go to others. That begins above a smoothed load of 0.85
   * and ends below 0.70, so a saturated member may show a lower `load` than one that is not.
   */
  readonly isSaturated: boolean
  /**
   * How many bytes the member's entities and shards send and read per second, with the HTTP requests that `forward`
   * lets in for them. An idle member reports 0 if that is below 64 KiB.
   */
  readonly bytesPerSecond: number
  /** True if the member has too much load, and no other member can take any of it. The fleet needs more members. */
  readonly isStranded: boolean
  /** If `isStranded` is true, the entity that causes the most load on this member. */
  readonly hottest?: string
  /** When the member last renewed its lease, in ms since 1970 by its own clock. */
  readonly heardAt?: number
  /** Why the member's drain makes no progress. Absent unless a drain is blocked. */
  readonly blocked?: string
  /**
   * For a draining member, the work that no other member takes, so that nobody serves it. The values are those of
   * `DrainResult.unserved`.
   */
  readonly unserved?: string
  /**
   * True if the member was decommissioned by a drain with `forGood`. Its state is `gone`, or will be unless the drain
   * is cancelled.
   */
  readonly isBarred?: true
  /**
   * The pending and the stuck messages in the member's partitions, as it has published them within the last 5 s. Absent
   * before its first report, if it takes no partitions, or if it is not known to be alive.
   */
  readonly messages?: MessageReport
}

export function vacantStatus(entity: EntityName): EntityStatus {
  return newWithJson<EntityFields>({ entity, state: 'vacant' })
}

/** The status of the row `rowName`, under the name `entity`. The two differ if the entity belongs to a partition. */
export function entityStatus(
  view: FleetView,
  rowName: EntityName,
  lease: LeadershipState,
  entity: EntityName = rowName,
): EntityStatus {
  const partition = partitionOfRow(rowName)
  const names = { entity, ...(partition !== undefined && { partition }) }
  const owner = ownerOf(view, rowName)
  if (owner === undefined) return newWithJson<EntityFields>({ ...names, state: 'vacant' })
  const row = view.entities.newest.get(rowName)?.row
  if (owner.member === undefined || row === undefined)
    return newWithJson<EntityFields>({ ...names, state: 'unreadable' })
  const address = view.members.newest.get(owner.member)?.row?.address
  return newWithJson<EntityFields>({
    ...names,
    // The owner holds no lease while it gets a new token. It still owns the entity, so do not report `vacant`.
    state: lease === 'vacant' ? 'unknown' : lease,
    owner: owner.member,
    ...(address !== undefined && { address }),
    term: owner.term,
    since: Number(row.since),
    ...(row.reason !== undefined && { reason: row.reason }),
  })
}

export function memberStatus(
  view: FleetView,
  memberId: MemberId,
  role: LeadershipStatus,
  isExpired: (other: MemberId) => boolean,
): MemberStatus {
  const row = view.members.newest.get(memberId)?.row
  const session = sessionOf(view, memberId)
  const state = isGone(view, memberId) ? 'gone' : memberState(row, role)
  const isAlive = state === 'live' || state === 'draining'
  const load = isAlive ? loadOf(view, memberId) : undefined
  const partitions = partitionsOwnedBy(view, memberId)
  const unserved = state === 'draining' ? unservedWork(view, memberId, isExpired) : undefined
  return {
    memberId,
    state,
    ...(row?.address !== undefined && { address: row.address }),
    ...(row?.location !== undefined && { location: row.location }),
    ...(row?.programVersion !== undefined && { version: row.programVersion }),
    ...(row?.shape !== undefined && { shape: row.shape }),
    weight: row?.weight ?? 1,
    owned: session === undefined ? 0 : (view.owned.get(session) ?? 0),
    ...(partitions !== undefined && { partitions }),
    load: utilisationOf(load),
    isSaturated: isAlive && row?.isSaturated === true,
    bytesPerSecond: load?.bytes ?? 0,
    isStranded: load?.stranded !== undefined,
    ...(load?.stranded !== undefined && { hottest: load.stranded }),
    ...(role.lease !== undefined && { heardAt: Number(role.lease.grantedAt) }),
    ...(isAlive && row?.blocked !== undefined && { blocked: row.blocked }),
    ...(unserved !== undefined && { unserved }),
    ...(isBarred(view, memberId) && { isBarred: true }),
    ...(load?.messages !== undefined && { messages: load.messages }),
  }
}

/** The state of an owner's lease. As for a member, the wall clock decides while the lease's age is unknown. */
export function ownerLeaseState({ state, lease, observedAt }: LeadershipStatus): LeadershipState {
  return state === 'unproven' && lease !== undefined && lease.deadline > observedAt ? 'held' : state
}

function memberState(row: MemberRow | undefined, role: LeadershipStatus): MemberStatus['state'] {
  if (!isLeaseRunning(role)) return role.state === 'expired' ? 'expired' : 'unproven'
  return row?.isDraining === true ? 'draining' : 'live'
}

// Unless a probe has dated the lease, it is `held` only once this process has seen a renewal. A new process has not.
// So a lease also counts as running if its deadline is still ahead by this process's wall clock.
export function isLeaseRunning({ state, lease, observedAt }: LeadershipStatus): boolean {
  return state === 'held' || (state !== 'expired' && lease !== undefined && lease.deadline > observedAt)
}
