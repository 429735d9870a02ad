/** Implements `Fleet.describe` and `Fleet.members`. Each call reads the newest rows and leases, and writes nothing. */
import { isCoordinationError } from '../../base/errors.js'
import {
  type ClientInternals,
  describeRole,
  readLateMarkers,
  readMissedRenewals,
  statusOf,
  undatedOf,
} from '../../client/internals.js'
import type { LeadershipStatus } from '../../election/status.js'
import { type EntityName, type FleetName, memberRole, parseEntityName, shardName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { describeTransactions } from '../../kafka/requests/describe-transactions.js'
import type { FleetLog } from '../log/fleet-log.js'
import type { LogSource } from '../log/log-source.js'
import { rowNameOf } from '../log/partitions.js'
import { isBarred } from '../log/requests.js'
import {
  type EntityStatus,
  entityStatus,
  type MemberStatus,
  memberStatus,
  ownerLeaseState,
  vacantStatus,
} from './status.js'

/** Parses the name of an entity, or of a shard as `/SET/NUMBER`. @throws `CONFIG` */
export function parseObservedName(fleet: FleetName, text: string): EntityName {
  const [, set, shard] = /^\/(.+)\/(\d{1,9})$/s.exec(text) ?? []
  return set === undefined ? parseEntityName(fleet, text) : shardName(fleet, set, Number(shard))
}

export async function describeEntity(
  client: ClientInternals,
  source: LogSource,
  entity: EntityName,
  deadline: Deadline,
): Promise<EntityStatus> {
  const log = await source.find(deadline.signal)
  if (log === undefined) return vacantStatus(entity)
  await log.readCommits(client.services.runtime, deadline)
  for (;;) {
    const row = rowNameOf(log.view, entity)
    const member = log.ownerOf(row)?.member
    if (member === undefined) return entityStatus(log.view, row, 'unknown', entity)
    const role = await describeRole(client.services, memberRole(source.fleet, member), deadline, client.leaseAges)
    if (log.ownerOf(row)?.member === member) return entityStatus(log.view, row, ownerLeaseState(role), entity)
  }
}

/** `ages` dates the leases, as in `describeRole`. A caller that decides by the state must pass none. */
export async function describeMembers(
  client: ClientInternals,
  source: LogSource,
  deadline: Deadline,
  ages?: ClientInternals['leaseAges'],
): Promise<readonly MemberStatus[]> {
  const log = await source.find(deadline.signal)
  if (log === undefined) return []
  const roles = await memberRoles(client, log, deadline, ages)
  const isExpired = (member: MemberId): boolean => roles.get(member)?.state === 'expired'
  return [...roles]
    .filter(([member]) => log.view.members.newest.has(member) || isBarred(log.view, member))
    .map(([member, role]) => memberStatus(log.view, member, role, isExpired))
}

/** The status of the role `FLEET/MEMBER` for each member and each decommissioned id, sorted by id. */
export async function memberRoles(
  { services }: ClientInternals,
  log: FleetLog,
  deadline: Deadline,
  ages?: ClientInternals['leaseAges'],
): Promise<ReadonlyMap<MemberId, LeadershipStatus>> {
  await log.readCommits(services.runtime, deadline)
  const { fleet, members, requests } = log.view
  const ids = [...new Set([...members.newest.keys(), ...requests.decommission.newest.keys()])].sort()
  if (ids.length === 0) return new Map()
  const roles = ids.map((member) => memberRole(fleet, member))
  const leases = await services.log(deadline)
  const readAt = services.runtime.monotonicNow()
  await leases.readAllToEnd(roles, deadline)
  await readLateMarkers(services, leases, roles, deadline)
  const lookups = await describeTransactions(services.cluster, roles, deadline, { retries: true })
  const lookedUp = ids.map((member) => {
    const role = memberRole(fleet, member)
    const lookup = lookups.get(role)
    if (isCoordinationError(lookup)) throw lookup
    if (lookup !== undefined) leases.applyLookup(role, lookup)
    return { member, role, lookup, authority: 'unknown' } as const
  })
  const instantFor = await readMissedRenewals(services.runtime, leases, roles, readAt, deadline)
  const known = lookedUp.map((one) => ({ ...one, state: leases.stateOf(one.role), at: instantFor(one.role) }))
  const endOf = await ages?.date(undatedOf(services, leases, known), deadline)
  return new Map(
    known.map((one) => [one.member, statusOf(services, leases, one.role, { ...one, leaseEnd: endOf?.(one.state) })]),
  )
}
