/**
 * Skips renewals that a later record replaces unread, so that a starting process need not decode a whole long log.
 *
 * The state of a role after a run of renewals is the state after the first and the last of them: in between, only their
 * times differ.
 */
import { hashOf, isSameBytes } from '../format/bytes.js'
import { isRenewal } from '../format/lease.js'
import type { LogRecord } from './record.js'

interface RenewalRun {
  readonly first: LogRecord
  /** The newest renewal, which has not been applied yet. */
  last: LogRecord | undefined
}

/**
 * Applies all records but the renewals between the first and the last of a run. Records of one key keep their order.
 * `apply` returns whether the record is a lease in which nothing is wrong, so that a run may begin with it.
 */
export function applyRuns(records: Iterable<LogRecord>, apply: (record: LogRecord) => boolean): void {
  /** By the hash of the key. A record of another key with the same hash ends the run, as any other record does. */
  const runs = new Map<number, RenewalRun>()
  for (const record of records) {
    const hash = record.key === null ? 0 : hashOf(record.key)
    const run = runs.get(hash)
    if (run !== undefined && isRenewalOf(run.first, record)) {
      run.last = record
      continue
    }
    if (run?.last !== undefined) apply(run.last)
    if (apply(record)) runs.set(hash, { first: record, last: undefined })
    else runs.delete(hash)
  }
  for (const { last } of runs.values()) if (last !== undefined) apply(last)
}

/** Whether `record` differs from `lease` in its times and its offset alone. */
function isRenewalOf(lease: LogRecord, record: LogRecord): boolean {
  return (
    record.producerId === lease.producerId &&
    record.producerEpoch === lease.producerEpoch &&
    record.transactional === lease.transactional &&
    isSame(lease.key, record.key) &&
    lease.value !== null &&
    record.value !== null &&
    isRenewal(lease.value, record.value) &&
    record.headers.length === lease.headers.length &&
    lease.headers.every(([name, value], index) => {
      const header = record.headers[index]
      return header !== undefined && header[0] === name && isSame(value, header[1])
    })
  )
}

function isSame(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === null || b === null ? a === b : isSameBytes(a, b)
}
