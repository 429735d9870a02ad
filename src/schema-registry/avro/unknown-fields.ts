/** Finds the fields of a value that its Avro schema lacks. avsc drops them without a word. */

import { groupBy } from '../../base/maps.js'
import { isObject } from '../../base/option-checks.js'
import { type AvroField, type AvroType, isWrapped } from './avsc.js'

/** `meant` is a missing field of `record` whose name differs only in case, `_` or `-`. */
type Found = (path: readonly string[], record: AvroType, meant: string | undefined) => void

/** What a search needs of a record type. It runs for each value that is written, so this is computed once. */
interface RecordLayout {
  readonly names: ReadonlySet<string>
  readonly namesByFolded: ReadonlyMap<string, readonly string[]>
  /** The fields that may hold a record. */
  readonly nested: readonly AvroField[]
}

/** By a record's fields, which a variant of the type shares with it. */
const layouts = new WeakMap<readonly AvroField[], RecordLayout>()

/** Passes over what does not fit, and over logical types, whose values have a shape of the user's. */
export function findUnknownFields(root: AvroType, whole: unknown, found: Found): void {
  const path: (string | number)[] = []
  const enter = (step: string | number, type: AvroType | undefined, value: unknown): void => {
    if (typeof value !== 'object' || value === null) return
    path.push(step)
    visit(type, value)
    path.pop()
  }
  const visitRecord = (
    type: AvroType,
    { names, namesByFolded, nested }: RecordLayout,
    value: Record<string, unknown>,
  ) => {
    for (const key of Object.keys(value)) {
      if (names.has(key) || value[key] === undefined) continue
      const meant = namesByFolded.get(folded(key))?.find((name) => value[name] === undefined)
      found([...path.map(String), key], type, meant)
    }
    for (const field of nested) enter(field.name, field.type, value[field.name])
  }
  const visit = (type: AvroType | undefined, value: unknown): void => {
    if (type === undefined) return
    const { types, fields, itemsType, valuesType } = type
    if (types && !isWrapped(type)) visit(types[type._getIndex(value) ?? -1], value)
    else if (itemsType && Array.isArray(value)) for (const [at, item] of value.entries()) enter(at, itemsType, item)
    else if (!isObject(value)) return
    else if (valuesType) for (const key of Object.keys(value)) enter(key, valuesType, value[key])
    else if (types) for (const branch of types) enter(branch.branchName, branch, value[branch.branchName])
    else if (fields) visitRecord(type, layoutOf(fields), value)
  }
  visit(root, whole)
}

function layoutOf(fields: readonly AvroField[]): RecordLayout {
  const known = layouts.get(fields)
  if (known) return known
  const names = new Set(fields.map(({ name }) => name))
  const namesByFolded = groupBy(names, folded)
  const layout = { names, namesByFolded, nested: fields.filter(({ type }) => mayHoldRecord(type)) }
  layouts.set(fields, layout)
  return layout
}

function mayHoldRecord({ fields, types, itemsType, valuesType }: AvroType): boolean {
  return fields !== undefined || (types ?? [itemsType ?? valuesType]).some((part) => part && mayHoldRecord(part))
}

/** `_x2d_` is an escaped hyphen. */
function folded(name: string): string {
  return name.replace(/_x2d_|[_-]/g, '').toLowerCase()
}
