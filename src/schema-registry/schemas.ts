/** Avro, JSON Schema and Protobuf behind one interface. Pure: a compiled schema needs no registry. */
import type { AvroType } from './avro/avsc.js'
import type { Outline } from './protobuf/outline.js'

/** Writes and reads the bytes behind the schema id. Both throw a `Misfit` where they can name the field. */
export interface Schema {
  /** The registry's number, or the GUID that a header gave. */
  readonly id: number | string
  /** Only for Avro. */
  readonly avro?: AvroType
  /** Only for Protobuf. */
  readonly protobuf?: Outline
  /** Only Avro takes the flag here, because its codecs share one `Schema`. */
  write(value: unknown, dropsUnknownFields?: boolean): Uint8Array
  /** Reads what `writer` wrote, as a value of this schema. Both have the same format. */
  read(bytes: Buffer, writer: Schema, afterHeaderId?: Buffer): unknown
}

/** A schema as it is registered. */
export interface SchemaFile {
  readonly text: string
  /** By the names that this schema gives them. Each version of a subject is one object, however it is reached. */
  readonly references: ReadonlyMap<string, SchemaFile>
}

export const unknownFieldRemedy = "remove it, add it to the schema, or create the codec with unknownFields: 'drop'"

export function formatOf({ avro, protobuf }: Schema): string {
  if (protobuf) return 'Protobuf'
  return avro ? 'Avro' : 'JSON'
}

/** Warns once for each `key`. Keys come from the schema and never from a value, so their number is bounded. */
export type WarnOnce = (key: string, message: string, fields?: object) => void

/** A field that does not fit. The message never shows its value, which may be confidential. */
export class Misfit extends Error {
  /** Such as `customer.address.zip`; empty for the value as a whole. */
  readonly path: string
  readonly steps: readonly string[]
  readonly problem: string
  /** The record is good, and the reader is to blame. */
  readonly incompatible: boolean

  constructor(steps: readonly string[], problem: string, incompatible = false) {
    super(`${steps.join('.') || 'the value'} ${problem}`)
    this.path = steps.join('.')
    this.steps = steps
    this.problem = problem
    this.incompatible = incompatible
  }

  /** The same misfit, as the object or the list that holds the field sees it. */
  within(step: string): Misfit {
    return new Misfit([step, ...this.steps], this.problem, this.incompatible)
  }
}

/** An assignment to `__proto__` would replace the prototype. Here it is a key like any other. */
export function setOwn(object: Record<string, unknown>, key: string, value: unknown): void {
  if (key !== '__proto__') object[key] = value
  else Object.defineProperty(object, key, { value, enumerable: true, writable: true, configurable: true })
}

export function kindOf(value: unknown): string {
  if (value === undefined) return 'missing'
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'a list'
  if (isDate(value)) return 'a Date'
  if (value instanceof Map) return 'a Map'
  if (value instanceof Set) return 'a Set'
  if (value instanceof Promise) return 'a Promise'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}

/**
 * A float may round a number, but not to infinity. Rounding to 0 is allowed, because a value that decays ends there.
 */
export function fitsFloat(number: number): boolean {
  return !Number.isFinite(number) || Number.isFinite(Math.fround(number))
}

/** Whether the value has content that no property shows, so that Avro and JSON would write it empty. */
export function hidesContent(value: unknown): boolean {
  return value instanceof Promise || ((value instanceof Map || value instanceof Set) && value.size > 0)
}

// biome-ignore lint/style/noRestrictedGlobals: only the type is used
export function isDate(value: unknown): value is Date {
  return typeof value === 'object' && Object.prototype.toString.call(value) === '[object Date]'
}
