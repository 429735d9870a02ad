/** Tells from the headers of lz4 and zstd frames what unpacking would cost. The packages for these codecs have no limits of their own. */
import { MalformedError, Reader } from './reader.js'

const lz4Magic = 0x184d2204
const lz4Flag = { dictionary: 0x01, checksum: 0x04, contentSize: 0x08, blockChecksum: 0x10 }
const lz4BestRatio = 255
const zstdMagic = 0xfd2fb528
const zstdFlag = { checksum: 0x04, singleSegment: 0x20 }
const zstdRunBlock = 1
/** In both formats, with any last four bits. */
const skippableMagic = 0x184d2a50

/** The most bytes that the frames can unpack to. Throws `MalformedError`. */
export function lz4Bound(bytes: Buffer): number {
  let bound = 0
  for (const reader of frames(bytes, lz4Magic)) {
    const flags = littleEndian(reader, 1)
    const largestBlock = 256 * 4 ** ((littleEndian(reader, 1) >> 4) & 7)
    reader.skip((flags & lz4Flag.contentSize ? 8 : 0) + (flags & lz4Flag.dictionary ? 4 : 0) + 1)
    for (let header = littleEndian(reader, 4); header !== 0; header = littleEndian(reader, 4)) {
      const size = header & 0x7fffffff
      const isStored = size !== header
      bound += isStored ? size : Math.min(largestBlock, size * lz4BestRatio)
      reader.skip(size + (flags & lz4Flag.blockChecksum ? 4 : 0))
    }
    if (flags & lz4Flag.checksum) reader.skip(4)
  }
  return bound
}

/** The largest window of the frames in bytes, and the number of their blocks (RFC 8878, 3.1.1). Throws `MalformedError`. */
export function zstdDemand(bytes: Buffer): { readonly window: number; readonly blocks: number } {
  let window = 0
  let blocks = 0
  for (const reader of frames(bytes, zstdMagic)) {
    const flags = littleEndian(reader, 1)
    window = Math.max(window, readZstdWindow(reader, flags))
    for (let isLast = false; !isLast; blocks++) {
      const header = littleEndian(reader, 3)
      isLast = (header & 1) === 1
      reader.skip(((header >> 1) & 3) === zstdRunBlock ? 1 : header >> 3)
    }
    if (flags & zstdFlag.checksum) reader.skip(4)
  }
  return { window, blocks }
}

/** Reads the rest of a frame's header. A single segment has its whole content as its window. */
function readZstdWindow(reader: Reader, flags: number): number {
  const dictionaryBytes = (1 << (flags & 3)) >> 1
  const sizeBytes = 1 << (flags >> 6)
  if (flags & zstdFlag.singleSegment) {
    reader.skip(dictionaryBytes)
    return littleEndian(reader, sizeBytes) + (sizeBytes === 2 ? 256 : 0)
  }
  const descriptor = littleEndian(reader, 1)
  reader.skip(dictionaryBytes + (sizeBytes === 1 ? 0 : sizeBytes))
  return 2 ** (10 + (descriptor >> 3)) * (1 + (descriptor & 7) / 8)
}

/** Yields a reader behind the magic number of each frame. The caller reads the frame to its end. */
function* frames(bytes: Buffer, magic: number): Generator<Reader> {
  const reader = new Reader(bytes)
  while (reader.remaining > 0) {
    const found = littleEndian(reader, 4)
    if (found === magic) yield reader
    else if ((found & ~0xf) === skippableMagic) reader.skip(littleEndian(reader, 4))
    else throw new MalformedError(`no frame of its codec begins at byte ${reader.offset - 4}`)
  }
}

function littleEndian(reader: Reader, length: number): number {
  return reader.view(length).reduceRight((value, byte) => value * 256 + byte, 0)
}
