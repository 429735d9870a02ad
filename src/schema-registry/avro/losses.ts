/**
 * Finds the parts of a value that avsc would lose without a word: fields that the schema lacks, and what it accepts but
 * writes as something else. One walk finds both. Pure.
 */
import { isObject } from '../../base/option-checks.js'
import { isWellFormed } from '../../format/bytes.js'
import { fitsFloat, hidesContent, isDate, kindOf, Misfit, unknownFieldRemedy } from '../schemas.js'
import { type AvroField, type AvroType, isWrapped } from './avsc.js'
import { fieldCode, generated } from './generated.js'
import type { Spelling } from './names.js'

export type LossFinder = (value: unknown) => Misfit | undefined

export interface LossSearch {
  readonly findsUnknownFields: boolean
  /** Only for values that avsc has accepted. Without it, the finder passes over what does not fit the type. */
  readonly findsChanges: boolean
  /** Gives the name in the value for one of avsc's. */
  readonly spell: Spelling
}

interface Search extends LossSearch {
  /** By a record's fields, which a variant of the type shares with it. A record may contain itself. */
  readonly known: Map<readonly AvroField[], LossFinder>
  /** The search below a logical type. Its values have a shape of the user's, and are stored under avsc's names. */
  readonly stored?: Search
}

/** Undefined if no value of `type` can lose anything. */
export function lossFinderOf(type: AvroType, search: LossSearch): LossFinder | undefined {
  const stored: Search = { ...search, findsChanges: false, spell: (name) => name, known: new Map() }
  return finderOf(type, { ...search, known: new Map(), stored })
}

function finderOf(type: AvroType, search: Search): LossFinder | undefined {
  const { typeName, types, fields, itemsType, valuesType, underlyingType } = type
  const { findsChanges, findsUnknownFields } = search
  if (!findsChanges && !findsUnknownFields) return undefined
  if (underlyingType) {
    const find = finderOf(underlyingType, search.stored ?? search)
    return find && ((value) => find(storedValueOf(type, value)))
  }
  if (fields) return search.known.get(fields) ?? finderOfRecord(type, fields, search)
  if (types) return finderOfUnion(type, types, search)
  if (itemsType) return finderOfList(finderOf(itemsType, search))
  if (valuesType) return finderOfMap(finderOf(valuesType, search), findsChanges)
  if (findsChanges && typeName === 'string') return changeOfText
  return findsChanges && typeName === 'float' ? changeOfFloat : undefined
}

function finderOfRecord(type: AvroType, fields: readonly AvroField[], search: Search): LossFinder {
  const { findsChanges, findsUnknownFields, spell } = search
  const names = fields.map(({ name }) => spell(name))
  const findUnknownField = findsUnknownFields ? unknownFieldFinderOf(type, names) : undefined
  const finder: LossFinder = (value) => {
    // avsc takes nearly anything for a record whose fields all have defaults.
    if (!showsFields(value)) return findsChanges ? writtenEmpty(value) : undefined
    return findUnknownField?.(value) ?? findInFields(value)
  }
  search.known.set(fields, finder)
  const parts = fields.map((field) => finderOf(field.type, search))
  const steps = names.map((name, index) =>
    parts[index]
      ? `if ((field = ${fieldCode(name)}) !== undefined && (loss = parts[${index}](field))) return loss.within(${JSON.stringify(name)});`
      : '',
  )
  const findInFields = generated<LossFinder>(`return (value) => { let field, loss; ${steps.join('\n')} }`, { parts })
  return finder
}

function unknownFieldFinderOf(type: AvroType, names: readonly string[]): (record: Fields) => Misfit | undefined {
  const declared = new Set(names)
  return (record) => {
    const keys = Object.keys(record)
    for (let index = 0; index < keys.length; index++) {
      const key = keys[index] as string
      // Most values have their fields in the schema's order, which spares the look-up.
      if (key === names[index] || declared.has(key)) continue
      if (record[key] === undefined || typeof record[key] === 'function') continue
      const meant = names.find((name) => folded(name) === folded(key) && record[name] === undefined)
      const hint = meant === undefined ? '' : ` (did you mean ${meant}?)`
      return new Misfit([key], `is not a field of ${type.name}${hint}; ${unknownFieldRemedy}`)
    }
    return undefined
  }
}

function finderOfUnion(union: AvroType, types: readonly AvroType[], search: Search): LossFinder | undefined {
  const finders = types.map((branch) => finderOf(branch, search))
  if (!finders.some((find) => find)) return undefined
  if (!isWrapped(union)) return (value) => finders[union._getIndex(value) ?? -1]?.(value)
  const byName = new Map(types.map(({ branchName }, index) => [search.spell(branchName), finders[index]]))
  return (value) => {
    if (!isObject(value)) return undefined
    const name = Object.keys(value)[0] ?? ''
    return byName.get(name)?.(value[name])?.within(name)
  }
}

function finderOfList(find: LossFinder | undefined): LossFinder | undefined {
  if (find === undefined) return undefined
  return (value) => {
    if (!Array.isArray(value)) return undefined
    for (let index = 0; index < value.length; index++) {
      const loss = find(value[index])
      if (loss) return loss.within(String(index))
    }
    return undefined
  }
}

function finderOfMap(find: LossFinder | undefined, findsChanges: boolean): LossFinder | undefined {
  if (find === undefined && !findsChanges) return undefined
  return (value) => {
    if (!showsFields(value)) return findsChanges ? writtenEmpty(value) : undefined
    for (const key of Object.keys(value)) {
      const loss = (findsChanges ? changeOfText(key) : undefined) ?? find?.(value[key])
      if (loss) return loss.within(key)
    }
    return undefined
  }
}

type Fields = Readonly<Record<string, unknown>>

function showsFields(value: unknown): value is Fields {
  return isObject(value) && (value.constructor === Object || (!isDate(value) && !hidesContent(value)))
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

/** The user's conversion throws for a value that does not fit. */
function storedValueOf(logical: AvroType, value: unknown): unknown {
  try {
    return logical._toValue(value)
  } catch {
    return undefined
  }
}

function folded(name: string): string {
  return name.replace(/[_-]/g, '').toLowerCase()
}
