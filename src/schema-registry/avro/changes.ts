/** Finds the parts of a value that avsc accepts, but would write as something else. Pure. */
import { isObject } from '../../base/option-checks.js'
import { isWellFormed } from '../../format/bytes.js'
import { fitsFloat, hidesContent, isDate, kindOf, Misfit } from '../schemas.js'
import { type AvroField, type AvroType, isWrapped } from './avsc.js'

/** Takes only a value that is valid for avsc. */
export type ChangeFinder = (value: unknown) => Misfit | undefined

/** By a record's fields, which a variant of the type shares with it. A record may contain itself. */
type Finders = Map<readonly AvroField[], ChangeFinder>

/** Undefined if no value of `type` can change. Passes over logical types, whose values have a shape of the user's. */
export function changeFinderOf(type: AvroType, known: Finders = new Map()): ChangeFinder | undefined {
  const { typeName, types, fields, itemsType, valuesType } = type
  if (typeName === 'string') return changeOfText
  if (typeName === 'float') return changeOfFloat
  if (fields) return known.get(fields) ?? finderOfRecord(fields, known)
  if (itemsType) return finderOfList(changeFinderOf(itemsType, known))
  if (valuesType) return finderOfMap(changeFinderOf(valuesType, known))
  const branches = types?.map((branch) => ({ name: branch.branchName, find: changeFinderOf(branch, known) }))
  if (!branches?.some(({ find }) => find)) return undefined
  if (!isWrapped(type)) return (value) => branches[type._getIndex(value) ?? -1]?.find?.(value)
  return (value) => {
    const branch = branches.find(({ name }) => Object.hasOwn(Object(value), name))
    return branch?.find?.(Object(value)[branch.name])?.within(branch.name)
  }
}

function finderOfRecord(fields: readonly AvroField[], known: Finders): ChangeFinder {
  const parts: { readonly name: string; readonly find: ChangeFinder }[] = []
  const finder: ChangeFinder = (value) => {
    // avsc takes nearly anything for a record whose fields all have defaults.
    if (!showsFields(value)) return writtenEmpty(value)
    for (const { name, find } of parts) {
      const field = value[name]
      const change = field === undefined ? undefined : find(field)
      if (change) return change.within(name)
    }
    return undefined
  }
  known.set(fields, finder)
  for (const { name, type } of fields) {
    const find = changeFinderOf(type, known)
    if (find) parts.push({ name, find })
  }
  return finder
}

function finderOfList(find: ChangeFinder | undefined): ChangeFinder | undefined {
  if (find === undefined) return undefined
  return (value) => {
    const items = value as readonly unknown[]
    for (let index = 0; index < items.length; index++) {
      const change = find(items[index])
      if (change) return change.within(String(index))
    }
    return undefined
  }
}

function finderOfMap(find: ChangeFinder | undefined): ChangeFinder {
  return (value) => {
    if (!showsFields(value)) return writtenEmpty(value)
    for (const key of Object.keys(value)) {
      const change = changeOfText(key) ?? find?.(value[key])
      if (change) return change.within(key)
    }
    return undefined
  }
}

function showsFields(value: unknown): value is Record<string, unknown> {
  return isObject(value) && !isDate(value) && !hidesContent(value)
}

function writtenEmpty(value: unknown): Misfit {
  return new Misfit([], `is ${kindOf(value)}, which would be written empty; give a plain object`)
}

function changeOfText(value: unknown): Misfit | undefined {
  if (isWellFormed(value as string)) return undefined
  return new Misfit([], 'has a lone surrogate, which UTF-8 cannot encode; give valid Unicode')
}

function changeOfFloat(value: unknown): Misfit | undefined {
  return fitsFloat(value as number) ? undefined : new Misfit([], 'is beyond the range of a float; use a double')
}
