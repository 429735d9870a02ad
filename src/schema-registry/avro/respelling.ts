/** Copies those parts of a value that hold an escaped name, from the schema's spelling to avsc's or back. Pure. */
import { isObject } from '../../base/option-checks.js'
import { setOwn } from '../schemas.js'
import { type AvroField, type AvroType, isWrapped, partsOf } from './avsc.js'
import { fieldCode, generated } from './generated.js'
import type { Spelling } from './names.js'

/** Whatever does not fit the type is kept, for avsc to refuse. Fields that the schema lacks may be left out. */
export type Respeller = (value: unknown) => unknown

/** A field of a record, or a branch of a wrapped union. */
type Member = Pick<AvroField, 'name' | 'type'>

const kept: Respeller = (value) => value

/** `from` and `to` get avsc's names. A logical type converts its own values, so it is not entered. */
export function respellerOf(root: AvroType, from: Spelling, to: Spelling): Respeller {
  /** By a record's fields, which a variant of the type shares with it. A record may contain itself. */
  const records = new Map<readonly AvroField[], Respeller>()

  /** The name of a type or a namespace shows only in a wrapped union. */
  function showsEscapes(type: AvroType): boolean {
    const types = new Set([type])
    // The loop also visits the types that it adds.
    for (const each of types) {
      const names = each.symbols ?? membersOf(each).map(({ name }) => name)
      if (names.some((name) => from(name) !== to(name))) return true
      for (const part of partsOf(each)) types.add(part)
    }
    return false
  }

  function ofType(type: AvroType): Respeller {
    const { symbols, fields, types = [], itemsType, valuesType } = type
    const known = fields && records.get(fields)
    if (known) return known
    if (!showsEscapes(type)) return kept
    if (symbols) return ofSymbols(new Map(symbols.map((symbol) => [from(symbol), to(symbol)])))
    if (itemsType) return ofList(ofType(itemsType))
    if (valuesType) return ofMap(ofType(valuesType))
    if (fields) {
      records.set(fields, (value) => copy(value))
      const copy = copierOf(fields, type.recordConstructor.prototype)
      records.set(fields, copy)
      return copy
    }
    if (isWrapped(type)) {
      // A branch's methods know only the escaped name, so the copy is a plain object.
      return ofBranches(new Map(membersOf(type).map((each) => [from(each.name), copierOf([each], Object.prototype)])))
    }
    const branches = types.map(ofType)
    return (value) => (branches[type._getIndex(value) ?? -1] ?? kept)(value)
  }

  function copierOf(members: readonly Member[], prototype: object): Respeller {
    const steps = members.map(({ name }, index) => {
      const [key, field] = [JSON.stringify(to(name)), `parts[${index}](${fieldCode(from(name))})`]
      return to(name) === '__proto__' ? `setOwn(this, ${key}, ${field});` : `this[${key}] = ${field};`
    })
    const code = `function Copy(value) { ${steps.join('\n')} }
      Copy.prototype = prototype
      return (value) => (isObject(value) ? new Copy(value) : value)`
    return generated(code, { isObject, setOwn, prototype, parts: members.map(({ type }) => ofType(type)) })
  }

  return ofType(root)
}

function membersOf(type: AvroType): readonly Member[] {
  if (!isWrapped(type)) return type.fields ?? []
  return type.types?.map((branch) => ({ name: branch.branchName, type: branch })) ?? []
}

function ofSymbols(symbols: ReadonlyMap<unknown, string>): Respeller {
  return (value) => symbols.get(value) ?? value
}

function ofList(respell: Respeller): Respeller {
  return (value) => (Array.isArray(value) ? value.map((item) => respell(item)) : value)
}

function ofMap(respell: Respeller): Respeller {
  return (value) => {
    if (!isObject(value)) return value
    const copy: Record<string, unknown> = {}
    for (const key of Object.keys(value)) setOwn(copy, key, respell(value[key]))
    return copy
  }
}

function ofBranches(branches: ReadonlyMap<unknown, Respeller>): Respeller {
  return (value) => {
    const keys = isObject(value) ? Object.keys(value) : []
    return ((keys.length === 1 && branches.get(keys[0])) || kept)(value)
  }
}
