/**
 * Keeps an observer from reporting an expiry by a reading that is older than the lease's end. A slow request may have
 * outlasted a lease, and the log then holds renewals that were not read yet.
 *
 * Call these functions after the roles' lookups were applied, because a lease does not count before that (I7, proven
 * lease). `readAt` is the monotonic time at which the last reading of the roles began.
 */
import { isPermanent } from '../../base/errors.js'
import { type Instant, instantOf, type Runtime } from '../../base/runtime.js'
import { endOf } from '../../election/lease-entry.js'
import type { Role } from '../../format/names.js'
import { type Deadline, withinTime } from '../../kafka/requests/deadline.js'
import { isOperatingFailure } from '../../kafka/requests/failures.js'
import type { CoordinationLog } from '../../topics/coordination-log.js'

/** Those of the roles whose leases have ended since `readAt`. */
export function endedSince(runtime: Runtime, log: CoordinationLog, roles: readonly Role[], readAt: number): Role[] {
  const now = runtime.monotonicNow()
  return roles.filter((role) => {
    const lease = log.stateOf(role)?.lease
    // A holder that has exited renews no more.
    if (lease?.kind !== 'lease' || lease.exit !== undefined) return false
    const end = endOf(lease, undefined)
    return readAt < end && end <= now
  })
}

/**
 * Reads those roles again whose leases have ended since `readAt`. Returns the instant of each role's status. That lies
 * before this reading unless a newer lease has arrived, because another role's lease may have ended during it.
 */
export async function readMissedRenewals(
  runtime: Runtime,
  log: CoordinationLog,
  roles: readonly Role[],
  readAt: number,
  deadline: Deadline,
): Promise<(role: Role) => Instant> {
  const before = instantOf(runtime)
  const ended = endedSince(runtime, log, roles, readAt)
  if (ended.length > 0) {
    // A broker that does not respond must not fail a call that has its result.
    const within = { ...deadline, expiresAt: (before.monotonic + deadline.expiresAt) / 2 }
    await withinTime(runtime, log.readAllToEnd(ended, deadline), within).catch((error: unknown) => {
      deadline.signal?.throwIfAborted()
      if (isPermanent(error) || !isOperatingFailure(error)) throw error
    })
  }
  return (role) => ((log.stateOf(role)?.lease?.receivedAt ?? 0) > before.monotonic ? instantOf(runtime) : before)
}
