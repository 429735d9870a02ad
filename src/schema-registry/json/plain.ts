/** Tells what `JSON.parse` would give for the text of a value, without that text. Pure. */
import { dateOf } from '../../base/runtime.js'
import { isDate, setOwn } from '../schemas.js'

/** Stands for a value that only `JSON.stringify` can judge: one with a bigint, NaN, a Map or a cycle. */
export const notPlain: unique symbol = Symbol('not plain')

const maxDepth = 64
const toJsonOfDates = dateOf(0).toJSON
/** V8 lists the names of a smaller object from a cache. */
const maxCachedKeys = 128

type Fields = Record<string, unknown>

/**
 * `value` itself if it is plain data. What holds a Date, an instance of a class or an undefined property is copied.
 * `asked` holds each name that the validator may ask an object for.
 */
export function asParsed(value: unknown, asked: readonly string[], depth: number = maxDepth): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value
  if (typeof value === 'number') return Number.isFinite(value) ? value : notPlain
  if (typeof value !== 'object' || depth === 0) return notPlain
  if ((value as Fields).toJSON !== undefined) return dateAsParsed(value)
  return Array.isArray(value)
    ? listAsParsed(value, asked, depth - 1)
    : objectAsParsed(value as Fields, asked, depth - 1)
}

function listAsParsed(list: readonly unknown[], asked: readonly string[], depth: number): unknown {
  if (Object.getPrototypeOf(list) !== Array.prototype) return notPlain
  let copy: unknown[] | undefined
  for (let index = 0; index < list.length; index++) {
    const item = list[index]
    const parsed = asParsed(item, asked, depth)
    if (parsed === notPlain) return notPlain
    if (parsed === item) continue
    copy ??= [...list]
    copy[index] = parsed
  }
  return copy ?? list
}

function objectAsParsed(given: Fields, asked: readonly string[], depth: number): unknown {
  const isLiteral = Object.getPrototypeOf(given) === Object.prototype
  if (!isLiteral && !isOrdinary(given)) return notPlain
  let object = isLiteral ? given : { ...given }
  let count = 0
  let hasUndefined = false
  const source = object
  // V8 reads the fields fastest in this kind of loop.
  for (const key in source) {
    count++
    const field = source[key]
    hasUndefined ||= field === undefined
    const parsed = field === undefined ? undefined : asParsed(field, asked, depth)
    if (parsed === notPlain) return notPlain
    if (parsed === field || !Object.hasOwn(source, key)) continue
    if (object === given) object = { ...given }
    object[key] = parsed
  }
  return hasUndefined || (object === given && hidesProperty(given, count, asked)) ? definedOf(object) : object
}

function definedOf(object: Fields): Fields {
  const copy = {}
  for (const key in object) {
    const field = object[key]
    // biome-ignore lint/suspicious/noPrototypeBuiltins: V8 answers only this form from the loop's own cache
    if (field !== undefined && Object.prototype.hasOwnProperty.call(object, key)) setOwn(copy, key, field)
  }
  return copy
}

/** Any other `toJSON` is left to `JSON.stringify`, which gives it the key. */
function dateAsParsed(value: object): unknown {
  const isBuiltIn = isDate(value) && value.toJSON === toJsonOfDates
  return (isBuiltIn && value.toJSON()) || notPlain
}

/** Not a boxed scalar, a collection or a result of `JSON.rawJSON`. */
function isOrdinary(object: Fields): boolean {
  return Object.prototype.toString.call(object) === '[object Object]' && object.rawJSON === undefined
}

/** A validator sees a property that is not enumerable. Listing the names of a large map costs as much as its text. */
function hidesProperty(object: Fields, enumerable: number, asked: readonly string[]): boolean {
  if (enumerable <= Math.max(maxCachedKeys, asked.length))
    return Object.getOwnPropertyNames(object).length !== enumerable
  return asked.some((name) => Object.getOwnPropertyDescriptor(object, name)?.enumerable === false)
}
