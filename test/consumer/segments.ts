/** What a broker has on its disk, read without a client. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface StoredBatch {
  readonly firstOffset: number
  readonly nextOffset: number
  readonly bytes: number
  readonly records: number
  /** 0 for none, then gzip, snappy, lz4 and zstd. */
  readonly codec: number
  readonly producerId: bigint
  readonly kind: 'plain' | 'transactional' | 'commit' | 'abort' | 'emptied marker'
}

/** The names of a partition's segments, oldest first. Each begins with its first offset. */
export function segmentsIn(partitionFolder: string): readonly string[] {
  return readdirSync(partitionFolder)
    .filter((name) => name.endsWith('.log'))
    .sort()
}

export function batchesIn(partitionFolder: string): readonly StoredBatch[] {
  const log = Buffer.concat(segmentsIn(partitionFolder).map((name) => readFileSync(join(partitionFolder, name))))
  const batches: StoredBatch[] = []
  for (let start = 0; start < log.length; ) {
    const batch = log.subarray(start, start + 12 + log.readInt32BE(start + 8))
    const firstOffset = Number(batch.readBigInt64BE(0))
    batches.push({
      firstOffset,
      nextOffset: firstOffset + batch.readInt32BE(23) + 1,
      bytes: batch.length,
      records: batch.readInt32BE(57),
      codec: batch.readInt16BE(21) & 7,
      producerId: batch.readBigInt64BE(43),
      kind: kindOf(batch),
    })
    start += batch.length
  }
  return batches
}

function kindOf(batch: Buffer): StoredBatch['kind'] {
  const attributes = batch.readInt16BE(21)
  if ((attributes & 0x20) === 0) return (attributes & 0x10) === 0 ? 'plain' : 'transactional'
  if (batch.readInt32BE(57) === 0) return 'emptied marker'
  // A marker's type is the end of its key. A value of six bytes, its length and a count of headers follow.
  return batch.readInt16BE(batch.length - 10) === 0 ? 'abort' : 'commit'
}
