/** Finds the known name that somebody meant by an unknown one. */

/** A longer text is no slip, and would be slow to compare. */
const longestName = 200
const shortestAbbreviation = 3

/**
 * The closest of the known names that are a few edits away from `name`, or longer or shorter by their last letters.
 * Case does not count. Undefined if there is none.
 */
export function similarName(name: string, known: Iterable<string>): string | undefined {
  if (name.length > longestName) return undefined
  const given = name.toLowerCase()
  // Two edits make another word of a short one, such as `port` of `host`.
  const maxEdits = name.length < 6 ? 1 : 2
  let closest: { readonly name: string; readonly distance: number } | undefined
  for (const candidate of known) {
    const other = candidate.toLowerCase()
    const distance = edits(given, other)
    const isNear = distance <= maxEdits || isAbbreviation(given, other) || isAbbreviation(other, given)
    if (isNear && (closest === undefined || distance < closest.distance)) closest = { name: candidate, distance }
  }
  return closest?.name
}

/** `user` for `username`, but not `key` for `key_password`, which are two names. */
function isAbbreviation(short: string, long: string): boolean {
  return short.length >= shortestAbbreviation && long.startsWith(short) && /^[a-z]+$/.test(long.slice(short.length))
}

/** The number of letters to insert, delete, replace or swap with their neighbour (Damerau-Levenshtein distance). */
function edits(from: string, to: string): number {
  let earlier: readonly number[] = []
  let row = Array.from({ length: to.length + 1 }, (_, index) => index)
  for (let index = 0; index < from.length; index++) {
    const next = [index + 1]
    for (let column = 0; column < to.length; column++) {
      const replaced = (row[column] ?? 0) + (from[index] === to[column] ? 0 : 1)
      const isSwap = from[index] === to[column - 1] && from[index - 1] === to[column]
      const swapped = isSwap ? (earlier[column - 1] ?? 0) + 1 : replaced
      next.push(Math.min(replaced, swapped, (row[column + 1] ?? 0) + 1, (next[column] ?? 0) + 1))
    }
    earlier = row
    row = next
  }
  return row.at(-1) ?? 0
}
