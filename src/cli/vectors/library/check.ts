/** The form of a check of this library against one kind of vector, and the assertions that all checks use. */
import { deepStrictEqual, throws } from 'node:assert'

/** Throws if the library disagrees with the vector. Returns `improved` for a rule that the library does not share. */
export type Check = (vector: never) => unknown

/** By the name of their list of vectors. */
export type Checks = Readonly<Record<string, Check>>

/** A vector with these texts and these numbers. */
export type Fields<Texts extends string, Numbers extends string = never> = Readonly<
  Record<Texts, string> & Record<Numbers, number>
>

/** A field that is undefined counts as absent, because JSON cannot hold it. */
export function same(found: unknown, wanted: unknown): void {
  deepStrictEqual(comparable(found), comparable(wanted))
}

export function bothWays<T>(
  encode: (fields: T) => string | Uint8Array,
  decode: (bytes: Uint8Array) => unknown,
  fields: T,
  bytes: string | Uint8Array,
): void {
  same(hex(encode(fields)), hex(bytes))
  same(decode(Buffer.from(bytes)), fields)
}

export function refuses(
  decode: (bytes: Uint8Array) => unknown,
  bytes: string | Uint8Array,
  { part, offset }: Partial<Fields<'part', 'offset'>> = {},
): void {
  throws(() => decode(Buffer.from(bytes)), {
    code: 'FORMAT',
    ...(part !== undefined && { part }),
    ...(offset !== undefined && { offset }),
  })
}

export function hex(bytes: string | Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

export function unhex(text = ''): Buffer {
  return Buffer.from(text, 'hex')
}

function comparable(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return hex(value)
  if (Array.isArray(value) || value instanceof Map) return [...value].map(comparable)
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  return Object.fromEntries(fields.map(([name, field]) => [name, comparable(field)]))
}
