/** Finds the known name that somebody meant by an unknown one. */

const maxEdits = 2
/** A longer text is no slip, and would be slow to compare. */
const longestName = 200

/** The known name that is a few edits away from `name`, or longer or shorter by its last letters; undefined if there is none. */
export function similarName(name: string, known: readonly string[]): string | undefined {
  if (name.length > longestName) return undefined
  return known.find(
    (candidate) =>
      isAbbreviation(name, candidate) || isAbbreviation(candidate, name) || edits(name, candidate) <= maxEdits,
  )
}

/** `USER` for `USERNAME`, but not `KEY` for `KEY_PASSWORD`, which are two names. */
function isAbbreviation(short: string, long: string): boolean {
  return long.startsWith(short) && /^[a-z]+$/i.test(long.slice(short.length))
}

/** The number of letters to insert, delete or replace (Levenshtein distance). */
function edits(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, index) => index)
  for (const [index, letter] of [...from].entries()) {
    const next = [index + 1]
    for (const [column, other] of [...to].entries()) {
      const replaced = (row[column] ?? 0) + (letter === other ? 0 : 1)
      next.push(Math.min(replaced, (row[column + 1] ?? 0) + 1, (next[column] ?? 0) + 1))
    }
    row = next
  }
  return row.at(-1) ?? 0
}
