/**
 * Which variants of a test this run has. CI sets `MANDATE_TEST_TURN` by the commit, so that all variants come round.
 *
 * The lowest bit of the turn chooses the transaction version, and the rest of the number chooses every other variant.
 * So each variant meets both versions.
 */
const given = process.env.MANDATE_TEST_TURN || '0'
if (!/^(\d+|all)$/.test(given)) throw new Error(`MANDATE_TEST_TURN is '${given}'; give a whole number, or 'all'`)

const hasAll = given === 'all' || process.env.MANDATE_TEST_FORM === 'long'

function pick<T>(variants: readonly T[], turn: number): readonly T[] {
  return hasAll ? variants : variants.filter((_, index) => index === turn % variants.length)
}

/** One of the variants. The turn `all` and the long form have all of them. */
export function byTurn<T>(variants: readonly T[]): readonly T[] {
  return pick(variants, Math.floor(Number(given) / 2))
}

/** As `byTurn`, for variants that differ in their transaction version. */
export function versionByTurn<T>(variants: readonly T[]): readonly T[] {
  return pick(variants, Number(given))
}
