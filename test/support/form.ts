/**
 * How long the repeating suites run: the short form by default, the long one under `MANDATE_TEST_FORM=long` (`npm run test:long`).
 *
 * A suite asserts the same in both forms; only its count differs. What it counted or timed it prints with `tell`.
 */

import { test } from 'vitest'

export { percentile } from './percentile.js'

/** Whether this run is the long form. */
export const isLongForm: boolean = process.env.MANDATE_TEST_FORM === 'long'

/** A test that this form of a suite has, or leaves out altogether: one that is skipped would count as such. */
export function testWhere(isPartOfForm: boolean, name: string, body: () => Promise<void>): void {
  if (isPartOfForm) test(name, body)
}

/** How many rounds to run. */
export function rounds(short: number, long: number): number {
  return isLongForm ? long : short
}

/** Prints a result of measurement or counting: durations are told, seldom asserted. */
export function tell(line: string): void {
  process.stdout.write(`    ${line}\n`)
}
