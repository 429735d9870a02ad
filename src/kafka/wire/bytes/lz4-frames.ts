/** Measures and joins lz4 frames, because the package for this codec has no limit and reads only one frame. */
import { MalformedError, Reader } from './reader.js'

const lz4Magic = 0x184d2204
const lz4Flag = { dictionary: 0x01, checksum: 0x04, contentSize: 0x08, blockChecksum: 0x10 }
const lz4BestRatio = 255
/** With any last four bits. */
const skippableMagic = 0x184d2a50

/** The most bytes that the frames can decompress to. Throws `MalformedError`. */
export function lz4Bound(bytes: Buffer): number {
  let maxBytes = 0
  for (const reader of frames(bytes)) {
    const flags = littleEndian(reader, 1)
    const largestBlock = 256 * 4 ** ((littleEndian(reader, 1) >> 4) & 7)
    reader.skip((flags & lz4Flag.contentSize ? 8 : 0) + (flags & lz4Flag.dictionary ? 4 : 0) + 1)
    for (let header = littleEndian(reader, 4); header !== 0; header = littleEndian(reader, 4)) {
      const size = header & 0x7fffffff
      const isStored = size !== header
      maxBytes += isStored ? size : Math.min(largestBlock, size * lz4BestRatio)
      reader.skip(size + (flags & lz4Flag.blockChecksum ? 4 : 0))
    }
    if (flags & lz4Flag.checksum) reader.skip(4)
  }
  return maxBytes
}

/** The magic number, the flags, the size of blocks, and a checksum of the last two. */
const headerLength = 7
/** The length of a block's header, of the mark at a frame's end, and of a checksum. */
const wordLength = 4
const storedBit = 0x80000000

/**
 * The last three bytes of the headers that Kafka's clients write: independent blocks of each size, without and with a
 * checksum of the content. Java's client writes the first, and franz-go the last.
 */
const usualDescriptors = new Set([0x604082, 0x6050fb, 0x606051, 0x607073, 0x6440a7, 0x645008, 0x646085, 0x6470b9])
/** Blocks of 256 KiB hold any small batch. A decoder takes memory for a whole block, which is slow for 4 MiB. */
const descriptors = { plain: 0x6050fb, withBlockChecksums: 0x705084 }

/**
 * Decompresses the blocks of all frames as one frame. Throws `MalformedError` unless their headers are alike.
 *
 * The joined frame cannot have the checksums of its parts. But lz4 checks a block with the same hash as a content.
 * So a second frame stores the content of each part as a block, and `decompress` verifies those.
 */
export async function joinLz4(
  frames: readonly Buffer[],
  decompress: (frame: Buffer) => Promise<Buffer>,
): Promise<Buffer> {
  const plain = await decompress(joinedFrame(frames))
  if (frames.some(hasChecksum)) await decompress(checkingFrame(frames, plain))
  return plain
}

function joinedFrame(frames: readonly Buffer[]): Buffer {
  const joined = Buffer.allocUnsafe(frames.reduce((sum, { length }) => sum + length, 0))
  let descriptor: number | undefined
  let at = headerLength
  for (const frame of frames) {
    const own = joinableDescriptor(frame)
    descriptor ??= own
    const end = blocksEnd(frame)
    if (own !== descriptor || frame.readUInt32LE(end) !== 0) throw new MalformedError('its LZ4 frames differ')
    at += frame.copy(joined, at, headerLength, end)
  }
  return framed(joined, descriptor ?? descriptors.plain, at)
}

function joinableDescriptor(frame: Buffer): number {
  if (blocksEnd(frame) < headerLength || frame.readUInt32LE(0) !== lz4Magic)
    throw new MalformedError('it is no LZ4 frame')
  const descriptor = frame.readUIntBE(4, 3)
  if (usualDescriptors.has(descriptor)) return descriptors.plain
  if (((descriptor >> 16) & (lz4Flag.dictionary | lz4Flag.checksum | lz4Flag.contentSize)) === 0) return descriptor
  throw new MalformedError('its LZ4 frame cannot be joined with others')
}

/** A frame whose blocks are the parts of `plain` that have a checksum. */
function checkingFrame(frames: readonly Buffer[], plain: Buffer): Buffer {
  const checking = Buffer.allocUnsafe(headerLength + plain.length + (2 * frames.length + 1) * wordLength)
  let at = headerLength
  let from = 0
  for (const frame of frames) {
    const length = contentLength(frame)
    // A decoder may take an empty block for the end, and would then verify no later one.
    if (length === 0 || from + length > plain.length) throw new MalformedError('its LZ4 frame has a wrong length')
    if (hasChecksum(frame)) {
      at = checking.writeUInt32LE(storedBit + length, at)
      at += plain.copy(checking, at, from, from + length)
      at = checking.writeUInt32LE(frame.readUInt32LE(frame.length - wordLength), at)
    }
    from += length
  }
  return framed(checking, descriptors.withBlockChecksums, at)
}

/** Writes a header and an end mark around the blocks in `bytes`. */
function framed(bytes: Buffer, descriptor: number, end: number): Buffer {
  bytes.writeUIntBE(descriptor, bytes.writeUInt32LE(lz4Magic), 3)
  return bytes.subarray(0, bytes.writeUInt32LE(0, end))
}

function hasChecksum(frame: Buffer): boolean {
  return ((frame[4] ?? 0) & lz4Flag.checksum) !== 0
}

function blocksEnd(frame: Buffer): number {
  return frame.length - (hasChecksum(frame) ? 2 : 1) * wordLength
}

/** The decompressed length of a frame. A usual header lacks that length, so the blocks are added up. */
function contentLength(frame: Buffer): number {
  let length = 0
  for (let at = headerLength; at < blocksEnd(frame); ) {
    const header = frame.readUInt32LE(at)
    const from = at + wordLength
    at = from + (header % storedBit)
    if (at > blocksEnd(frame)) throw new MalformedError('a block is longer than its LZ4 frame')
    length += header >= storedBit ? at - from : blockLength(frame, from, at)
  }
  return length
}

/** A block is a row of sequences: a token with two lengths, literal bytes, and except in the last one a match. */
function blockLength(bytes: Buffer, from: number, end: number): number {
  const shortestMatch = 4
  let at = from
  /** A length of 15 goes on in further bytes, up to the first that is not 255. */
  const extended = (short: number): number => {
    let length = short
    for (let more = short === 15; more; more = bytes[at++] === 255) length += bytes[at] ?? 0
    return length
  }
  let length = 0
  while (at < end) {
    const token = bytes[at++] ?? 0
    const literals = extended(token >> 4)
    // Two bytes give the distance of the match.
    at += literals + 2
    length += literals + (at <= end ? shortestMatch + extended(token & 15) : 0)
  }
  return length
}

/** Yields a reader behind the magic number of each frame. The caller reads the frame to its end. */
function* frames(bytes: Buffer): Generator<Reader> {
  const reader = new Reader(bytes)
  while (reader.remaining > 0) {
    const found = littleEndian(reader, 4)
    if (found === lz4Magic) yield reader
    else if ((found & ~0xf) === skippableMagic) reader.skip(littleEndian(reader, 4))
    else throw new MalformedError(`no LZ4 frame begins at byte ${reader.offset - 4}`)
  }
}

function littleEndian(reader: Reader, length: number): number {
  return reader.view(length).readUIntLE(0, length)
}
