/**
 * Finds the outcome of a record whose transaction was not seen to end, from the marker behind it in the partition.
 *
 * It waits for the marker and does nothing to get one: a mint of the transactional id ends the transaction, and so does the coordinator in time.
 */
import type { FetchedBatch } from '../connection.js'
import { type Deadline, isPast, pause } from '../deadline.js'
import { checkRetriable, OperatingFailure } from '../failures.js'
import type { ClusterAccess } from '../metadata.js'
import { backoffMs } from '../retry.js'
import { fetchAt, readingOf, type TopicPartition } from './at-leader.js'

/** A record that was appended within a transaction. */
export interface AppendedRecord extends TopicPartition {
  readonly offset: bigint
  readonly producerId: bigint
  readonly producerEpoch: number
}

export type Outcome = 'committed' | 'aborted'

/** @throws `UNAUTHORIZED` without READ on the topic; the signal's reason; OperatingFailure if the marker was not read in time. */
export async function outcomeOf(
  dependencies: ClusterAccess,
  record: AppendedRecord,
  deadline: Deadline,
): Promise<Outcome> {
  const { runtime } = dependencies
  let position = record.offset + 1n
  for (let attempt = 0; !isPast(runtime, deadline); attempt++) {
    const batches = await fetchAt(dependencies, record, position, deadline).catch((error: unknown) => {
      checkRetriable(error, readingOf(record))
      return []
    })
    for (const batch of batches) {
      const isMarker = batch.control === 'commit' || batch.control === 'abort'
      if (isMarker && batch.producerId === record.producerId && batch.lastOffset >= position) {
        return isCommitOf(record, batch) ? 'committed' : 'aborted'
      }
      if (batch.lastOffset >= position) position = batch.lastOffset + 1n
    }
    if (batches.length > 0) attempt = 0
    else await pause(runtime, backoffMs(runtime, attempt), deadline)
  }
  const { topic, partition, offset } = record
  throw new OperatingFailure(`the marker behind offset ${offset} of ${topic}-${partition} was not read in time`)
}

/** On transaction version 2 the marker of a commit carries the epoch after that of the records (KIP-890). */
function isCommitOf({ producerEpoch }: AppendedRecord, { control, producerEpoch: marker }: FetchedBatch): boolean {
  return control === 'commit' && marker <= producerEpoch + 1
}
