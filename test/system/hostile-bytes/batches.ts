/** Record batches with any content, also such as no producer writes. */
import { type TimedRecord, timedRecord } from '../../../src/consumer/fetch/taking.js'
import type { EncodedBatch } from '../../../src/kafka/requests/record-types.js'
import { attributesAt } from '../../../src/kafka/wire/bytes/batch-header.js'
import { encodedBatches } from '../../../src/kafka/wire/bytes/encoded-batches.js'
import { encodeBatch, sealBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { headerLength } from '../../../src/kafka/wire/bytes/record-buffer.js'

export const codecNames = ['uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'] as const

/** An uncompressed batch of `count` equal records, each with so many empty headers. */
export function batchOf(count: number, value: Buffer, headers = 0): Buffer {
  const record = { key: null, value, headers: Array(headers).fill(['', null]), timestamp: 7n }
  const records = Array(count).fill(record)
  return encodeBatch({ producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false, records })
}

export function packed(batch: Buffer, codec: (typeof codecNames)[number], pack: (records: Buffer) => Buffer): Buffer {
  const bytes = Buffer.concat([batch.subarray(0, headerLength), pack(batch.subarray(headerLength))])
  bytes.writeInt16BE(codecNames.indexOf(codec), attributesAt)
  return sealBatch(bytes)
}

export async function recordsOf(batches: readonly EncodedBatch[]): Promise<TimedRecord[]> {
  const records: TimedRecord[] = []
  for (const { committed } of batches)
    (await committed?.decode())?.readInto({ add: (...fields) => records.push(timedRecord(...fields)) > 0 })
  return records
}

/** Every record of the batches, as the reader of users' topics decodes them. */
export async function usersRecords(bytes: Buffer): Promise<TimedRecord[]> {
  return await recordsOf(encodedBatches(bytes))
}

/** The records of the batches twice over, as the reader decodes a run of small batches. */
export async function recordsOfRun(bytes: Buffer): Promise<TimedRecord[]> {
  return await recordsOf(encodedBatches(Buffer.concat([bytes, bytes]), { maxRunBytes: 2 * bytes.length }))
}

/** A frame of zstd (RFC 8878) that stores `content` as it is, in blocks of `blockBytes`. */
export function zstdFrame(content: Buffer): Buffer {
  const windowLog = 17
  const blockBytes = 2 ** windowLog
  const parts: Buffer[] = [Buffer.of(0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3)]
  for (let at = 0; at < content.length; at += blockBytes) {
    const block = content.subarray(at, at + blockBytes)
    const header = (block.length << 3) | Number(at + blockBytes >= content.length)
    parts.push(Buffer.of(header, header >> 8, header >> 16), block)
  }
  return Buffer.concat(parts)
}
