/** For how long a role had no leader, as the member that won it saw that. */
import type { LeaseEntry } from '../../election/lease-entry.js'
import type { Receipt } from '../../election/receipt.js'
import type { AcquireSplit } from '../../telemetry/diagnostics.js'

/** `last` is the last record of the term before. A member that registered after it has no time: nobody may have wanted the role for days. */
export function takeOverTime(
  last: LeaseEntry | undefined,
  registration: Receipt | undefined,
  now: number,
): Pick<AcquireSplit, 'handoverMs' | 'failoverMs'> {
  if (last === undefined || registration === undefined || last.offset < registration.offset) return {}
  const ms = now - last.receivedAt
  return last.kind === 'tombstone' ? { handoverMs: ms } : { failoverMs: ms }
}
