/** Finds the roles `FLEET/MEMBER` that dead processes have left in the coordination topic, and removes them. */
import { isCoordinationError } from '../../base/errors.js'
import { maxOf } from '../../base/extremes.js'
import { expiryOf } from '../../election/lease-entry.js'
import { needsLookup } from '../../election/role-state.js'
import { holderOf } from '../../election/succession.js'
import { memberRole } from '../../format/fleet/names.js'
import { type MemberId, parseRole } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { describeTransactions } from '../../kafka/requests/describe-transactions.js'
import { isFencedFailure } from '../../kafka/requests/transaction.js'
import { sessionOf } from '../log/fleet-view.js'
import { type FleetLogs, takeDown } from './take-down.js'

/**
 * A lease record counts only if it was written with the producer id of the peer's transactional id. The log does not
 * show whose an id is, so this asks the broker (DescribeTransactions) about each id that has not been seen before.
 */
export async function confirmNewTokens(
  { services, log, coordination }: FleetLogs,
  peers: readonly MemberId[],
  deadline: Deadline,
  how?: { readonly retries: boolean },
): Promise<void> {
  const wanted = peers
    .map((peer) => memberRole(log.view.fleet, peer))
    .filter((role) => {
      const state = coordination.stateOf(role)
      return state !== undefined && needsLookup(state)
    })
  if (wanted.length === 0) return
  for (const [role, lookup] of await describeTransactions(services.cluster, wanted, deadline, how)) {
    if (!isCoordinationError(lookup)) coordination.applyLookup(parseRole(role), lookup)
  }
}

/**
 * The ids that have registered for their role but have no row in the fleet's log, because their `join` has not got that
 * far. A user's own role with the fleet's prefix is left out, since its members have other ids than its name gives.
 */
export async function unjoinedIds(logs: FleetLogs, deadline: Deadline): Promise<readonly MemberId[]> {
  const { log, coordination } = logs
  await Promise.all([coordination.readAllToEnd(undefined, deadline), log.readToEnd(deadline)])
  const ids = coordination.knownRoles().flatMap((role) => {
    const [first, ...others] = coordination.stateOf(role)?.registrations ?? []
    if (first === undefined || others.length > 0 || role !== `${log.view.fleet}/${first.member}`) return []
    const row = log.view.members.newest.get(first.member)
    return row === undefined || row.row?.isGone === true ? [first.member] : []
  })
  await confirmNewTokens(logs, ids, deadline, { retries: true })
  return ids.filter((id) => {
    const state = coordination.stateOf(memberRole(log.view.fleet, id))
    return state !== undefined && (holderOf(state)?.member ?? id) === id
  })
}

/**
 * The monotonic time from which the member counts as dead: its lease has expired, and it has not registered for a lease
 * length. A live member has no lease for a moment, so one without a lease gets a lease length from `seenAt`.
 */
export function deadFrom({ services, log, coordination }: FleetLogs, member: MemberId, seenAt: number): number {
  const { leaseMs } = services.settings.policy
  const state = coordination.stateOf(memberRole(log.view.fleet, member))
  if (state === undefined || needsLookup(state)) return Number.POSITIVE_INFINITY
  const registered = state.registrations.map(({ receivedAt }) => receivedAt + leaseMs)
  return maxOf(registered, expiryOf(state.lease, undefined, leaseMs) ?? seenAt + leaseMs)
}

/** Removes the member if it is dead and has begun no other session. Resolves with whether it was removed. */
export function removeIfDead(logs: FleetLogs, member: MemberId, seenAt: number, deadline: Deadline): Promise<boolean> {
  const { services, log } = logs
  const session = sessionOf(log.view, member)
  const isDead = (): boolean =>
    sessionOf(log.view, member) === session && deadFrom(logs, member, seenAt) <= services.runtime.monotonicNow()
  // A refused token means that the member has restarted, or that another process removes it.
  return takeDown(logs, member, isDead, deadline).catch((error: unknown) => {
    if (isFencedFailure(error)) return false
    throw error
  })
}
