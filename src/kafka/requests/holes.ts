/**
 * Tells whether compaction has removed records from a part of a log.
 *
 * The cleaner removes a record in favour of a later one, which may lie behind the end that the reader asked for. A
 * reader that has met a hole lacks that key until it has read to a high watermark from after the hole was made (I12,
 * complete read).
 */
import type { EncodedBatch, FetchedBatch, Int64 } from './record-types.js'

/** Whether an offset from `position` to the end of the batches has no record. */
export function hasHoles(position: bigint, batches: readonly (FetchedBatch | EncodedBatch)[]): boolean {
  let next = position
  for (const batch of batches) {
    const { baseOffset, lastOffset } = batch
    if (baseOffset > next) return true
    if (
      'hasHoles' in batch ? batch.hasHoles : lacksRecords(batch.control, batch.records.length, lastOffset - baseOffset)
    )
      return true
    next = lastOffset + 1n
  }
  return false
}

/** Whether a batch of data has fewer records than offsets. `lastDelta` is its last offset minus its first. */
export function lacksRecords(control: FetchedBatch['control'], count: number, lastDelta: Int64): boolean {
  return control === undefined && count <= lastDelta
}
