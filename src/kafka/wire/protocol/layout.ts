/**
 * The words in which `messages.ts` lays out a message. A layout gives the reader, the writer and the types of both.
 *
 * `FieldReader` checks every length, and hides the difference between flexible versions and earlier ones.
 */
import type { FieldReader, FieldWriter, TaggedField } from '../bytes/fields.js'

/** A writer may leave the field out if `Written` includes undefined. A reader omits it if `Read` is undefined. */
export interface Field<Read, Written = Read> {
  /** Throws `MalformedError`. */
  readonly read: (reader: FieldReader, version: number) => Read
  readonly write: (writer: FieldWriter, value: Written, version: number) => void
  /** Set if the field stands among the tagged fields at the end of its structure. */
  readonly tagged?: { readonly tag: number; readonly field: Field<Read, Written> }
}

export type ReadBy<F> = F extends Field<infer Read, never> ? Read : never
export type WrittenBy<F> = F extends Field<unknown, infer Written> ? Written : never

export const int8: Field<number> = { read: (from) => from.int8(), write: (to, value) => to.int8(value) }
export const int16: Field<number> = { read: (from) => from.int16(), write: (to, value) => to.int16(value) }
export const int32: Field<number> = { read: (from) => from.int32(), write: (to, value) => to.int32(value) }
export const int64: Field<bigint> = { read: (from) => from.int64(), write: (to, value) => to.int64(value) }
export const boolean: Field<boolean> = { read: (from) => from.boolean(), write: (to, value) => to.boolean(value) }
export const uuid: Field<string> = { read: (from) => from.uuid(), write: (to, value) => to.uuid(value) }
export const string: Field<string> = { read: (from) => from.string(), write: (to, value) => to.string(value) }
export const nullableString: Field<string | null> = {
  read: (from) => from.nullableString(),
  write: (to, value) => to.string(value),
}

/** All empty bytes share this, because a buffer for each would need a hundred times the memory of the message. */
const noBytes = Buffer.alloc(0)
/** Read as a copy, because a group keeps the bytes for longer than their request. Null is read as empty. */
export const bytes: Field<Uint8Array> = {
  read(from) {
    const view = from.nullableBytes()
    return view === null || view.length === 0 ? noBytes : Buffer.from(view)
  },
  write: (to, value) => to.bytes(value),
}

export function nullableArray<Read, Written>(
  element: Field<Read, Written>,
): Field<readonly Read[] | null, readonly Written[] | null> {
  return {
    read: (from, version) => from.nullableArray(() => element.read(from, version)),
    write: (to, values, version) => to.array(values, (_, value) => element.write(to, value, version)),
  }
}

/** Null is read as empty. */
export function array<Read, Written>(element: Field<Read, Written>): Field<readonly Read[], readonly Written[]> {
  const { read, write } = nullableArray(element)
  return { read: (from, version) => read(from, version) ?? [], write }
}

/** A field that is written as `fallback` if the writer gives no value. */
export function optional<Read, Written>(
  field: Field<Read, Written>,
  fallback: NoInfer<Written>,
): Field<Read, Written | undefined> {
  return { read: field.read, write: (to, value = fallback, version) => field.write(to, value, version) }
}

/** A field that neither the client nor the dev broker looks at. It is skipped, and always written as `value`. */
export function unused<Written>(field: Field<unknown, Written>, value: NoInfer<Written>): Field<undefined> {
  return {
    read: (from, version) => void field.read(from, version),
    write: (to, _, version) => field.write(to, value, version),
  }
}

/** An unused field needs no fallback. */
type Fallback<Read, Written> = undefined extends Read ? [] : [fallback: NoInfer<Read & Written>]

/** An optional field that only the versions `first` to `last` have. In the others it is read as `fallback`. */
export function between<Read, Written>(
  [first, last]: readonly [number, number],
  field: Field<Read, Written>,
  ...given: Fallback<Read, Written>
): Field<Read, Written | undefined> {
  if (field.tagged !== undefined) throw new Error('A tagged field takes no versions; use `tagged` alone')
  const fallback = given[0] as Read & Written
  return {
    read: (from, version) => (version >= first && version <= last ? field.read(from, version) : fallback),
    write: (to, value = fallback, version) => {
      if (version >= first && version <= last) field.write(to, value, version)
    },
  }
}

/** As `between`, for a field that every version from `first` on has. */
export function since<Read, Written>(
  first: number,
  field: Field<Read, Written>,
  ...fallback: Fallback<Read, Written>
): Field<Read, Written | undefined> {
  return between([first, Number.POSITIVE_INFINITY], field, ...fallback)
}

/** A tagged field (KIP-482). It is read as `fallback` if the message lacks it. A structure lists its tags in order. */
export function tagged<Read, Written>(
  tag: number,
  field: Field<Read, Written>,
  fallback: NoInfer<Read & Written>,
): Field<Read, Written | undefined> {
  return { read: () => fallback, write: () => {}, tagged: { tag, field: optional(field, fallback) } }
}

type Fields = Readonly<Record<string, Field<unknown, never>>>
type ReadStruct<F> = { readonly [K in keyof F as ReadBy<F[K]> extends undefined ? never : K]: ReadBy<F[K]> }
type OptionalIn<F> = { [K in keyof F]: undefined extends WrittenBy<F[K]> ? K : never }[keyof F]
type WrittenStruct<F> = { readonly [K in Exclude<keyof F, OptionalIn<F>>]: WrittenBy<F[K]> } & {
  readonly [K in OptionalIn<F>]?: WrittenBy<F[K]>
}

/** The fields lie on the wire in the order of their keys. Tagged fields that the layout lacks are skipped. */
export function struct<F extends Fields>(fields: F): Field<ReadStruct<F>, WrittenStruct<F>> {
  const named = Object.entries(fields).map(([name, field]) => ({ name, field }))
  const tags = named.flatMap(({ name, field }) => (field.tagged === undefined ? [] : [{ name, ...field.tagged }]))
  return {
    read(from, version) {
      const values: Record<string, unknown> = {}
      for (const { name, field } of named) {
        const value = field.read(from, version)
        if (value !== undefined) values[name] = value
      }
      from.end((found, content) => {
        for (const { name, tag, field } of tags) if (tag === found) values[name] = field.read(content, version)
      })
      return values as ReadStruct<F>
    },
    write(to, given, version) {
      const values = given as Readonly<Record<string, unknown>>
      for (const { name, field } of named) field.write(to, values[name] as never, version)
      to.end(
        ...tags.map(({ name, tag, field }): TaggedField => {
          return [tag, (content) => field.write(content, values[name] as never, version)]
        }),
      )
    },
  }
}

/** A byte before the structure says whether it is there. */
export function nullableStruct<F extends Fields>(fields: F): Field<ReadStruct<F> | null, WrittenStruct<F> | null> {
  const { read, write } = struct(fields)
  return {
    read: (from, version) => (from.int8() < 0 ? null : read(from, version)),
    write: (to, value, version) => (value === null ? to.int8(-1) : write(to.int8(1), value, version)),
  }
}
