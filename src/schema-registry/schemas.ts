/** Avro and JSON Schema behind one interface. Pure: a compiled schema needs no registry. */
import { type AvroLayout, checkLengths } from './avro-lengths.js'

/** Writes and reads the bytes behind the schema id. Both throw a `Misfit` where they can name the field. */
export interface Schema {
  readonly id: number
  /** Absent for JSON Schema. */
  readonly avro?: CompiledAvro
  write(value: unknown): Uint8Array
  /** Reads what `writer` wrote, as a value of this schema. Both are Avro, or both are JSON Schema. */
  read(bytes: Buffer, writer: Schema): unknown
}

/** A field that does not fit. The message never shows its value, which may be confidential. */
export class Misfit extends Error {
  /** Such as `customer.address.zip`; empty for the value as a whole. */
  readonly path: string

  constructor(steps: readonly string[], problem: string) {
    super(`${steps.join('.') || 'the value'} ${problem}`)
    this.path = steps.join('.')
  }
}

export interface CompiledSchema {
  isValid(value: unknown, options: { errorHook(path: string[], found: unknown, wanted: AvroType): void }): boolean
}

export interface CompiledAvro extends CompiledSchema, AvroLayout {
  toBuffer(value: unknown): Buffer
  fromBuffer(bytes: Buffer, resolver?: unknown): unknown
  createResolver(writer: unknown): unknown
}

interface AvroType {
  readonly typeName: string
  readonly name?: string
  /** The branches of a union. */
  readonly types?: readonly AvroType[]
  readonly symbols?: readonly string[]
}

export function avroSchema(id: number, avro: CompiledAvro): Schema {
  // avsc generates code for each resolver.
  const resolvers = new WeakMap<Schema, unknown>()
  return {
    id,
    avro,
    write(value) {
      try {
        return avro.toBuffer(value)
      } catch (error) {
        avro.isValid(value, { errorHook: throwAvroMisfit })
        throw error
      }
    },
    read(bytes, writer) {
      if (writer.id !== id && !resolvers.has(writer)) resolvers.set(writer, avro.createResolver(writer.avro))
      checkLengths(writer.avro ?? avro, bytes)
      return avro.fromBuffer(bytes, resolvers.get(writer))
    },
  }
}

export function jsonSchema(id: number, compiled: CompiledSchema): Schema {
  const parse = (text: string): unknown => {
    const value = parseJson(text)
    compiled.isValid(value, { errorHook: throwJsonMisfit })
    return value
  }
  return {
    id,
    write(value) {
      const text = JSON.stringify(value)
      if (text === undefined) throw new Misfit([], `is ${kindOf(value)}, wanted JSON`)
      // The text is checked, as readers will do: a Date has become a string in it, and NaN has become null.
      parse(text)
      return Buffer.from(text)
    },
    read: (bytes) => parse(bytes.toString()),
  }
}

/** The error of `JSON.parse` quotes the text. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw new Misfit([], 'is no JSON')
  }
}

function throwAvroMisfit(path: readonly string[], found: unknown, wanted: AvroType): never {
  throw new Misfit(path, `is ${kindOf(found)}, wanted ${nameOf(wanted)}`)
}

function nameOf({ typeName, name, types, symbols }: AvroType): string {
  if (typeName === 'long') return 'long (a whole number below 2^53; bigint needs the option avro)'
  return (types?.map(nameOf) ?? symbols)?.join(' or ') ?? name ?? typeName
}

/** The package gives a JSON pointer and Ajv's message. For a missing field the pointer names the object around it. */
function throwJsonMisfit([pointer = '']: readonly string[], message: unknown): never {
  const [, ...steps] = pointer.split('/').map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'))
  const [, missing] = /required property '(.*)'$/.exec(String(message)) ?? []
  throw missing === undefined ? new Misfit(steps, String(message)) : new Misfit([...steps, missing], 'is missing')
}

function kindOf(value: unknown): string {
  if (value === undefined) return 'missing'
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'a list'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}
