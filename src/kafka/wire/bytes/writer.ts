/**
 * Writes Kafka's wire types into a buffer that grows.
 *
 * It knows no message, and what it writes depends on its calls alone. A number outside its field's range throws a
 * `RangeError`: that is a caller's bug, and no response can cause it.
 */
import { putUnsignedVarint } from './varint.js'

/** A shorter run of bytes is copied faster than it is handed to a socket by itself. */
const minAttachedBytes = 16_384

export class Writer {
  #buffer: Buffer
  #length = 0
  readonly #attached: { readonly at: number; readonly bytes: Uint8Array }[] = []

  /** `room` is the buffer to begin with, or its length. */
  constructor(room: number | Buffer = 256) {
    this.#buffer = typeof room === 'number' ? Buffer.allocUnsafe(room) : room
  }

  get length(): number {
    return this.#attached.reduce((length, { bytes }) => length + bytes.length, this.#length)
  }

  /** What was written, as a view: nothing may be written after it. */
  bytes(): Buffer {
    return this.#attached.length === 0 ? this.#buffer.subarray(0, this.#length) : Buffer.concat(this.parts())
  }

  /** The same in parts, without a copy of the attached bytes. */
  parts(): readonly Uint8Array[] {
    const parts: Uint8Array[] = []
    let from = 0
    for (const { at, bytes } of this.#attached) {
      parts.push(this.#buffer.subarray(from, at), bytes)
      from = at
    }
    parts.push(this.#buffer.subarray(from, this.#length))
    return parts
  }

  int8(value: number): this {
    const at = this.#grow(1)
    this.#buffer.writeInt8(value, at)
    return this
  }

  int16(value: number): this {
    const at = this.#grow(2)
    this.#buffer.writeInt16BE(value, at)
    return this
  }

  int32(value: number): this {
    const at = this.#grow(4)
    this.#buffer.writeInt32BE(value, at)
    return this
  }

  /** Overwrites the four bytes at `at`, which must have been written before anything was attached. */
  int32At(at: number, value: number): this {
    this.#buffer.writeInt32BE(value, at)
    return this
  }

  int64(value: bigint): this {
    const at = this.#grow(8)
    this.#buffer.writeBigInt64BE(value, at)
    return this
  }

  boolean(value: boolean): this {
    return this.int8(value ? 1 : 0)
  }

  unsignedVarint(value: number): this {
    const at = this.#grow(5)
    this.#length = putUnsignedVarint(this.#buffer, at, value)
    return this
  }

  raw(bytes: Uint8Array): this {
    const at = this.#grow(bytes.length)
    this.#buffer.set(bytes, at)
    return this
  }

  /** As `raw`, for bytes that do not change any more: long ones are not copied. */
  attach(bytes: Uint8Array): this {
    if (bytes.length < minAttachedBytes) return this.raw(bytes)
    this.#attached.push({ at: this.#length, bytes })
    return this
  }

  /** A non-compact nullable string, as the request header has it. */
  nullableString(text: string | null): this {
    if (text === null) return this.int16(-1)
    const bytes = Buffer.from(text, 'utf8')
    return this.int16(bytes.length).raw(bytes)
  }

  compactNullableString(text: string | null): this {
    return text === null ? this.unsignedVarint(0) : this.compactString(text)
  }

  compactString(text: string): this {
    const bytes = Buffer.from(text, 'utf8')
    return this.unsignedVarint(bytes.length + 1).raw(bytes)
  }

  #grow(length: number): number {
    const at = this.#length
    const needed = at + length
    if (needed > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(needed, this.#buffer.length * 2))
      this.#buffer.copy(larger, 0, 0, at)
      this.#buffer = larger
    }
    this.#length = needed
    return at
  }
}
