/** Makes avsc compile Avro schemas as registries store them. The user's options, and so the shapes of values, hold. */
import { readMap } from './avro-blocks.js'
import { usableDefault } from './avro-defaults.js'
import { numberLong } from './avro-longs.js'
import { AvroNames } from './avro-names.js'
import { type AvroOptions, type AvroType, type Avsc, variantOf } from './avsc.js'
import { isObject } from './schemas.js'

export interface CompiledAvro {
  readonly type: AvroType
  readonly names: AvroNames
}

type AvroDefinition = Record<string, unknown>

const namedKinds = new Set<unknown>(['record', 'error', 'enum', 'fixed'])
const unnamedKinds = new Set(['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string', 'array', 'map'])

/** `references` come after the references that they need. */
export function compileAvro(
  avsc: Avsc,
  schema: unknown,
  references: readonly unknown[] = [],
  given: AvroOptions = {},
): CompiledAvro {
  const hook = new TypeHook(avsc, given)
  // avsc adds each named type to `registry`, and would refuse the next version of the same name.
  const options: AvroOptions = { ...given, registry: { ...given.registry }, typeHook: (...all) => hook.typeOf(...all) }
  for (const reference of references) avsc.forSchema(reference, options)
  return { type: avsc.forSchema(schema, options), names: hook.names }
}

/** Stands for the type of a field with a default. avsc asks for the type first, and reads `field.default` after it. */
interface DefaultedType {
  readonly field: AvroDefinition
  readonly schema: unknown
  readonly json: unknown
}

class TypeHook {
  readonly names = new AvroNames()
  readonly #avsc: Avsc
  readonly #given: AvroOptions
  readonly #long: AvroType
  readonly #longBesideNumbers: AvroType
  readonly #besideNumbers = new WeakSet<object>()
  readonly #defaulted = new Set<unknown>()
  readonly #prepared = new WeakSet<object>()
  readonly #logical = new WeakSet<object>()

  constructor(avsc: Avsc, given: AvroOptions) {
    this.#avsc = avsc
    this.#given = given
    const plain = avsc.forSchema('long')
    const large = given.registry?.long?.typeName === 'abstract:long' ? given.registry.long : undefined
    // An unwrapped union gives a bigint only to an abstract type. But only a plain long makes avsc wrap [int, long].
    this.#long = numberLong(plain, large, large?.typeName ?? 'long')
    this.#longBesideNumbers = numberLong(plain, large, 'long')
  }

  /** Undefined leaves the schema to avsc. */
  typeOf(schema: unknown, options: AvroOptions): AvroType | undefined {
    if (this.#defaulted.has(schema)) return this.#withDefault(schema as DefaultedType, options)
    if (isObject(schema) && this.#prepared.has(schema)) return undefined
    const ofUser = this.#given.typeHook?.(schema, options)
    if (ofUser) return ofUser
    if (typeof schema === 'string') return this.#named(schema, options)
    if (Array.isArray(schema)) this.#noteNumbers(schema, options)
    if (!isObject(schema)) return undefined
    // A logical type asks again with the same schema, for its underlying type.
    if (isLogical(schema, options) && !this.#logical.has(schema)) return void this.#logical.add(schema)
    if (schema.type === 'long') return this.#besideNumbers.has(schema) ? this.#longBesideNumbers : this.#long
    if (schema.type === 'map') return this.#map(schema, options)
    if (namedKinds.has(schema.type)) return this.#avsc.forSchema(this.#prepare(schema), options)
    // Java also takes `{ "type": "Name" }` for a type that has been defined.
    const isName = typeof schema.type === 'string' && !unnamedKinds.has(schema.type)
    return isName ? this.#avsc.forSchema(schema.type, options) : undefined
  }

  #map(schema: AvroDefinition, options: AvroOptions): AvroType {
    const copy = { ...schema }
    this.#prepared.add(copy)
    const map = this.#avsc.forSchema(copy, options)
    const { valuesType } = map
    return valuesType ? variantOf(map, { _read: (tap) => readMap(tap, () => valuesType._read(tap)) }) : map
  }

  #named(name: string, options: AvroOptions): AvroType | undefined {
    const escaped = this.names.escapeDotted(name)
    if (escaped !== name) return this.#avsc.forSchema(escaped, options)
    // Java also looks for a short name among the types without a namespace.
    const { registry = {}, namespace } = options
    return Object.hasOwn(registry, name) && !name.includes('.')
      ? (registry[`${namespace}.${name}`] ?? registry[name])
      : undefined
  }

  #noteNumbers(branches: readonly unknown[], options: AvroOptions): void {
    const kinds = branches.map((branch) => (isObject(branch) && !isLogical(branch, options) ? branch.type : branch))
    if (!kinds.some((kind) => kind === 'int' || kind === 'float' || kind === 'double')) return
    for (const branch of branches) if (isObject(branch)) this.#besideNumbers.add(branch)
  }

  #prepare(schema: AvroDefinition): AvroDefinition {
    const copy = {
      ...schema,
      ...spelled(schema, ['name', 'namespace', 'aliases'], this.names.escapeDotted),
      ...spelled(schema, ['symbols', 'default'], this.names.escape),
      ...(Array.isArray(schema.fields) && { fields: schema.fields.map((field) => this.#prepareField(field)) }),
    }
    this.#prepared.add(copy)
    return copy
  }

  #prepareField(given: AvroDefinition): AvroDefinition {
    const field = {
      ...given,
      ...spelled(given, ['name', 'aliases'], this.names.escape),
      ...spelled(given, ['order'], (order) => order.toLowerCase()),
    }
    if (given.default === undefined) return field
    field.type = { field, schema: given.type, json: given.default } satisfies DefaultedType
    this.#defaulted.add(field.type)
    return field
  }

  #withDefault({ field, schema, json }: DefaultedType, options: AvroOptions): AvroType {
    const type = this.#avsc.forSchema(schema, options)
    field.default = usableDefault(type, json)
    // With `wrap: 2` avsc asks to convert a default, and this one is converted already.
    return variantOf(type, { _copy: (value, how) => (how?.wrap === 2 ? value : type._copy(value, how)) })
  }
}

function isLogical({ logicalType }: AvroDefinition, { logicalTypes }: AvroOptions): boolean {
  return typeof logicalType === 'string' && logicalTypes?.[logicalType] !== undefined
}

function spelled(definition: AvroDefinition, keys: readonly string[], spell: (name: string) => string): AvroDefinition {
  const one = (value: unknown): unknown => (typeof value === 'string' ? spell(value) : value)
  const all = (value: unknown): unknown => (Array.isArray(value) ? value.map(one) : one(value))
  return Object.fromEntries(keys.map((key) => [key, all(definition[key])]))
}
