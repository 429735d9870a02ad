/**
 * Reads transaction markers in place, without a copy or an object.
 *
 * An old compacted log is mostly markers whose records the cleaner has removed, and a starting process reads them all.
 */

import { shortestMarkerBytes } from '../../requests/record-types.js'
import { attributesAt, compressionMask, controlBit, crcAt, magicAt } from './batch-header.js'
import { crc32c } from './crc32c.js'
import { MalformedError } from './reader.js'
import { headerLength } from './record-buffer.js'

export type Marker = 'commit' | 'abort'

const lengthAt = 8
const producerIdAt = 43
const longestMarkerBytes = 96
/** An offset delta of 0, and the zigzag varint of 4, which is the length of a marker's key. */
const beforeKey = 0x0008

/**
 * Returns whether the batch commits or aborts. Undefined unless the batch is a marker as brokers write it, with a
 * correct checksum.
 */
export function markerAt(view: DataView, at: number, end: number): Marker | undefined {
  const marker = uncheckedMarkerAt(view, at, end)
  if (marker === undefined) return undefined
  const checked = new Uint8Array(view.buffer, view.byteOffset + at + attributesAt, end - at - attributesAt)
  return view.getUint32(at + crcAt) === crc32c(checked) ? marker : undefined
}

function uncheckedMarkerAt(view: DataView, at: number, end: number): Marker | undefined {
  if (end - at < shortestMarkerBytes || end - at > longestMarkerBytes || view.getInt8(at + magicAt) !== 2)
    return undefined
  if ((view.getInt16(at + attributesAt) & (controlBit | compressionMask)) !== controlBit) return undefined
  const record = at + headerLength
  if (view.getInt32(record - 4) !== 1 || view.getUint8(record) !== 2 * (end - record - 1)) return undefined
  // The record's length and attributes have a byte each, and its timestamp is a varint.
  let next = record + 2
  while (next < end && view.getInt8(next) < 0) next += 1
  const key = next + 3
  if (key + 4 > end || view.getInt16(key - 2) !== beforeKey) return undefined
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
 * The place of the first batch from `from` on that must be given to the reader. Markers of one size and of the
 * producers in `ended` are passed, but not the last of them, whose offset moves the reader's position.
 *
 * @throws `MalformedError` if a marker that is passed has a wrong checksum.
 */
export function passMarkers(
  view: DataView,
  from: number,
  ended: ReadonlySet<number | undefined>,
  passesAborts: boolean,
): number {
  const length = view.getInt32(from + lengthAt)
  const size = lengthAt + 4 + length
  const last = view.byteLength - Math.max(size, shortestMarkerBytes)
  let given = from
  for (let at = from; at <= last && view.getInt32(at + lengthAt) === length; at += size) {
    const marker = uncheckedMarkerAt(view, at, at + size)
    if (marker === undefined) break
    given = at
    if (!ended.has(producerOf(view, at)) || (marker === 'abort' && !passesAborts)) break
  }
  if (given > from && !haveRightChecksums(view, from, given, size)) {
    throw new MalformedError(`a transaction marker at or after offset ${view.getBigInt64(from)} has a wrong checksum`)
  }
  return given
}

/** Markers whose bytes stay in the processor's cache while they are summed word by word. */
const markersAtOnce = 255
const sum = Buffer.alloc(longestMarkerBytes)

/**
 * A CRC is linear: the XOR of an odd number of batches of one size has the XOR of their checksums. So one CRC checks
 * many markers, at a fraction of the cost. It misses only damage that is the same in two of them.
 */
function haveRightChecksums(view: DataView, from: number, end: number, size: number): boolean {
  for (let first = from; first < end; ) {
    const count = Math.min(markersAtOnce, (end - first) / size)
    const behind = first + size * (count % 2 === 1 ? count : count - 1)
    for (let word = crcAt; word < size; word += 4) {
      // The last word may overlap the one before it.
      const place = Math.min(word, size - 4)
      let bits = 0
      for (let at = first + place; at < behind; at += size) bits ^= view.getInt32(at, true)
      sum.writeInt32LE(bits, place)
    }
    if (sum.readUInt32BE(crcAt) !== crc32c(sum.subarray(attributesAt, size))) return false
    first = behind
  }
  return true
}
