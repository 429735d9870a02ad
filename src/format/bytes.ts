/**
 * Bounded cursors over bytes: big-endian signed integers and strings (int16 byte length + UTF-8), read and written.
 *
 * Reading is total: bytes that end too soon, or that are refused by a reader, throw `FORMAT` with the part of the
 * record and the byte offset at which it was found. No file but this one may index into record bytes. It must not know
 * what a key, a registration or a lease is. It uses nothing of Node, so that the format runs wherever a `Uint8Array`
 * does.
 */
import { type CoordinationErrorOf, coordinationError } from '../base/errors.js'

export const minInt64: bigint = -(2n ** 63n)
export const maxInt64: bigint = 2n ** 63n - 1n
export const maxInt32: number = 2 ** 31 - 1
export const maxInt16: number = 2 ** 15 - 1

const encoder = new TextEncoder()
// A byte order mark is part of a name, so it is kept (`ignoreBOM`); TextDecoder drops it by default.
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
/**
 * V8 keeps an array of up to so many bytes on its heap until somebody asks for its `buffer`, as `TextEncoder` and
 * `DataView` do. Such an array is many times cheaper, so short names and rows are written and read without these
 * classes.
 */
const smallBytes = 64
const scratch = new DataView(new ArrayBuffer(8))

/** Whether `text` has an encoding in UTF-8, which a lone surrogate has not. */
export function isWellFormed(text: string): boolean {
  // Node.js 20 has the method, but the types of ES2023 lack it.
  return (text as string & { isWellFormed(): boolean }).isWellFormed()
}

/** `text` in UTF-8. A lone surrogate turns into U+FFFD: ask `isWellFormed` first. */
export function utf8(text: string): Uint8Array {
  if (text.length > smallBytes) return encoder.encode(text)
  const bytes = new Uint8Array(text.length)
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index)
    if (code > 0x7f) return encoder.encode(text)
    bytes[index] = code
  }
  return bytes
}

export function utf8Length(text: string): number {
  for (let index = 0; index < text.length; index++) if (text.charCodeAt(index) > 0x7f) return utf8(text).length
  return text.length
}

/** The text of `bytes`, or undefined where they are not UTF-8. Overlong forms and surrogates are not UTF-8. */
export function utf8Text(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes)
  } catch {
    return undefined
  }
}

export function isSameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && isSameUpTo(a, b, a.length)
}

/** Whether the first `length` bytes of both are the same. Both must have as many. */
export function isSameUpTo(a: Uint8Array, b: Uint8Array, length: number): boolean {
  for (let index = 0; index < length; index++) if (a[index] !== b[index]) return false
  return true
}

/** A 32-bit number that is the same for the same bytes and seldom for others. */
export function hashOf(bytes: Uint8Array): number {
  let hash = 0
  for (let index = 0; index < bytes.length; index++) hash = (Math.imul(hash, 31) + (bytes[index] ?? 0)) | 0
  return hash
}

/**
 * Where a reader stands in the bytes of one thing, such as a `lease`; `offset` moves on as fields are read, up to
 * `end`.
 */
export interface ByteReader {
  readonly thing: string
  readonly bytes: Uint8Array
  readonly end: number
  offset: number
}

/** A reader at the start of `bytes`; `thing` is the first word of the parts that its errors name. */
export function byteReader(thing: string, bytes: Uint8Array): ByteReader {
  return { thing, bytes, end: bytes.length, offset: 0 }
}

/** The `FORMAT` error for a field of the reader's thing that was refused at `offset`. */
export function formatError(
  reader: ByteReader,
  field: string,
  offset: number,
  why: string,
): CoordinationErrorOf<'FORMAT'> {
  const part = `${reader.thing}.${field}`
  const message = `${part} at byte ${offset} of ${reader.bytes.length}: ${why}; ${adviceFor(reader.thing, field)}`
  return coordinationError('FORMAT', message, { part, offset })
}

/** Ends the reason of a `foreign-record` event. */
export const foreignAdvice = 'the record is ignored. If more follow, find the program that writes them, and stop it'

/** Calls and responses travel over HTTP. All other things are parts of records. */
function adviceFor(thing: string, field: string): string {
  const repair =
    thing === 'partitions'
      ? 'repair it as in docs/operations/runbooks.md#repair-the-layout'
      : 'restore a backup as in docs/operations/backup.md#restore-a-fleet'
  if (['ids', 'ids-header', 'timers', 'partitions', 'import', 'message'].includes(thing))
    return `the '${thing}' record in the fleet's state topic is damaged or too new. If a newer mandate wrote it, upgrade; otherwise stop its writer, and ${repair}`
  if (thing !== 'call' && thing !== 'response')
    return "the record is skipped. Find out which producer wrote it to mandate's topic: if a newer mandate did, upgrade; otherwise stop it"
  if (field === 'input') return 'the call did not run. Pass a flatter input'
  return `the ${thing} is refused. Check that caller and owner both run mandate, and that no proxy changes the body`
}

function advance(reader: ByteReader, field: string, size: number): number {
  const start = reader.offset
  if (size > reader.end - start) {
    throw formatError(reader, field, start, `truncated, ${size} bytes are needed`)
  }
  reader.offset = start + size
  return start
}

function readScratch(reader: ByteReader, field: string, size: number): DataView {
  const start = advance(reader, field, size)
  for (let index = 0; index < size; index++) scratch.setUint8(index, reader.bytes[start + index] ?? 0)
  return scratch
}

/** Reads a signed 16-bit integer. Throws `FORMAT`. */
export function readInt16(reader: ByteReader, field: string): number {
  return readScratch(reader, field, 2).getInt16(0)
}

/** Reads a signed 32-bit integer. Throws `FORMAT`. */
export function readInt32(reader: ByteReader, field: string): number {
  return readScratch(reader, field, 4).getInt32(0)
}

/** Reads a signed 64-bit integer. Throws `FORMAT`. */
export function readInt64(reader: ByteReader, field: string): bigint {
  return readScratch(reader, field, 8).getBigInt64(0)
}

/** Reads the `size` next bytes as a view of the same memory. Throws `FORMAT`. */
export function readBytes(reader: ByteReader, field: string, size: number): Uint8Array {
  const start = advance(reader, field, size)
  return reader.bytes.subarray(start, start + size)
}

/** Reads the `size` next bytes as `utf8Text` does. Throws `FORMAT` where they are missing. */
export function readUtf8(reader: ByteReader, field: string, size: number): string | undefined {
  const start = advance(reader, field, size)
  return shortAscii(reader.bytes, start, size) ?? utf8Text(reader.bytes.subarray(start, start + size))
}

function shortAscii(bytes: Uint8Array, start: number, size: number): string | undefined {
  if (size > smallBytes) return undefined
  const codes = new Array<number>(size)
  for (let index = 0; index < size; index++) {
    const code = bytes[start + index] ?? 0
    if (code > 0x7f) return undefined
    codes[index] = code
  }
  return String.fromCharCode(...codes)
}

/** A reader of the `size` next bytes alone. The given reader goes on behind them. Throws `FORMAT`. */
export function readSlice(reader: ByteReader, field: string, size: number): ByteReader {
  const offset = advance(reader, field, size)
  return { ...reader, offset, end: offset + size }
}

/** Refuses bytes behind the last field. Throws `FORMAT`. */
export function expectEnd(reader: ByteReader, field = 'end'): void {
  const left = reader.end - reader.offset
  if (left > 0) throw formatError(reader, field, reader.offset, `trailing bytes, ${left} of them`)
}

/** Bytes of a size known beforehand that are filled from the front. */
export interface ByteWriter {
  readonly bytes: Uint8Array
  offset: number
}

export function byteWriter(size: number): ByteWriter {
  return { bytes: new Uint8Array(size), offset: 0 }
}

function writeScratch(writer: ByteWriter, size: number): void {
  if (writer.offset + size > writer.bytes.length) throw new RangeError('a writer was made too small')
  for (let index = 0; index < size; index++) writer.bytes[writer.offset++] = scratch.getUint8(index)
}

/** Writes a signed 16-bit integer, which the caller has checked to be one. */
export function writeInt16(writer: ByteWriter, value: number): void {
  scratch.setInt16(0, value)
  writeScratch(writer, 2)
}

/** Writes a signed 32-bit integer, which the caller has checked to be one. */
export function writeInt32(writer: ByteWriter, value: number): void {
  scratch.setInt32(0, value)
  writeScratch(writer, 4)
}

/**
 * Writes a signed 64-bit integer. Throws `CONFIG` naming `field` for one outside the range, which would wrap silently.
 */
export function writeInt64(writer: ByteWriter, field: string, value: bigint): void {
  if (value < minInt64 || value > maxInt64) {
    throw coordinationError('CONFIG', `${field} ${value} does not fit a signed 64-bit integer; give a smaller one`, {
      option: field,
    })
  }
  scratch.setBigInt64(0, value)
  writeScratch(writer, 8)
}

export function writeBytes(writer: ByteWriter, bytes: Uint8Array): void {
  writer.bytes.set(bytes, writer.offset)
  writer.offset += bytes.length
}

/** Writes a string: its length in bytes as int16, then its UTF-8. */
export function writeString(writer: ByteWriter, text: Uint8Array): void {
  writeInt16(writer, text.length)
  writeBytes(writer, text)
}
