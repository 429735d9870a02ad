/** Keeps an observer from reporting an expiry by a reading that is older than the lease's end. */
import { endOf } from '../../election/lease-entry.js'
import type { Role } from '../../format/names.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { Services } from '../../services/services.js'
import type { CoordinationLog } from '../../topics/coordination-log.js'

/**
 * Reads those roles again whose leases have ended since `readAt`, the monotonic time at which their last reading
 * began. A slow request may have outlasted a lease, and the log then holds renewals that were not read yet.
 *
 * Call it after the roles' lookups were applied, because a lease does not count before that (I7, proven lease).
 */
export async function readMissedRenewals(
  { runtime }: Services,
  log: CoordinationLog,
  roles: readonly Role[],
  readAt: number,
  deadline: Deadline,
): Promise<void> {
  const now = runtime.monotonicNow()
  const ended = roles.filter((role) => {
    const lease = log.stateOf(role)?.lease
    // A holder that has exited renews no more.
    if (lease?.kind !== 'lease' || lease.exit !== undefined) return false
    const end = endOf(lease, undefined)
    return readAt < end && end <= now
  })
  if (ended.length > 0) await log.readAllToEnd(new Set(ended), deadline)
}
