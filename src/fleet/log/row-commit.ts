/** Writes rows to a fleet's log in a transaction that holds no records of users. */
import type { Term } from '../../client/internals.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { cappedAt } from '../../kafka/requests/deadline.js'
import type { ProducedRecord } from '../../kafka/requests/record-types.js'
import type { PartitionRecords } from '../../kafka/requests/transaction.js'
import { Withdrawn } from '../../topics/table/claims.js'
import { hasHangingRows } from '../../topics/table/judge.js'
import type { FleetLog } from './fleet-log.js'

export interface RowPlace {
  readonly log: FleetLog
  readonly cluster: Cluster
}

export interface RowCommit {
  /** Builds the rows. Called when the transaction has begun. */
  records(): readonly ProducedRecord[]
  /** Called after the rows were read back from the log, before the commit. If it throws, the transaction is aborted. */
  check?(producerId: bigint): void
  /** Builds records for other topics, which commit with the rows. Called when `check` has passed. */
  guarded?(): readonly PartitionRecords[]
}

/** Commits rows, and waits until this process has read the commit from the log. Returns the last row's offset. */
export async function commitRows(place: RowPlace, roleTerm: Term, rows: RowCommit): Promise<bigint> {
  const { log, cluster } = place
  const { producerId, offset } = await transactRows(place, roleTerm, rows)
  try {
    await log.readMarker(producerId, offset, cluster.deadline(1))
  } catch (error) {
    // The commit marker was not read, so this process's view of the log may lack these rows. End the role's term, so
    // that no write relies on that view. The next term reads the log to its end before it writes.
    roleTerm.abandonInDoubt(`the commit marker of its records in ${log.topic}-${log.partition} was not read`, error)
    throw error
  }
  return offset
}

/**
 * Appends rows, reads the log up to them, and commits. The log may show older rows of this producer whose commit or
 * abort marker Kafka has lost. A commit would commit those too, so this aborts, which discards them, and retries.
 */
export async function transactRows(
  place: RowPlace,
  roleTerm: Term,
  rows: RowCommit,
): Promise<{ readonly producerId: bigint; readonly offset: bigint }> {
  const { log, cluster } = place
  const { topic, partition } = log
  let isBehindHanging = false
  try {
    return await roleTerm.producer.runTransaction(async (transaction, deadline) => {
      const { producerId } = transaction
      const [offsets = []] = await transaction.send([{ topic, partition, records: rows.records() }], deadline)
      const offset = offsets.at(-1) ?? -1n
      await log.readTo(offset, cappedAt(deadline, cluster.deadline(1)))
      isBehindHanging = hasHangingRows(log.openRows(), producerId, offsets[0] ?? -1n)
      if (isBehindHanging) throw new Withdrawn()
      rows.check?.(producerId)
      if (rows.guarded !== undefined) await transaction.send(rows.guarded(), deadline)
      return { producerId, offset }
    })
  } catch (error) {
    if (!isBehindHanging) throw error
    return await transactRows(place, roleTerm, rows)
  }
}
