/** Finds the part of a value for which a Protobuf type throws, because the libraries' errors name no path. Pure. */
import { dateOf } from '../../base/runtime.js'
import { isWellFormed } from '../../format/bytes.js'
import { isDate } from '../schemas.js'

/** Is asked for each suspect, in the order of the value. */
type Keeps = (path: readonly string[]) => boolean

/**
 * Keeps only the first suspects of `value`, and searches for the count at which `passes` turns false. `passes` builds
 * the variant itself, because that throws for a value that contains itself.
 */
export function culpritOf(value: unknown, passes: (value: () => unknown) => boolean): readonly string[] | undefined {
  const passesWithFirst = (count: number): boolean => {
    let seen = 0
    return passes(() => variantOf(value, [], () => seen++ < count))
  }
  if (!passesWithFirst(0)) return undefined
  const paths: (readonly string[])[] = []
  variantOf(value, [], (path) => paths.push(path) > 0)
  let [passing, failing] = [0, paths.length]
  while (failing - passing > 1) {
    const middle = (passing + failing) >>> 1
    if (passesWithFirst(middle)) passing = middle
    else failing = middle
  }
  return paths[passing]
}

/** A harmless value of the same kind. Undefined for what is no suspect. */
function standInFor(value: unknown): unknown {
  if (isDate(value)) return dateOf(0)
  if (typeof value === 'string') return /^-?\d/.test(value) || !isWellFormed(value) ? '0' : undefined
  if (typeof value === 'bigint') return 0n
  return typeof value === 'number' ? 0 : undefined
}

function variantOf(value: unknown, path: readonly string[], keeps: Keeps): unknown {
  const standIn = standInFor(value)
  if (standIn !== undefined) return keeps(path) ? value : standIn
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return value
  if (Array.isArray(value)) return value.map((item, index) => variantOf(item, [...path, String(index)], keeps))
  const given: [unknown, unknown][] = value instanceof Map ? [...value] : Object.entries(value)
  const entries = given.flatMap(([key, part]) => {
    const inner = [...path, String(key)]
    return standInFor(key) === undefined || keeps(inner) ? [[key, variantOf(part, inner, keeps)] as const] : []
  })
  if (value instanceof Map) return new Map(entries)
  return Object.setPrototypeOf(Object.fromEntries(entries), Object.getPrototypeOf(value))
}
