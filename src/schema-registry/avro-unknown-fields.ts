/** Finds the fields of a value that its Avro schema lacks. avsc drops them without a word. */
import { type AvroType, isWrapped } from './avsc.js'
import { isObject } from './schemas.js'

/** `meant` is a missing field of `record` whose name differs only in case, `_` or `-`. */
type Found = (path: readonly string[], record: AvroType, meant: string | undefined) => void

/** Passes over what does not fit, and over logical types, whose values have a shape of the user's. */
export function findUnknownFields(root: AvroType, whole: unknown, found: Found): void {
  const path: string[] = []
  const enter = (step: string | number, type: AvroType | undefined, value: unknown): void => {
    if (typeof value !== 'object' || value === null) return
    path.push(String(step))
    visit(type, value)
    path.pop()
  }
  const visit = (type: AvroType | undefined, value: unknown): void => {
    if (type === undefined) return
    const { types, fields, itemsType, valuesType } = type
    if (types && !isWrapped(type)) visit(types[type._getIndex(value) ?? -1], value)
    else if (itemsType && Array.isArray(value)) for (const [at, item] of value.entries()) enter(at, itemsType, item)
    else if (!isObject(value)) return
    else if (valuesType) for (const key of Object.keys(value)) enter(key, valuesType, value[key])
    else if (types) for (const branch of types) enter(branch.branchName, branch, value[branch.branchName])
    else if (fields) {
      for (const key of Object.keys(value)) {
        if (type.field(key)?.type || value[key] === undefined) continue
        const meant = fields.find(({ name }) => value[name] === undefined && folded(name) === folded(key))
        found([...path, key], type, meant?.name)
      }
      for (const field of fields) enter(field.name, field.type, value[field.name])
    }
  }
  visit(root, whole)
}

/** `_x2d_` is an escaped hyphen. */
function folded(name: string): string {
  return name.replace(/_x2d_|[_-]/g, '').toLowerCase()
}
