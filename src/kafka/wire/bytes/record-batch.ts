/**
 * Record batches, magic 2 (KIP-98): a `ProducedBatch` to bytes, and a Fetch's bytes to `FetchedBatch`es.
 *
 * Empty batches, control batches and records below the requested offset are returned too. Encoding depends on the
 * batch alone, so a resent batch has the same bytes (I9, unknown outcome). A wrong checksum throws, since nothing in
 * that batch can be trusted (I12, complete read). An unreadable batch with a correct checksum is `undecodable`.
 *
 * Each batch is copied out of the response, and keys and values are views of the copy. So a value that is kept holds
 * only its own batch in memory, and not a response of megabytes. With `isInPlace` they are views of the response.
 */
import { gunzipSync } from 'node:zlib'
import { thrownMessage } from '../../../base/errors.js'
import type {
  Decoders,
  FetchedBatch,
  FetchedRecord,
  ProducedBatch,
  RecordParts,
  RecordSelection,
} from '../../requests/record-types.js'
import {
  attributesAt,
  checkedFrom,
  compressionMask,
  controlBit,
  crcAt,
  currentMagic,
  logAppendTimeBit,
  magicAt,
  transactionalBit,
} from './batch-header.js'
import { crc32c } from './crc32c.js'
import {
  type CountEntries,
  codecNames,
  type Decompressed,
  decompress,
  entryCounter,
  longestDecompressed,
  memoryOf,
  withoutChunk,
} from './decompression.js'
import { markerAt, passMarkers, producerOf } from './marker.js'
import { MalformedError, Reader } from './reader.js'
import { bufferOf, headerLength } from './record-buffer.js'
import { readRecordAt, readRecordContent, readRecordEnd, readRecordKey, readRecordWith } from './record-reading.js'
import { Writer } from './writer.js'

const lengthAt = 8
const offsetAndLength = 12
const recordsAt = headerLength - checkedFrom
const gzip = 1
/** gzip compresses up to a thousandfold, so the size limits of a Fetch do not limit its batches in memory. */
const maxDecompressedAtOnce = 8 * 1024 * 1024

/** The bytes of a batch, uncompressed and with checksum. It must have at least one record. */
export function encodeBatch(batch: ProducedBatch): Buffer {
  return sealBatch(encodeUnsealed(batch))
}

/**
 * The bytes of a batch, before `sealBatch`. Records that are encoded already get the header in front of them, and are
 * not copied.
 */
export function encodeUnsealed(batch: ProducedBatch): Buffer {
  const { memory, length, count, baseTimestamp, maxTimestamp } = batch.encoded ?? bufferOf(batch.records)
  const writer = new Writer(memory)
  const baseOffset = 0n // The broker assigns offsets.
  writer.int64(baseOffset).int32(0).int32(-1).int8(currentMagic).int32(0)
  writer.int16(batch.transactional ? transactionalBit : 0).int32(count - 1)
  writer.int64(baseTimestamp).int64(maxTimestamp)
  writer.int64(batch.producerId).int16(batch.producerEpoch).int32(batch.baseSequence)
  writer.int32(count)
  return memory.subarray(0, length)
}

/** Writes length and checksum into a batch. */
export function sealBatch(bytes: Buffer): Buffer {
  bytes.writeInt32BE(bytes.length - offsetAndLength, lengthAt)
  bytes.writeUInt32BE(crc32c(bytes.subarray(checkedFrom)), crcAt)
  return bytes
}

/**
 * The batches in a Fetch's record bytes. The last one may be cut off by the size limits of the request: it is left out,
 * and is where the next Fetch begins. So are the batches beyond `maxDecompressedAtOnce`. Throws `MalformedError` on a
 * wrong checksum or length.
 */
export function decodeBatches(
  bytes: Buffer,
  decompressed: Decompressed = { bytes: 0 },
  needs?: RecordSelection,
  skipsMarkers = false,
  isInPlace = false,
): FetchedBatch[] {
  const batches: FetchedBatch[] = []
  forEachBatch(bytes, decompressed, skipsMarkers ? 'all' : 'none', (view, at, end, from) => {
    const batch = decodeBatch(
      bytes,
      view,
      at,
      end,
      decompressed,
      needs,
      skipsMarkers ? end - from : undefined,
      isInPlace,
    )
    batches.push(batch)
    return batch.control
  })
  return batches
}

/**
 * `read` gets the bounds of a batch, and `from`, where the markers begin that were left out before it. It returns the
 * batch's `control`.
 */
export function forEachBatch(
  bytes: Buffer,
  decompressed: Decompressed,
  skipped: 'none' | 'commits' | 'all',
  read: (view: DataView, at: number, end: number, from: number) => FetchedBatch['control'],
): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  /** The producers whose last batch in these bytes is a marker, so that they have nothing open. */
  const ended = new Set<number | undefined>()
  let from = 0
  let control: FetchedBatch['control']
  while (bytes.length - from > magicAt && decompressed.bytes < maxDecompressedAtOnce) {
    const isInRun = skipped !== 'none' && control !== undefined
    const at = isInRun ? passMarkers(view, from, ended, skipped === 'all') : from
    const length = view.getInt32(at + lengthAt)
    if (length <= magicAt - offsetAndLength) throw new MalformedError(`a record batch claims a length of ${length}`)
    const end = at + offsetAndLength + length
    if (end > bytes.length) break
    control = read(view, at, end, from)
    const producer = skipped === 'none' || end - at < headerLength ? undefined : producerOf(view, at)
    if (producer !== undefined && (control === 'commit' || control === 'abort')) ended.add(producer)
    else ended.delete(producer)
    from = end
  }
}

const noRecords: DecodedRecords = { records: [] }

/** Adds the decompressed size of a compressed batch to `decompressed`. */
export function decodeBatch(
  bytes: Buffer,
  view: DataView,
  at: number,
  end: number,
  decompressed: Decompressed,
  needs?: RecordSelection,
  size?: number,
  isInPlace = false,
): FetchedBatch {
  const baseOffset = view.getBigInt64(at)
  const magic = view.getInt8(at + magicAt)
  if (magic !== currentMagic) return oldBatch(baseOffset, magic)
  if (end - at < headerLength) throw new MalformedError(`the record batch at offset ${baseOffset} is too short`)
  const lastOffset = baseOffset + BigInt(view.getInt32(at + 23))
  const wanted = typeof needs === 'object' && 'length' in needs ? deltasOf(needs, baseOffset, lastOffset) : needs
  if (Array.isArray(wanted) && wanted.length === 0) return unreadBatch(baseOffset, lastOffset)
  const marker = markerAt(view, at, end)
  const attributes = view.getInt16(at + attributesAt)
  // Single records are copied as they are read. Each 64 MB of copied batches would cost a full garbage collection.
  const copiesRecords = Array.isArray(wanted) && (attributes & compressionMask) <= gzip
  const own = marker === undefined ? checkedBytes(bytes, view, at, end, isInPlace || copiesRecords) : undefined
  const isControl = (attributes & controlBit) !== 0
  const {
    records,
    reason,
    decompressedBytes = 0,
  } = own ? decodeRecords(own, view.getInt32(at + 57), attributes & compressionMask, baseOffset, wanted) : noRecords
  decompressed.bytes += decompressedBytes
  // One literal without a spread, which is several times slower than all the rest of a small batch together.
  const batch = {
    baseOffset,
    lastOffset,
    partitionLeaderEpoch: view.getInt32(at + 12),
    producerId: view.getBigInt64(at + 43),
    producerEpoch: view.getInt16(at + 51),
    transactional: (attributes & transactionalBit) !== 0,
    logAppendTime: (attributes & logAppendTimeBit) !== 0,
    maxTimestamp: view.getBigInt64(at + 35),
    control: isControl ? (marker ?? controlOf(records)) : undefined,
    records: isControl ? noRecords.records : records,
    bytes: size,
  }
  if (isControl && batch.transactional && view.getInt32(at + 57) === 0) return { ...batch, isEmptyMarker: true }
  if (reason === undefined) return batch
  const undecoded = isControl ? batch : { ...batch, undecodable: reason }
  if (own && (attributes & compressionMask) > gzip) compressedBytes.set(undecoded, own)
  return undecoded
}

/** The bytes of a batch that its checksum covers. */
function checkedBytes(bytes: Buffer, view: DataView, at: number, end: number, isInPlace: boolean): Buffer {
  const own = isInPlace ? bytes.subarray(at + checkedFrom, end) : Buffer.allocUnsafe(end - at - checkedFrom)
  if (!isInPlace) bytes.copy(own, 0, at + checkedFrom, end)
  if (view.getUint32(at + crcAt) === crc32c(own)) return own
  throw new MalformedError(`the record batch at offset ${view.getBigInt64(at)} has a wrong checksum`)
}

/** A `RecordSelection` within one batch: parts of all records, or offsets minus that of the batch. */
type Wanted = RecordParts | readonly number[]

function deltasOf(offsets: readonly bigint[], baseOffset: bigint, lastOffset: bigint): readonly number[] {
  const deltas: number[] = []
  for (const offset of offsets) {
    if (offset > lastOffset) break
    if (offset >= baseOffset) deltas.push(Number(offset - baseOffset))
  }
  return deltas
}

/** The checked bytes of the batches that wait for `decompressBatches`. */
const compressedBytes = new WeakMap<FetchedBatch, Buffer>()

export function needsDecompressing(batch: FetchedBatch): boolean {
  return compressedBytes.has(batch)
}

/**
 * Reads those batches of `decodeBatches` whose codec is asynchronous: snappy, lz4 and zstd. The batches beyond
 * `maxDecompressedAtOnce` are left out, for the next Fetch.
 */
export async function decompressBatches(
  batches: readonly FetchedBatch[],
  decoders: Decoders,
  decompressed: Decompressed,
): Promise<FetchedBatch[]> {
  const read: FetchedBatch[] = []
  for (const batch of batches) {
    if (decompressed.bytes >= maxDecompressedAtOnce) break
    const checked = compressedBytes.get(batch)
    read.push(checked === undefined ? batch : await decompressBatch(batch, checked, decoders, decompressed))
  }
  return read
}

async function decompressBatch(
  { undecodable: _, ...batch }: FetchedBatch,
  checked: Buffer,
  decoders: Decoders,
  decompressed: Decompressed,
): Promise<FetchedBatch> {
  const compression = checked.readInt16BE(attributesAt - checkedFrom) & compressionMask
  try {
    const plain = await decompress(compression, checked.subarray(recordsAt), decoders)
    decompressed.bytes += plain.length
    const records = readRecords(new Reader(plain), checked.readInt32BE(57 - checkedFrom), checked, batch.baseOffset)
    decompressed.bytes += memoryOf(records, 0)
    return batch.control === undefined ? { ...batch, records } : { ...batch, control: controlOf(records) }
  } catch (error) {
    const reason = thrownMessage(error)
    // Only the format's own checks fail in every process alike. A failure with a cause is that of a decoder.
    if (error instanceof MalformedError && error.cause === undefined) return { ...batch, undecodable: reason }
    const codec = codecNames[compression] ?? ''
    const remedy = error instanceof MalformedError ? `; check the package or function that decodes ${codec}` : ''
    return { ...batch, undecodable: reason, missingCodec: { codec, reason: reason + remedy } }
  }
}

/** A message of the formats before magic 2: its offset is known, and nothing else is read. */
function oldBatch(baseOffset: bigint, magic: number): FetchedBatch {
  const undecodable = `written in message format ${magic}; only format 2 is supported`
  return { ...unreadBatch(baseOffset, baseOffset), undecodable }
}

function unreadBatch(baseOffset: bigint, lastOffset: bigint): FetchedBatch {
  return {
    baseOffset,
    lastOffset,
    partitionLeaderEpoch: -1,
    producerId: -1n,
    producerEpoch: -1,
    transactional: false,
    logAppendTime: false,
    maxTimestamp: -1n,
    control: undefined,
    records: [],
  }
}

const greatestGzipRatio = 1_032

interface DecodedRecords {
  readonly records: FetchedRecord[]
  readonly reason?: string
  readonly decompressedBytes?: number
}

/** Reads `count` records from `checked`, the bytes of a batch that its checksum covers. */
function decodeRecords(
  checked: Buffer,
  count: number,
  compression: number,
  baseOffset: bigint,
  wanted: Wanted | undefined,
): DecodedRecords {
  if (count === 0) return { records: [] }
  if (compression > gzip) {
    const name = codecNames[compression] ?? `codec ${compression}`
    return { records: [], reason: `compressed with ${name}` }
  }
  try {
    const reader =
      compression === gzip
        ? new Reader(withoutChunk(gunzipSync(checked.subarray(recordsAt), { maxOutputLength: longestDecompressed })))
        : new Reader(checked, recordsAt)
    const records = readRecords(reader, count, checked, baseOffset, wanted)
    return { records, decompressedBytes: compression === gzip ? memoryOf(records, reader.offset) : 0 }
  } catch (error) {
    const reason = `records that cannot be read: ${thrownMessage(error)}`
    // zlib does not report how much it had unpacked before it failed.
    return { records: [], reason, decompressedBytes: compression === gzip ? checked.length * greatestGzipRatio : 0 }
  }
}

function readRecords(
  reader: Reader,
  count: number,
  checked: Buffer,
  baseOffset: bigint,
  wanted?: Wanted,
): FetchedRecord[] {
  const countEntries = entryCounter(checked.length)
  countEntries(count)
  const records: FetchedRecord[] = []
  for (let index = 0; index < count; index += 1) {
    const record = readRecord(reader, baseOffset, countEntries, wanted)
    if (record !== undefined) records.push(record)
  }
  reader.expectEnd()
  return records
}

function readRecord(
  reader: Reader,
  baseOffset: bigint,
  countEntries: CountEntries,
  wanted: Wanted | undefined,
): FetchedRecord | undefined {
  const end = readRecordEnd(reader)
  reader.skipVarlong()
  if (wanted === undefined) return readRecordContent(reader, baseOffset, end, countEntries)
  if ('keysAndValuesOf' in wanted) return readRecordKey(reader, baseOffset, end, wanted.keysAndValuesOf)
  return 'header' in wanted
    ? readRecordWith(reader, baseOffset, end, wanted.header)
    : readRecordAt(reader, baseOffset, end, wanted, countEntries)
}

/** What the first record of a control batch says: its key is a version and a type, 0 = abort, 1 = commit. */
function controlOf(records: readonly FetchedRecord[]): 'commit' | 'abort' | 'other' {
  const key = records[0]?.key
  if (key === undefined || key === null || key.length < 4) return 'other'
  const type = new DataView(key.buffer, key.byteOffset, key.length).getInt16(2)
  if (type === 0) return 'abort'
  return type === 1 ? 'commit' : 'other'
}
