/**
 * Names that Confluent's readers take and avsc refuses, such as the namespace `my-db.public`.
 *
 * avsc puts names into generated code, so it gets escaped ones. Users see the names of the schema.
 */

import { isObject } from '../../base/option-checks.js'
import { type AvroType, isWrapped } from './avsc.js'

type Spelling = (name: string) => string

/** avsc takes the name `__proto__`, but its code would set the prototype of the record. */
export function escapedName(name: string): string {
  return name.replace(/^\d|^_(?=_proto__$)|\W/g, (character) => `_x${character.charCodeAt(0).toString(16)}_`)
}

/** The escaped names of one schema. */
export class AvroNames {
  readonly #originals = new Map<string, string>()

  /** For a field or a symbol. */
  readonly escape: Spelling = (name) => {
    const escaped = escapedName(name)
    if (escaped !== name) this.#originals.set(escaped, name)
    return escaped
  }

  /** For a type or a namespace. */
  readonly escapeDotted: Spelling = (name) => name.split('.').map(this.escape).join('.')

  readonly original: Spelling = (name) => name.replace(/\w+/g, (part) => this.#originals.get(part) ?? part)

  toAvsc(type: AvroType, value: unknown): unknown {
    return this.#originals.size === 0 ? value : respelled(type, value, this.original, (name) => name)
  }

  fromAvsc(type: AvroType, value: unknown): unknown {
    return this.#originals.size === 0 ? value : respelled(type, value, (name) => name, this.original)
  }
}

/** `from` and `to` get avsc's names. Whatever does not fit the type is kept, for avsc to refuse. */
function respelled(type: AvroType | undefined, value: unknown, from: Spelling, to: Spelling): unknown {
  if (type === undefined) return value
  const inner = (part: AvroType | undefined, item: unknown): unknown => respelled(part, item, from, to)
  if (type.symbols) {
    const symbol = type.symbols.find((each) => from(each) === value)
    return symbol === undefined ? value : to(symbol)
  }
  if (type.types && !isWrapped(type)) return inner(type.types[type._getIndex(value) ?? -1], value)
  if (type.itemsType && Array.isArray(value)) return value.map((item) => inner(type.itemsType, item))
  const members = type.fields ?? type.types?.map((branch) => ({ name: branch.branchName, type: branch }))
  if (!isObject(value) || !(members || type.valuesType)) return value
  const byName = new Map(members?.map((member) => [from(member.name), member]))
  const entries = Object.entries(value).map(([key, item]) => {
    const member = byName.get(key)
    return member ? [to(member.name), inner(member.type, item)] : [key, inner(type.valuesType, item)]
  })
  const copy: object = Object.fromEntries(entries)
  // A branch's methods know only the escaped name.
  return type.fields ? Object.setPrototypeOf(copy, Object.getPrototypeOf(value)) : copy
}
