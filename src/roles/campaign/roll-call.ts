/**
 * Finds out whether a member of a role's queue is alive, before `forget` leads the role.
 *
 * A missed challenge time does not prove a death: each member computes that time with its own lease and stagger, and
 * the log has neither. But a live standby whose registration is removed registers again at once.
 */
import { waitAtMost } from '../../base/runtime.js'
import { holderHasReturned } from '../../election/head-start.js'
import { seenAt } from '../../election/receipt.js'
import { type RegistrationEntry, type RoleState, registrationOf } from '../../election/role-state.js'
import { holderOf, roster } from '../../election/succession.js'
import type { MemberId, Role } from '../../format/names.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import type { ClientServices } from '../../services/services.js'
import type { CoordinationLog } from '../../topics/coordination-log.js'
import { registrationTombstone } from '../../topics/coordination-records.js'

/** A standby gets this long to register again, even if the caller's own timeouts are shorter. */
const shortestWaitMs = 5_000
/** After each removal, the next standby gets this long to take the role, so that the order of the queue holds. */
const longestGapMs = 500

/**
 * The other members that may wait for the role, in their order. The holder of an expired lease comes last. With nobody
 * ahead of it, it would have taken the role back, so it does not count then.
 */
export function othersInQueue(state: RoleState | undefined, self: MemberId): readonly RegistrationEntry[] {
  if (state === undefined) return []
  const standbys = roster(state).flatMap(({ memberId, registration }) => (memberId === self ? [] : [registration]))
  const holder = holderOf(state)
  if (holder === undefined || holder.member === self) return standbys
  return standbys.length > 0 || holderHasReturned(state) ? [...standbys, holder] : []
}

/**
 * Since when the only other member of the queue has been first in line for a vacant role, in monotonic ms. It may then
 * challenge at once, whatever the member's lease and stagger are. Infinity if there is no such member.
 */
function soleStandbyFirstInLineSince(state: RoleState | undefined, self: MemberId): number {
  const [only, ...more] = othersInQueue(state, self)
  const own = state && registrationOf(state, self)
  const lease = state?.lease
  const isFirst = only !== undefined && own !== undefined && more.length === 0 && only.offset < own.offset
  if (!isFirst || (lease !== undefined && lease.kind !== 'tombstone')) return Number.POSITIVE_INFINITY
  return Math.max(seenAt(only, own), seenAt(lease ?? only, own))
}

/**
 * Removes the other members' registrations one by one, and resolves with true if a member registers or writes
 * a lease. `news` resolves at the role's next record, or when the signal aborts.
 *
 * @throws the failures of the cluster; the signal's reason.
 */
export async function findsLiveMember(
  { cluster, runtime, settings }: ClientServices,
  log: CoordinationLog,
  role: Role,
  signal: AbortSignal,
  news: () => Promise<void>,
): Promise<boolean> {
  const queue = othersInQueue(log.stateOf(role), settings.memberId)
  const known = new Set(log.stateOf(role)?.registrations.map(({ offset }) => offset))
  const lastLease = log.newestLeaseOffset(role)
  const hasNewLease = (): boolean => log.newestLeaseOffset(role) !== lastLease
  const hasSignOfLife = (): boolean =>
    hasNewLease() || log.stateOf(role)?.registrations.some(({ offset }) => !known.has(offset)) === true
  const waitFor = async (isDone: () => boolean, until: number): Promise<void> => {
    while (!isDone() && runtime.monotonicNow() < until) {
      signal.throwIfAborted()
      await waitAtMost(runtime, until - runtime.monotonicNow(), news())
    }
  }
  const fullWaitMs = Math.max(shortestWaitMs, settings.requestTimeoutMs)
  const missedMs = runtime.monotonicNow() - soleStandbyFirstInLineSince(log.stateOf(role), settings.memberId)
  // A member that was first in line for a whole lease and did not challenge needs no more time.
  const waitMs = missedMs > Math.max(fullWaitMs, settings.policy.leaseMs) ? longestGapMs : fullWaitMs
  const gapMs = Math.min(longestGapMs, waitMs / queue.length)
  const [topic, partition] = [settings.topic, log.partitionOf(role)]
  for (const entry of queue) {
    const records = [registrationTombstone(role, entry.member, runtime)]
    const what = `the removal of member '${entry.member}' from the queue`
    await appendPlain(cluster, what, [{ topic, partition, records }], cluster.deadline(2, signal))
    const removedAt = runtime.monotonicNow()
    await waitFor(hasSignOfLife, removedAt + (entry === queue.at(-1) ? waitMs : gapMs))
    await log.readToEnd(role, cluster.deadline(2, signal))
    if (!hasSignOfLife()) continue
    // The sign may come from another `forget`, while a removed standby is still on its way back. If this call left
    // the queue now, either call could find it empty.
    await waitFor(hasNewLease, removedAt + waitMs)
    return true
  }
  return false
}
