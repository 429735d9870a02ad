/** Reads the headers of lz4 frames, because the package for this codec has no limit and reads only one frame. */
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
const plainHeaderLength = 7
const endMarkLength = 4

/** One frame with the blocks of all. Throws unless all have one header, which says nothing about their content. */
export function joinedLz4(frames: readonly Buffer[]): Buffer {
  const [first] = frames
  if (first === undefined || frames.some(({ length }) => length < plainHeaderLength + endMarkLength))
    throw new MalformedError('its LZ4 frame is too short')
  const header = [...first.subarray(0, plainHeaderLength)]
  if ((first.readUInt8(4) & (lz4Flag.dictionary | lz4Flag.checksum | lz4Flag.contentSize)) !== 0)
    throw new MalformedError('its LZ4 frame cannot be joined with others')
  const blocks = frames.map((frame) => {
    if (header.every((byte, at) => frame[at] === byte) && frame.readUInt32LE(frame.length - endMarkLength) === 0)
      return frame.subarray(plainHeaderLength, -endMarkLength)
    throw new MalformedError('its LZ4 frames differ')
  })
  return Buffer.concat([Buffer.from(header), ...blocks, Buffer.alloc(endMarkLength)])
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
