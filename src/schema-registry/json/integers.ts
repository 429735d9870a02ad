/** JSON integers beyond 2^53, which `JSON.parse` rounds and `JSON.stringify` refuses. */
import { isLargeInteger, mapLargeIntegers } from '../../base/large-integers.js'

/** Puts what `replace` gives in place of each such integer in `value`, which was parsed from `text`. */
export function replaceLargeIntegers(
  text: string,
  value: unknown,
  replace: (digits: string, path: readonly string[]) => unknown,
): unknown {
  const quoted = mapLargeIntegers(text, (digits) => `"${digits}"`)
  if (quoted.length === text.length) return value
  const path: string[] = []
  const merge = (rounded: unknown, exact: unknown): unknown => {
    if (typeof rounded === 'number' && typeof exact === 'string' && isLargeInteger(exact)) return replace(exact, path)
    if (typeof rounded !== 'object' || rounded === null) return rounded
    for (const [key, item] of Object.entries(rounded)) {
      path.push(key)
      const merged = merge(item, Object(exact)[key])
      if (merged !== item) Reflect.set(rounded, key, merged)
      path.pop()
    }
    return rounded
  }
  return merge(value, JSON.parse(quoted))
}

/** As `JSON.stringify`, and a bigint is written with all its digits. */
export function stringifyWithBigInts(value: unknown): string | undefined {
  const stringify = (marker: string): string | undefined =>
    JSON.stringify(value, (_, item: unknown) => (typeof item === 'bigint' ? `${marker}${item}` : item))
  const untagged = stringify('')
  let count = 0
  while (untagged?.includes(`bigint${count}:`)) count = count * 10 + 1
  return stringify(`bigint${count}:`)?.replace(new RegExp(`"bigint${count}:(-?\\d+)"`, 'g'), '$1')
}
