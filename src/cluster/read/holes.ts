/**
 * Tells whether compaction has removed records from a part of a log.
 *
 * The cleaner removes a record in favour of a later one, which may lie behind the end that the reader asked for. A reader
 * that has met a hole lacks that key until it has read to a high watermark from after the hole was made (I12).
 */
import type { FetchedBatch } from '../connection.js'

/** Whether an offset from `position` to the end of the batches has no record. */
export function hasHoles(position: bigint, batches: readonly FetchedBatch[]): boolean {
  let next = position
  for (const { baseOffset, lastOffset, control, records } of batches) {
    if (baseOffset > next || (control === undefined && records.length <= lastOffset - baseOffset)) return true
    next = lastOffset + 1n
  }
  return false
}
