/** JSON integers beyond 2^53, which `JSON.parse` rounds and `JSON.stringify` refuses. */

/** A string, or a number with its fraction and exponent. */
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g

/** Puts what `replace` gives in place of each such integer in `value`, which was parsed from `text`. */
export function replaceLargeIntegers(
  text: string,
  value: unknown,
  replace: (digits: string, path: readonly string[]) => unknown,
): unknown {
  if (!/(?<![\d."])\d{16}/.test(text)) return value
  const isLarge = (token: string): boolean => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token))
  const quoted = text.replace(tokens, (token) => (isLarge(token) ? `"${token}"` : token))
  if (quoted.length === text.length) return value
  const path: string[] = []
  const merge = (rounded: unknown, exact: unknown): unknown => {
    if (typeof rounded === 'number' && typeof exact === 'string' && isLarge(exact)) return replace(exact, path)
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
