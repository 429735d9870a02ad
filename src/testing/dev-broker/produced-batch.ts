/**
 * Decodes the record batch that a Produce request carries for one partition, and checks its bytes.
 *
 * A bad batch gives Kafka's error code and never throws. The cluster checks sequence numbers and epochs.
 */
import zlib from 'node:zlib'
import { thrownMessage } from '../../base/errors.js'
import type { ProducedBatch, ProducedRecord, RecordHeader } from '../../kafka/requests/record-types.js'
import { crc32c } from '../../kafka/wire/bytes/crc32c.js'
import {
  type CountEntries,
  type Decompressed,
  entryCounter,
  memoryOf,
  withoutChunk,
} from '../../kafka/wire/bytes/decompression.js'
import { MalformedError, Reader } from '../../kafka/wire/bytes/reader.js'
import { readBytes } from '../../kafka/wire/bytes/record-reading.js'
import { code } from '../memory/codes.js'
import { attributeBits, batchLayout } from './batch-layout.js'

/** A batch, or the error code and the reason for which it is refused. */
export type BatchOrRefusal = { readonly batch: ProducedBatch } | { readonly errorCode: number; readonly reason: string }

type Decompress = (bytes: Buffer, options: { readonly maxOutputLength: number }) => Buffer

/** By the number in a batch's attributes. Node.js has zstd from 22.15 and 23.8 on. */
const codecs: readonly { readonly name: string; readonly decompress?: Decompress | undefined }[] = [
  { name: 'none', decompress: (bytes) => bytes },
  { name: 'gzip', decompress: zlib.gunzipSync },
  { name: 'snappy' },
  { name: 'lz4' },
  { name: 'zstd', decompress: (zlib as { readonly zstdDecompressSync?: Decompress }).zstdDecompressSync },
]
const longestDecompressed = 64 * 1024 * 1024
const maxDecompressed = 2 * longestDecompressed

/** `bytes` is copied, so that a record that is kept does not keep a whole request. */
export function decodeProduced(bytes: Buffer | null, decompressed: Decompressed = { bytes: 0 }): BatchOrRefusal {
  if (bytes === null || bytes.length <= batchLayout.magicAt) return corrupt('there is no record batch')
  const magic = bytes.readInt8(batchLayout.magicAt)
  if (magic === 0 || magic === 1) {
    const reason = `the records are in message format ${magic}; only format 2 is taken`
    return { errorCode: code.unsupportedForMessageFormat, reason }
  }
  if (magic !== batchLayout.magic) return corrupt(`the record batch says it is of magic ${magic}`)
  const end = batchLayout.offsetAndLength + bytes.readInt32BE(batchLayout.lengthAt)
  if (end < batchLayout.headerLength || end > bytes.length) {
    return corrupt(`the record batch says it has ${end} bytes, and ${bytes.length} were sent`)
  }
  if (end < bytes.length) return invalid('more than one record batch was sent for a partition')
  if (bytes.readUInt32BE(batchLayout.checksumAt) !== crc32c(bytes.subarray(batchLayout.checkedFrom))) {
    return corrupt('the record batch has a wrong checksum')
  }
  return readBatch(Buffer.from(bytes), decompressed)
}

function readBatch(bytes: Buffer, decompressed: Decompressed): BatchOrRefusal {
  const header = new Reader(bytes, batchLayout.checkedFrom)
  const attributes = header.int16()
  const lastOffsetDelta = header.int32()
  const baseTimestamp = header.int64()
  header.int64() // Greatest timestamp.
  const producerId = header.int64()
  const producerEpoch = header.int16()
  const baseSequence = header.int32()
  const count = header.int32()
  if ((attributes & attributeBits.control) !== 0) return invalid('clients may not write control batches')
  if (count < 1 || lastOffsetDelta !== count - 1) {
    return invalid(`the record batch has ${count} records and the last offset delta ${lastOffsetDelta}`)
  }
  const compression = attributes & attributeBits.compression
  const { name, decompress } = codecs[compression] ?? { name: `codec ${compression}` }
  if (decompress === undefined) {
    const reason = `the record batch is compressed with ${name}, which this broker cannot read; take gzip`
    return { errorCode: code.unsupportedCompressionType, reason }
  }
  if (compression !== 0 && decompressed.bytes >= maxDecompressed) {
    return invalid(
      `the batches before it in the request decompress to ${maxDecompressed} bytes or more; send fewer at once`,
    )
  }
  const transactional = (attributes & attributeBits.transactional) !== 0
  try {
    const countEntries = entryCounter(bytes.length)
    countEntries(count)
    const body = bytes.subarray(batchLayout.headerLength)
    const plain = decompress(body, { maxOutputLength: longestDecompressed })
    const reader = new Reader(compression === 0 ? plain : withoutChunk(plain))
    const records: ProducedRecord[] = []
    for (let index = 0; index < count; index += 1) records.push(readRecord(reader, index, baseTimestamp, countEntries))
    reader.expectEnd()
    if (compression !== 0) decompressed.bytes += memoryOf(records, plain.length)
    return { batch: { producerId, producerEpoch, baseSequence, transactional, records } }
  } catch (error) {
    // zlib does not report how much it had unpacked before it failed.
    if (compression !== 0) decompressed.bytes += longestDecompressed
    return invalid(`the records cannot be read: ${thrownMessage(error)}`)
  }
}

function readRecord(reader: Reader, index: number, baseTimestamp: bigint, countEntries: CountEntries): ProducedRecord {
  const length = reader.varint()
  const end = reader.offset + length
  reader.skip(1) // Attributes: none are defined.
  const timestamp = baseTimestamp + reader.varlong()
  const offsetDelta = reader.varint()
  if (offsetDelta !== index) throw new MalformedError(`record ${index} has the offset delta ${offsetDelta}`)
  const key = readBytes(reader)
  const value = readBytes(reader)
  const headerCount = reader.varint()
  if (headerCount < 0) throw new MalformedError(`record ${index} has ${headerCount} headers`)
  countEntries(headerCount)
  const headers: RecordHeader[] = []
  for (let header = 0; header < headerCount; header += 1) {
    headers.push([reader.utf8(reader.varint()), readBytes(reader)])
  }
  if (reader.offset !== end) throw new MalformedError(`record ${index} has another length than it says`)
  return { key, value, headers, timestamp }
}

function corrupt(reason: string): BatchOrRefusal {
  return { errorCode: code.corruptMessage, reason }
}

function invalid(reason: string): BatchOrRefusal {
  return { errorCode: code.invalidRecord, reason }
}
