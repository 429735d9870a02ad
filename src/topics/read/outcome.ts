/**
 * Finds the outcome of a record whose transaction was not seen to end, from the marker behind it in the partition.
 *
 * It waits for the marker and does nothing to get one: an epoch bump of the transactional id ends the transaction, and
 * so does the coordinator in time.
 */

import { fetchAt, readingOf, type TopicPartition } from '../../kafka/requests/at-leader.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { type Deadline, isPast, pause } from '../../kafka/requests/deadline.js'
import { checkRetriable, OperatingFailure } from '../../kafka/requests/failures.js'
import type { FetchedBatch } from '../../kafka/requests/record-types.js'
import { backoffMs } from '../../kafka/requests/retry.js'

/** A record that was appended within a transaction. */
export interface AppendedRecord extends TopicPartition {
  readonly offset: bigint
  readonly producerId: bigint
  readonly producerEpoch: number
}

export type TransactionOutcome = 'committed' | 'aborted'

/**
 * @throws `UNAUTHORIZED` without READ on the topic; the signal's reason; OperatingFailure if the marker is lost, or was
 *   not read in time.
 */
export async function outcomeOf(
  cluster: Cluster,
  record: AppendedRecord,
  deadline: Deadline,
): Promise<TransactionOutcome> {
  const { runtime } = cluster
  let position = record.offset + 1n
  for (let attempt = 0; !isPast(runtime, deadline); attempt++) {
    const batches = await fetchAt(cluster, record, position, deadline).catch((error: unknown) => {
      checkRetriable(error, readingOf(record))
      return []
    })
    for (const batch of batches) {
      const isMarker = batch.control === 'commit' || batch.control === 'abort'
      if (isMarker && batch.producerId === record.producerId && batch.lastOffset >= position) {
        return outcomeBy(batch, record)
      }
      if (batch.lastOffset >= position) position = batch.lastOffset + 1n
    }
    if (batches.length > 0) attempt = 0
    else await pause(runtime, backoffMs(runtime, attempt), deadline)
  }
  const { topic, partition, offset } = record
  throw new OperatingFailure(`timed out reading the transaction marker after offset ${offset} of ${topic}-${partition}`)
}

/**
 * A transaction's own marker has the epoch of its records or the next one (KIP-890, or an abort by an epoch bump). A
 * later marker decides the records of this partition too, but the transaction may have ended the other way in its other
 * partitions.
 */
function outcomeBy(
  marker: FetchedBatch,
  { topic, partition, offset, producerEpoch }: AppendedRecord,
): TransactionOutcome {
  if (marker.producerEpoch <= producerEpoch + 1) return marker.control === 'commit' ? 'committed' : 'aborted'
  throw new OperatingFailure(`the transaction at offset ${offset} of ${topic}-${partition} has no marker of its own`)
}
