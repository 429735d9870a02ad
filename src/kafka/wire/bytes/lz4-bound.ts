/** Computes from their headers how large lz4 frames can get. The package for this codec has no limit of its own. */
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
  return reader.view(length).reduceRight((value, byte) => value * 256 + byte, 0)
}
