/** Makes standard input readable more than once, as text. It may be packed by gzip, and in UTF-8 or UTF-16. */
import { isAscii } from 'node:buffer'
import {
  accessSync,
  closeSync,
  constants,
  fstatSync,
  mkdtempSync,
  openSync,
  read,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { thrownMessage } from '../base/errors.js'
import { passes } from '../base/passes.js'
import { type BackupText, UnreadableText } from '../fleet/backup/backup-file.js'
import { CommandError, exitCodes } from './exit-codes.js'
import { utf16In } from './text-file.js'

const pieceBytes = 256 * 1024

/** A file is read in place. Anything else is first copied to a temporary file. */
export async function keepInput(onProgress: (bytes: number) => void): Promise<BackupText> {
  const file = fstatSync(0).isFile() ? 0 : await copyOfInput(onProgress)
  return () => textOf(piecesOf(file))
}

/** The copy loses its name before it has content, so it is gone however this process ends. */
async function copyOfInput(onProgress: (bytes: number) => void): Promise<number> {
  let file: number | undefined
  try {
    const folder = mkdtempSync(join(tmpdir(), 'mandate-'))
    try {
      file = openSync(join(folder, 'input'), 'wx+', 0o600)
    } finally {
      rmSync(folder, { recursive: true, force: true })
    }
    let bytes = 0
    for await (const piece of process.stdin) {
      writeFileSync(file, piece)
      bytes += piece.length
      onProgress(bytes)
    }
    return file
  } catch (cause) {
    if (file !== undefined) closeSync(file)
    const other = ['/var/tmp', '/dev/shm'].find((folder) => folder !== tmpdir() && isWritable(folder))
    const example = other === undefined ? 'a mounted volume' : `TMPDIR=${other}`
    const message = `Standard input is a pipe, and cannot be copied to a temporary file in ${tmpdir()}: ${thrownMessage(cause)}; set TMPDIR to a writable folder with room for the backup, such as ${example}`
    throw new CommandError(exitCodes.failed, message, { cause })
  }
}

function isWritable(folder: string): boolean {
  return passes(() => accessSync(folder, constants.W_OK))
}

async function* piecesOf(file: number): AsyncGenerator<Buffer> {
  for (let position = 0; ; ) {
    const buffer = Buffer.allocUnsafe(pieceBytes)
    const bytes = await new Promise<number>((resolve, reject) =>
      read(file, buffer, 0, pieceBytes, position, (error, count) => (error ? reject(error) : resolve(count))),
    )
    if (bytes === 0) return
    position += bytes
    yield buffer.subarray(0, bytes)
  }
}

/** The first piece must have the first two bytes. @throws `UnreadableText` */
async function* textOf(pieces: AsyncIterable<Buffer>): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined
  try {
    for await (const piece of unpacked(pieces)) {
      decoder ??= new TextDecoder(encodingOf(piece))
      // A decoder that streams is slow, and so is all work on its strings of two bytes for each character.
      yield decoder.encoding === 'utf-8' && isAscii(piece)
        ? piece.toString('latin1')
        : decoder.decode(piece, { stream: true })
    }
  } catch (cause) {
    const isOfGzip = String(Object(cause).code).startsWith('Z_')
    throw new UnreadableText(`${isOfGzip ? 'its gzip data is corrupt: ' : ''}${thrownMessage(cause)}`, { cause })
  }
  yield decoder?.decode() ?? ''
}

/** A backup begins with ASCII, so a zero byte shows UTF-16 that has no byte order mark. */
function encodingOf(start: Buffer): string {
  if (start[0] === 0) return 'utf-16be'
  return utf16In(start) ?? (start[1] === 0 ? 'utf-16le' : 'utf-8')
}

async function* unpacked(pieces: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const iterator = pieces[Symbol.asyncIterator]()
  const first = await iterator.next()
  if (first.done) return
  async function* all(): AsyncGenerator<Buffer> {
    yield first.value
    yield* { [Symbol.asyncIterator]: () => iterator }
  }
  const isGzip = first.value[0] === 0x1f && first.value[1] === 0x8b
  // The loop over the last stream throws the errors of all.
  yield* isGzip ? pipeline(all(), createGunzip({ chunkSize: pieceBytes }), () => undefined) : all()
}
