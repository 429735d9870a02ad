/**
 * Completes a read of the coordination log with the commits that Kafka had acknowledged before it. The coordinator
 * acknowledges a commit before it writes the marker, so the end of the log can lack that marker.
 */
import { isCoordinationError } from '../base/errors.js'
import type { Role } from '../format/names.js'
import { type Deadline, pause } from '../kafka/requests/deadline.js'
import { describeTransactions } from '../kafka/requests/describe-transactions.js'
import { backoffMs, concurrentTransactionsDelayMs } from '../kafka/requests/retry.js'
import type { Services } from '../services/services.js'
import type { CoordinationLog } from '../topics/coordination-log.js'
import { wedgedAfterMs } from './term-errors.js'

/** Call it after a read to the end. It sends no request unless a lease record of these roles lacks its marker. */
export async function readLateMarkers(
  { cluster, runtime }: Services,
  log: CoordinationLog,
  roles: readonly Role[],
  deadline: Deadline,
): Promise<void> {
  const startedAt = runtime.monotonicNow()
  // An operator must still be able to describe a wedged role.
  const giveUpAt = startedAt + Math.min(wedgedAfterMs, (deadline.expiresAt - startedAt) / 2)
  let open = roles.flatMap((role) => log.leaseOffsetsWithoutMarker(role).map((offset) => ({ role, offset })))
  for (let failures = 0, busy = 0; open.length > 0; ) {
    const withoutMarker = [...new Set(open.map(({ role }) => role))]
    const lookups = await describeTransactions(cluster, withoutMarker, deadline)
    // In any other state than PrepareCommit, each acknowledged commit has its markers.
    await log.readAllToEnd(withoutMarker, deadline)
    open = open.filter(({ role, offset }) => {
      const lookup = lookups.get(role)
      // A coordinator that loads or moves gives no lookup, and may still owe the marker.
      const mayBeLate = lookup === undefined || (!isCoordinationError(lookup) && lookup.state === 'PrepareCommit')
      return mayBeLate && log.leaseOffsetsWithoutMarker(role).includes(offset)
    })
    if (open.length === 0 || runtime.monotonicNow() >= giveUpAt) return
    // Quick repetitions help a coordinator that writes markers, but each would dial a crashed one again.
    const hasResponse = open.every(({ role }) => lookups.has(role))
    const delayMs = hasResponse ? concurrentTransactionsDelayMs(busy++) : backoffMs(runtime, failures++)
    await pause(runtime, delayMs, { ...deadline, expiresAt: giveUpAt })
  }
}
