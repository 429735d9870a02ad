/** The sizes of records, their division into batches, and the sequence numbers of those. Pure. */
import type { ProducedRecord } from './connection.js'

/** Sequence numbers wrap from 2^31 - 1 to 0. */
export function nextSequence(base: number, count: number): number {
  return (base + count) % 2 ** 31
}

/** About what a record takes in a batch, in bytes; never less. */
export function recordBytes(record: ProducedRecord): number {
  let bytes = 32 + (record.key?.length ?? 0) + (record.value?.length ?? 0)
  for (const [key, value] of record.headers) bytes += 10 + key.length * 3 + (value?.length ?? 0)
  return bytes
}

export function bytesOf(records: readonly ProducedRecord[]): number {
  return records.reduce((bytes, record) => bytes + recordBytes(record), 0)
}

/** Divides records into batches of at most `limit` bytes. A record that is larger has a batch of its own. */
export function inBatches(records: readonly ProducedRecord[], limit: number): (readonly ProducedRecord[])[] {
  const batches: ProducedRecord[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const record of records) {
    const size = recordBytes(record)
    bytes += size
    if (bytes > limit) {
      batches.push([])
      bytes = size
    }
    batches.at(-1)?.push(record)
  }
  return batches
}
