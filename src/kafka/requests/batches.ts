/** The sizes of records, their division into batches, and the sequence numbers of those. Pure. */

import { splitBySize } from '../../base/split-by-size.js'
import type { ProducedBatch, ProducedRecord } from './record-types.js'

/** Sequence numbers wrap from 2^31 - 1 to 0. */
export function nextSequence(base: number, count: number): number {
  return (base + count) % 2 ** 31
}

/** A record takes at most so many bytes in a batch beside its key, value and headers. */
export const recordOverheadBytes = 32

/** About what a record takes in a batch, in bytes; never less. */
export function recordBytes({ key, value, headers }: ProducedRecord): number {
  let bytes = recordOverheadBytes + (key?.length ?? 0) + (value?.length ?? 0)
  for (const [name, content] of headers) bytes += 10 + name.length * 3 + (content?.length ?? 0)
  return bytes
}

export function bytesOf(records: readonly ProducedRecord[]): number {
  return records.reduce((bytes, record) => bytes + recordBytes(record), 0)
}

export function recordCountOf(batch: ProducedBatch): number {
  return batch.encoded?.count ?? batch.records.length
}

export function batchBytesOf(batch: ProducedBatch): number {
  return batch.encoded?.length ?? bytesOf(batch.records)
}

/** Divides records into batches of at most `limit` bytes. A record that is larger has a batch of its own. */
export function inBatches(records: readonly ProducedRecord[], limit: number): (readonly ProducedRecord[])[] {
  return splitBySize(records, limit, recordBytes)
}
