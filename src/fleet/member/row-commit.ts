/** Writes rows to a fleet's log in a transaction that holds nothing else. */
import type { Runtime } from '../../base/runtime.js'
import type { Term } from '../../client/internals.js'
import type { ProducedRecord } from '../../cluster/connection.js'
import { Withdrawn } from '../../table/claims.js'
import { hasHangingRows } from '../../table/judge.js'
import type { FleetLog } from '../log/fleet-log.js'

export interface RowPlace {
  readonly log: FleetLog
  readonly runtime: Runtime
  readonly requestTimeoutMs: number
}

export interface RowCommit {
  /** Builds the rows. Called when the transaction has begun. */
  records(): readonly ProducedRecord[]
  /** Called when the log was read up to the last row. The transaction is aborted if it throws. */
  check?(): void
}

/** Commits rows and waits until the view shows them, which is after their marker. Returns the last offset. */
export async function commitRows(place: RowPlace, roleTerm: Term, rows: RowCommit): Promise<bigint> {
  const { log, runtime, requestTimeoutMs } = place
  const { producerId, offset } = await transactRows(place, roleTerm, rows)
  try {
    await log.readMarker(producerId, offset, { expiresAt: runtime.monotonicNow() + requestTimeoutMs })
  } catch (error) {
    // The outcome is unknown. Give up the term: the next mint ends the transaction, so the log is reliable again.
    roleTerm.abandonInDoubt(`the marker of its rows in ${log.topic}-${log.partition} was not read`, error)
    throw error
  }
  return offset
}

/** Appends rows, reads up to them, and commits. If earlier own rows lack their marker, aborts and retries. */
export async function transactRows(
  place: RowPlace,
  roleTerm: Term,
  rows: RowCommit,
): Promise<{ readonly producerId: bigint; readonly offset: bigint }> {
  const { log, runtime, requestTimeoutMs } = place
  const { topic, partition } = log
  let isBehindHanging = false
  try {
    return await roleTerm.runTransaction(async (transaction, deadline) => {
      const { producerId } = transaction
      const [offsets = []] = await transaction.send([{ topic, partition, records: rows.records() }], deadline)
      const offset = offsets.at(-1) ?? -1n
      const expiresAt = Math.min(deadline.expiresAt, runtime.monotonicNow() + requestTimeoutMs)
      await log.readTo(offset, { ...deadline, expiresAt })
      isBehindHanging = hasHangingRows(log.openRows(), producerId, offsets[0] ?? -1n)
      if (isBehindHanging) throw new Withdrawn()
      rows.check?.()
      return { producerId, offset }
    })
  } catch (error) {
    if (!isBehindHanging) throw error
    return await transactRows(place, roleTerm, rows)
  }
}
