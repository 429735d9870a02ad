/**
 * The list at the end of each value of the fleet's topic: fields that a row may have, and to which later versions may
 * add.
 *
 * `count i16`, then for each field `tag i16 | size i16 | bytes`, in rising order of the tags. Readers skip tags that
 * they do not know. Size and bytes of a text are a string, so a text needs no second length.
 */
import { coordinationError } from '../../base/errors.js'
import {
  type ByteReader,
  byteWriter,
  expectEnd,
  formatError,
  isWellFormed,
  readInt16,
  readSlice,
  utf8,
  writeBytes,
  writeInt16,
  writeInt32,
  writeInt64,
  writeString,
} from '../bytes.js'
import { readText, shown } from '../names.js'

/** The greatest length of a text that is no name, in bytes of UTF-8. */
export const maxTextBytes = 512

/** The bytes of the list. The place of a field is its tag; undefined leaves it out. */
export function encodeTaggedFields(fields: readonly (Uint8Array | undefined)[]): Uint8Array {
  const present = fields.filter((bytes) => bytes !== undefined)
  const writer = byteWriter(present.reduce((size, bytes) => size + 4 + bytes.byteLength, 2))
  writeInt16(writer, present.length)
  for (const [tag, bytes] of fields.entries()) {
    if (bytes === undefined) continue
    writeInt16(writer, tag)
    writeString(writer, bytes)
  }
  return writer.bytes
}

/** A field without content, which is there if `isSet`. */
export function flagField(isSet: boolean): Uint8Array | undefined {
  return isSet ? new Uint8Array(0) : undefined
}

/** Throws `CONFIG` for a text above 512 bytes or with a lone surrogate. */
export function textField(option: string, text: string | undefined): Uint8Array | undefined {
  if (text === undefined) return undefined
  const refuse = (why: string): Error => {
    const message = `${option} ${shown(text)} ${why}; use at most ${maxTextBytes} bytes of valid Unicode`
    return coordinationError('CONFIG', message, { option })
  }
  if (!isWellFormed(text)) throw refuse('has a lone surrogate, which UTF-8 cannot encode')
  const bytes = utf8(text)
  if (bytes.byteLength > maxTextBytes) throw refuse(`is ${bytes.byteLength} bytes long`)
  return bytes
}

/** A text with its length, for the body of a row or a list. Throws as `textField`. */
export function stringField(option: string, text: string): Uint8Array {
  const bytes = textField(option, text) ?? new Uint8Array(0)
  return joinedFields([int16Field(bytes.byteLength), bytes])
}

export function joinedFields(parts: readonly Uint8Array[]): Uint8Array {
  const writer = byteWriter(parts.reduce((size, part) => size + part.byteLength, 0))
  for (const part of parts) writeBytes(writer, part)
  return writer.bytes
}

/** The caller has checked that the value is a signed 16-bit integer. */
export function int16Field(value: number): Uint8Array {
  const writer = byteWriter(2)
  writeInt16(writer, value)
  return writer.bytes
}

/** The caller has checked that the value is a signed 32-bit integer. */
export function int32Field(value: number): Uint8Array {
  const writer = byteWriter(4)
  writeInt32(writer, value)
  return writer.bytes
}

/** Throws `CONFIG` for a value that is no offset. */
export function offsetField(option: string, offset: bigint): Uint8Array {
  const writer = byteWriter(8)
  writeInt64(writer, option, checkedOffset(option, offset))
  return writer.bytes
}

/** The offset as it is. Throws `CONFIG` for a negative one. */
export function checkedOffset(option: string, offset: bigint): bigint {
  if (offset >= 0n) return offset
  throw coordinationError('CONFIG', `${option} ${offset} is not an offset; use 0 or more`, { option })
}

/** The value as it is. Throws `CONFIG` unless it is an integer in the range. */
export function checkedInteger(option: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value
  const message = `${option} ${value} is out of range; use an integer from ${min} to ${max}`
  throw coordinationError('CONFIG', message, { option })
}

export type ReadField<T> = (reader: ByteReader, name: string) => T

/** The fields of a row by name. Each reader stands at the size of its field and ends with the field. */
export type TaggedFields<Name extends string> = ReadonlyMap<Name, ByteReader>

/**
 * Reads the list; each known tag has its name at its place in `names`. Throws `FORMAT`, for the list itself with the
 * part `tags`.
 */
export function readTaggedFields<Name extends string>(
  reader: ByteReader,
  names: readonly (Name | undefined)[],
): TaggedFields<Name> {
  const start = reader.offset
  const count = readInt16(reader, 'tags')
  if (count < 0) throw formatError(reader, 'tags', start, `negative count ${count}`)
  const fields = new Map<Name, ByteReader>()
  let last = -1
  for (let index = 0; index < count; index++) {
    const tagStart = reader.offset
    const tag = readInt16(reader, 'tags')
    if (tag <= last) throw formatError(reader, 'tags', tagStart, `tag ${tag} after ${last}, tags must rise`)
    last = tag
    const name = names[tag]
    const part = name ?? 'tags'
    const sizeStart = reader.offset
    const size = readInt16(reader, part)
    if (size < 0) throw formatError(reader, part, sizeStart, `negative length ${size}`)
    const field = readSlice(reader, part, size)
    if (name !== undefined) fields.set(name, { ...field, offset: sizeStart })
  }
  return fields
}

/**
 * The field `name`, whose size and bytes are a string for `read`; undefined where the row does not have it. Throws
 * `FORMAT`.
 */
export function stringOf<Name extends string, T>(
  fields: TaggedFields<Name>,
  name: Name,
  read: ReadField<T>,
): T | undefined {
  const reader = fields.get(name)
  return reader && read(reader, name)
}

/** A text that is no name; undefined where the row does not have it. Throws `FORMAT`. */
export function textOf<Name extends string>(fields: TaggedFields<Name>, name: Name): string | undefined {
  return stringOf(fields, name, (reader) => readText(reader, name, maxTextBytes))
}

/** The field `name`, whose bytes `read` has to use up; undefined where the row does not have it. Throws `FORMAT`. */
export function contentOf<Name extends string, T>(
  fields: TaggedFields<Name>,
  name: Name,
  read: ReadField<T>,
): T | undefined {
  const reader = fields.get(name)
  if (reader === undefined) return undefined
  readInt16(reader, name)
  const value = read(reader, name)
  expectEnd(reader, name)
  return value
}

/** Whether the row has the field `name`. Throws `FORMAT` where it has content. */
export function flagOf<Name extends string>(fields: TaggedFields<Name>, name: Name): boolean {
  return contentOf(fields, name, () => true) ?? false
}

/** Reads a number and refuses one below `least`. */
export function atLeast<T extends number | bigint>(min: T, read: ReadField<T>): ReadField<T> {
  return (reader, name) => {
    const start = reader.offset
    const value = read(reader, name)
    if (value < min) throw formatError(reader, name, start, `${value} is below ${min}`)
    return value
  }
}
