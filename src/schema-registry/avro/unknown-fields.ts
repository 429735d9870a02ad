/** Finds the fields of a value that its Avro schema lacks. avsc drops them without a word. Pure. */

import { isObject } from '../../base/option-checks.js'
import { Misfit, unknownFieldRemedy } from '../schemas.js'
import { type AvroField, type AvroType, isWrapped } from './avsc.js'

/** Passes over what does not fit the type, for avsc to refuse. */
type Finder = (value: unknown) => Misfit | undefined

/** By a record's fields, which a variant of the type shares with it. A record may contain itself. */
type Finders = Map<readonly AvroField[], Finder>

/** Undefined if `type` holds no record. */
export function unknownFieldFinderOf(type: AvroType, known: Finders = new Map()): Finder | undefined {
  const { types, fields, itemsType, valuesType, underlyingType } = type
  if (fields) return known.get(fields) ?? finderOfRecord(type, fields, known)
  if (types) return finderOfUnion(type, types, known)
  const part = underlyingType ?? itemsType ?? valuesType
  const find = part && unknownFieldFinderOf(part, known)
  if (find === undefined) return undefined
  if (underlyingType) return (value) => find(storedValueOf(type, value))
  if (itemsType) {
    return (value) => {
      if (!Array.isArray(value)) return undefined
      for (let index = 0; index < value.length; index++) {
        const unknown = find(value[index])
        if (unknown) return unknown.within(String(index))
      }
      return undefined
    }
  }
  return (value) => {
    if (!isObject(value)) return undefined
    for (const key of Object.keys(value)) {
      const unknown = find(value[key])
      if (unknown) return unknown.within(key)
    }
    return undefined
  }
}

function finderOfRecord(type: AvroType, fields: readonly AvroField[], known: Finders): Finder {
  const names = new Set(fields.map(({ name }) => name))
  const parts: { readonly name: string; readonly find: Finder }[] = []
  const finder: Finder = (value) => {
    if (!isObject(value)) return undefined
    for (const key of Object.keys(value)) {
      if (names.has(key) || value[key] === undefined || typeof value[key] === 'function') continue
      const meant = [...names].find((name) => folded(name) === folded(key) && value[name] === undefined)
      const hint = meant === undefined ? '' : ` (did you mean ${meant}?)`
      return new Misfit([key], `is not a field of ${type.name}${hint}; ${unknownFieldRemedy}`)
    }
    for (const { name, find } of parts) {
      const unknown = find(value[name])
      if (unknown) return unknown.within(name)
    }
    return undefined
  }
  known.set(fields, finder)
  for (const { name, type } of fields) {
    const find = unknownFieldFinderOf(type, known)
    if (find) parts.push({ name, find })
  }
  return finder
}

function finderOfUnion(union: AvroType, types: readonly AvroType[], known: Finders): Finder | undefined {
  const branches = types.map((branch) => ({ name: branch.branchName, find: unknownFieldFinderOf(branch, known) }))
  if (!branches.some(({ find }) => find)) return undefined
  if (!isWrapped(union)) return (value) => branches[union._getIndex(value) ?? -1]?.find?.(value)
  return (value) => {
    const branch = branches.find(({ name }) => Object.hasOwn(Object(value), name))
    return branch?.find?.(Object(value)[branch.name])?.within(branch.name)
  }
}

/** The user's conversion throws for a value that does not fit. */
function storedValueOf(logical: AvroType, value: unknown): unknown {
  try {
    return logical._toValue(value)
  } catch {
    return undefined
  }
}

/** `_x2d_` is an escaped hyphen. */
function folded(name: string): string {
  return name.replace(/_x2d_|[_-]/g, '').toLowerCase()
}
