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
 * Reads those roles again whose leases have ended since `readAt`. Returns the instant of each role's status: the last
 * one for which the role's reading can vouch.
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
  const unread = new Set(ended.length === 0 || (await tryToRead(runtime, log, ended, deadline)) ? [] : ended)
  return (role) => {
    const receivedAt = log.stateOf(role)?.lease?.receivedAt ?? readAt
    if (receivedAt > before.monotonic) return instantOf(runtime)
    // Not now, because the lease may have ended while other roles were read.
    if (!unread.has(role)) return before
    const monotonic = Math.max(readAt, receivedAt)
    return { monotonic, wall: Math.round(before.wall - (before.monotonic - monotonic)) }
  }
}

/** It takes at most half of the remaining time, because a silent broker must not fail a call that has its result. */
async function tryToRead(runtime: Runtime, log: CoordinationLog, roles: Role[], deadline: Deadline): Promise<boolean> {
  const within = { ...deadline, expiresAt: (runtime.monotonicNow() + deadline.expiresAt) / 2 }
  try {
    await withinTime(runtime, log.readAllToEnd(roles, deadline), within)
    return true
  } catch (error) {
    deadline.signal?.throwIfAborted()
    if (isPermanent(error) || !isOperatingFailure(error)) throw error
    return false
  }
}
