/**
 * Recognises a log by a batch that was read from it, its *landmark*: another batch at that offset proves another log.
 *
 * This stands in for topic ids (Metadata 10) and diverging epochs (Fetch 12). It proves nothing once compaction or
 * retention has removed the batch at that offset.
 */

import { nextBatchAt, type TopicPartition } from './at-leader.js'
import type { Cluster } from './cluster.js'
import type { Deadline } from './deadline.js'
import { OperatingFailure } from './failures.js'
import type { FetchedBatch } from './record-types.js'

export type Landmark = Pick<FetchedBatch, 'lastOffset' | 'producerId' | 'maxTimestamp'>

/** After a longer gap between two responses, the topic may have been made again and filled without a failed Fetch. */
export const unseenAfterMs = 1_000

/** A copy, which does not keep the batch's bytes alive. */
export function landmarkOf({ lastOffset, producerId, maxTimestamp }: Landmark): Landmark {
  return { lastOffset, producerId, maxTimestamp }
}

interface PartitionResponse {
  readonly ignoresLastFetchedEpoch?: true
  readonly batches: readonly Pick<FetchedBatch, 'partitionLeaderEpoch'>[]
}

/**
 * Whether the first batches after a break in the reading may be of another log although no response has said so.
 * A topic id rules out a new topic, and Fetch 12 reports a cut. Below that version only a newer epoch can hide a cut.
 */
export function needsLandmark(topicId: string | undefined, lastEpoch: number, response: PartitionResponse): boolean {
  if (topicId === undefined) return true
  const isNewerEpoch = lastEpoch >= 0 && (response.batches[0]?.partitionLeaderEpoch ?? -1) > lastEpoch
  return isNewerEpoch && response.ignoresLastFetchedEpoch === true
}

/** Whether another batch lies where the landmark was. Pass a failure to `checkRetriable`. */
export async function isDisplaced(
  cluster: Cluster,
  place: TopicPartition,
  { lastOffset, producerId, maxTimestamp }: Landmark,
  deadline: Deadline,
): Promise<boolean> {
  const next = await nextBatchAt(cluster, place, lastOffset, deadline)
  if (next.kind === 'withheld') throw new OperatingFailure(`Fetch returned no batch for offset ${lastOffset}`)
  if (next.kind !== 'found' || next.batch.baseOffset > lastOffset) return false
  const found = next.batch
  // Compaction keeps the last offset and the producer of a batch, but may remove its newest record.
  return found.lastOffset !== lastOffset || found.producerId !== producerId || found.maxTimestamp > maxTimestamp
}
