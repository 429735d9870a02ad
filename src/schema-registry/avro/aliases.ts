/** What a writer's types and fields are called once the reader's aliases are applied, as in Java's `applyAliases`. */
import { type AvroType, avroKind, partsOf, storedType } from './avsc.js'

export class AvroAliases {
  readonly #types = new Map<string, string>()
  /** By the full name of the record. */
  readonly #fields = new Map<string, Map<string, string>>()

  constructor(reader: AvroType) {
    this.#collect(reader)
  }

  nameOf(writer: AvroType): string {
    const { name = '' } = storedType(writer)
    return this.#types.get(name) ?? name
  }

  fieldNamesOf(writer: AvroType): readonly string[] {
    const aliases = this.#fields.get(this.nameOf(writer))
    return storedType(writer).fields?.map(({ name }) => aliases?.get(name) ?? name) ?? []
  }

  haveSameShortName(writer: AvroType, reader: AvroType): boolean {
    return this.nameOf(writer).split('.').at(-1) === (storedType(reader).name ?? '').split('.').at(-1)
  }

  /** Whether two types differ in nothing but namespaces and attributes. */
  areAlike(writer: AvroType, reader: AvroType, visited: Set<string> = new Set()): boolean {
    const [written, wanted] = [storedType(writer), storedType(reader)]
    if (avroKind(written) !== avroKind(wanted) || !this.haveSameShortName(written, wanted)) return false
    if (written.size !== wanted.size || written.symbols?.join() !== wanted.symbols?.join()) return false
    if (wanted.fields) {
      const pair = `${written.name} ${wanted.name}`
      if (visited.has(pair)) return true
      visited.add(pair)
      if (this.fieldNamesOf(written).join() !== wanted.fields.map(({ name }) => name).join()) return false
    }
    const [parts, others] = [partsOf(written), partsOf(wanted)]
    if (parts.length !== others.length) return false
    return parts.every((part, index) => others[index] && this.areAlike(part, others[index], visited))
  }

  #collect(reader: AvroType): void {
    const type = storedType(reader)
    const { name = '', aliases = [], fields } = type
    for (const alias of aliases) this.#types.set(alias, name)
    if (fields) {
      if (this.#fields.has(name)) return
      this.#fields.set(name, new Map(fields.flatMap((field) => field.aliases.map((alias) => [alias, field.name]))))
    }
    for (const part of partsOf(type)) this.#collect(part)
  }
}
