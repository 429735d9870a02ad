/** Tells what `JSON.parse` would give for the text of a value, without that text. Pure. */
import { setOwn } from '../schemas.js'

/** Stands for a value that only `JSON.stringify` can judge: one with a Date, a bigint, NaN, a Map or a cycle. */
export const notPlain: unique symbol = Symbol('not plain')

const maxDepth = 64
/** V8 keeps more keys in a hash table, and sorts them for each enumeration. So a large map is enumerated only once. */
const maxFastKeys = 128

/** `value` itself if it is plain data. Instances of classes and objects with undefined properties are copied. */
export function asParsed(value: unknown, depth: number = maxDepth): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value
  if (typeof value === 'number') return Number.isFinite(value) ? value : notPlain
  if (typeof value !== 'object' || depth === 0 || (value as Fields).toJSON !== undefined) return notPlain
  return Array.isArray(value) ? listAsParsed(value, depth - 1) : objectAsParsed(value as Fields, depth - 1)
}

type Fields = Record<string, unknown>

function listAsParsed(list: readonly unknown[], depth: number): unknown {
  if (Object.getPrototypeOf(list) !== Array.prototype) return notPlain
  let copy: unknown[] | undefined
  for (let index = 0; index < list.length; index++) {
    const item = list[index]
    const parsed = asParsed(item, depth)
    if (parsed === notPlain) return notPlain
    if (parsed === item) continue
    copy ??= [...list]
    copy[index] = parsed
  }
  return copy ?? list
}

function objectAsParsed(object: Fields, depth: number): unknown {
  const isLiteral = Object.getPrototypeOf(object) === Object.prototype
  if (!isLiteral && !isOrdinary(object)) return notPlain
  // A validator also sees the properties that are not enumerable.
  const names = Object.getOwnPropertyNames(object)
  if (isLiteral && names.length > maxFastKeys && names.every((name) => isWrittenScalar(object, name))) return object
  let changed: Fields | undefined
  let count = 0
  for (const key in object) {
    const field = object[key]
    if (field === undefined) continue
    count++
    const parsed = asParsed(field, depth)
    if (parsed === notPlain) return notPlain
    if (parsed === field) continue
    changed ??= Object.create(null) as Fields
    changed[key] = parsed
  }
  if (isLiteral && changed === undefined && count === names.length) return object
  const copy = {}
  for (const key of Object.keys(object)) if (object[key] !== undefined) setOwn(copy, key, changed?.[key] ?? object[key])
  return copy
}

/** Not a boxed scalar, a collection or a result of `JSON.rawJSON`. */
function isOrdinary(object: Fields): boolean {
  return Object.prototype.toString.call(object) === '[object Object]' && object.rawJSON === undefined
}

function isWrittenScalar(object: Fields, name: string): boolean {
  return Object.prototype.propertyIsEnumerable.call(object, name) && asParsed(object[name], 0) !== notPlain
}
