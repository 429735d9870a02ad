/**
 * Reads transaction markers in place, without a copy or an object.
 *
 * An old compacted log is mostly markers whose records the cleaner has removed, and a starting process reads them all.
 */
import { crc32cOfShort } from './crc32c.js'
import { headerLength } from './record-buffer.js'

export type Marker = 'commit' | 'abort'

const lengthAt = 8
const magicAt = 16
const crcAt = 17
const attributesAt = 21
const producerIdAt = 43
const controlBit = 0x20
const compressionMask = 0x07
/** A marker has 78 bytes, and a few more once the cleaner has given it a delete horizon. */
const shortestMarker = 78
const longestMarker = 96
/** The zigzag varint of 4: a version and a type. */
const keyLength = 8

/** Whether the batch from `at` to `end` has the header of a marker. Its checksum is not checked. */
function looksLikeMarker(view: DataView, at: number, end: number): boolean {
  return (
    end - at >= shortestMarker &&
    end - at <= longestMarker &&
    view.getInt8(at + magicAt) === 2 &&
    (view.getInt16(at + attributesAt) & (controlBit | compressionMask)) === controlBit
  )
}

/** What the batch decides. Undefined unless it is a marker as brokers write it, with a correct checksum. */
export function markerAt(view: DataView, at: number, end: number): Marker | undefined {
  if (!looksLikeMarker(view, at, end) || view.getInt32(at + headerLength - 4) !== 1) return undefined
  const record = at + headerLength
  if (view.getUint8(record) !== 2 * (end - record - 1)) return undefined
  // The record's length and attributes have a byte each, and its timestamp is a varint.
  let next = record + 2
  while (next < end && view.getInt8(next) < 0) next += 1
  const key = next + 3
  if (key + 4 > end || view.getUint8(key - 2) !== 0 || view.getUint8(key - 1) !== keyLength) return undefined
  if (view.getInt32(at + crcAt) !== crc32cOfShort(view, at + attributesAt, end)) return undefined
  const type = view.getInt16(key + 2)
  if (type === 0) return 'abort'
  return type === 1 ? 'commit' : undefined
}

/** The producer id of a batch as a number, which is much cheaper than a bigint. Undefined if it would not be exact. */
export function producerOf(view: DataView, at: number): number | undefined {
  const high = view.getUint32(at + producerIdAt)
  const low = view.getUint32(at + producerIdAt + 4)
  if (high === 0) return low
  return high < 2 ** 21 ? high * 2 ** 32 + low : undefined
}

/**
 * The place of the first batch from `from` on that must be given to the reader. Markers of the producers in `ended` are
 * passed, but not the last marker of a run, whose offset moves the reader's position.
 */
export function passMarkers(
  view: DataView,
  from: number,
  ended: ReadonlySet<number | undefined>,
  passesAborts: boolean,
): number {
  const length = view.byteLength
  let given = from
  for (let at = from; at + shortestMarker <= length; ) {
    const end = at + lengthAt + 4 + view.getInt32(at + lengthAt)
    const marker = end <= length ? markerAt(view, at, end) : undefined
    if (marker === undefined) break
    given = at
    if (!ended.has(producerOf(view, at)) || (marker === 'abort' && !passesAborts)) break
    at = end
  }
  return given
}
