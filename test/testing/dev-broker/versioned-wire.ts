/** Bodies of requests and responses by hand, in either of Kafka's encodings: shares nothing with the codecs that it tests. */
import { isFlexible, WireReader, WireWriter } from '../../support/wire.js'

/** Writes a body of an API's version. */
export class BodyWriter {
  readonly #writer = new WireWriter()
  readonly #flexible: boolean

  constructor(apiKey: number, version: number) {
    this.#flexible = isFlexible(apiKey, version)
  }
  int8(value: number): this {
    this.#writer.int8(value)
    return this
  }
  int16(value: number): this {
    this.#writer.int16(value)
    return this
  }
  int32(value: number): this {
    this.#writer.int32(value)
    return this
  }
  int64(value: bigint): this {
    this.#writer.int64(value)
    return this
  }
  boolean(value: boolean): this {
    this.#writer.boolean(value)
    return this
  }
  string(value: string | null): this {
    if (this.#flexible) this.#writer.compactString(value)
    else this.#writer.string(value)
    return this
  }
  bytes(value: Uint8Array): this {
    if (this.#flexible) this.#writer.unsignedVarint(value.length + 1)
    else this.#writer.int32(value.length)
    this.#writer.bytes(value)
    return this
  }
  raw(value: Uint8Array): this {
    this.#writer.bytes(value)
    return this
  }
  array<T>(items: readonly T[], write: (writer: this, item: T) => void): this {
    if (this.#flexible) this.#writer.unsignedVarint(items.length + 1)
    else this.#writer.int32(items.length)
    for (const item of items) write(this, item)
    return this
  }
  nullArray(): this {
    if (this.#flexible) this.#writer.unsignedVarint(0)
    else this.#writer.int32(-1)
    return this
  }
  /** Tagged fields, one of which nobody knows. */
  tags(): this {
    if (this.#flexible) this.#writer.unsignedVarint(1).unsignedVarint(77).unsignedVarint(2).int16(-1)
    return this
  }
  toBuffer(): Buffer {
    return this.#writer.toBuffer()
  }
}

/** Reads a body of an API's version. */
export class BodyReader {
  readonly #reader: WireReader
  readonly #flexible: boolean

  constructor(reader: WireReader, apiKey: number, version: number) {
    this.#reader = reader
    this.#flexible = isFlexible(apiKey, version)
  }
  get remaining(): number {
    return this.#reader.remaining
  }
  int8(): number {
    return this.#reader.int8()
  }
  int16(): number {
    return this.#reader.int16()
  }
  int32(): number {
    return this.#reader.int32()
  }
  int64(): bigint {
    return this.#reader.int64()
  }
  boolean(): boolean {
    return this.#reader.boolean()
  }
  raw(length: number): Buffer {
    return this.#reader.bytes(length)
  }
  string(): string | null {
    return this.#flexible ? this.#reader.compactString() : this.#reader.string()
  }
  bytes(): Buffer {
    const length = this.#flexible ? this.#reader.unsignedVarint() - 1 : this.#reader.int32()
    return this.#reader.bytes(length)
  }
  /** undefined for null. */
  array<T>(read: (reader: this) => T): T[] | undefined {
    const length = this.#flexible ? this.#reader.unsignedVarint() - 1 : this.#reader.int32()
    if (length < 0) return undefined
    return Array.from({ length }, () => read(this))
  }
  /** The bytes of each tagged field, by tag. */
  tags(): Map<number, Buffer> {
    const fields = new Map<number, Buffer>()
    if (!this.#flexible) return fields
    for (let left = this.#reader.unsignedVarint(); left > 0; left -= 1) {
      const tag = this.#reader.unsignedVarint()
      fields.set(tag, this.#reader.bytes(this.#reader.unsignedVarint()))
    }
    return fields
  }
  /** A reader of one tagged field's bytes. */
  static ofTag(bytes: Buffer): BodyReader {
    const flexible = { apiKey: 65, version: 0 }
    return new BodyReader(new WireReader(bytes), flexible.apiKey, flexible.version)
  }
}
