/**
 * Decompresses a row of zstd frames with one engine of Node's zlib.
 *
 * The functions of Node.js 22 and 24.11 stop after the first frame. A call or a `write` for each frame costs seven
 * times as much as a small frame does. So the frames go through the engine's handle, as in `zstdDecompressSync`.
 */
import type { Transform } from 'node:stream'
import zlib from 'node:zlib'
import { MalformedError } from './reader.js'

/** The stream, with the parts that Node.js does not document. Bun has them too. */
interface Engine extends Transform {
  readonly _handle: {
    writeSync(flush: number, input: Buffer, at: number, length: number, output: Buffer, to: number, room: number): void
  }
  /** The room and the input that the last call has left. */
  readonly _writeState: readonly [number, number]
}

/** The types of Node.js 20 know nothing of zstd. */
export const createZstdDecompress: (() => Engine) | undefined = (zlib as { createZstdDecompress?: () => Engine })
  .createZstdDecompress

/** `ZSTD_e_end`: no more input follows. */
const finish = 2
/** Each call copies its result out of this before it returns, so all calls share it. */
const output = Buffer.allocUnsafeSlow(64 * 1024)

/** Closes the engine. Throws the error of zlib, or `MalformedError` for more than `longest` bytes. */
export function zstdFrames(engine: Engine, frames: Buffer, longest: number): Buffer {
  // The failure is thrown below, and its event comes later.
  engine.on('error', () => undefined)
  try {
    const chunks: Buffer[] = []
    let [length, left, room] = [0, frames.length, output.length]
    while (left > 0 || room === 0) {
      if (room === 0) {
        chunks.push(Buffer.from(output))
        room = output.length
      }
      engine._handle.writeSync(finish, frames, frames.length - left, left, output, output.length - room, room)
      if (engine.errored !== null) throw engine.errored
      const [roomAfter, leftAfter] = engine._writeState
      if (left > 0 && leftAfter === left && roomAfter === room) throw new MalformedError('bytes follow its zstd frames')
      length += room - roomAfter
      if (length > longest) throw new MalformedError(`it decompresses to more than ${longest} bytes`)
      room = roomAfter
      left = leftAfter
    }
    return Buffer.concat([...chunks, output], length)
  } finally {
    engine.destroy()
  }
}
