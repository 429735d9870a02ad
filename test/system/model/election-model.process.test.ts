/** The election and the claims of a fleet, searched exhaustively within the bounds of `scenarios.ts`: what must always hold does, and what must be reached is. */
import { expect, test } from 'vitest'
import { isLongForm, tell } from '../../support/form.js'
import { runProgram } from './program.js'
import { scenarios } from './scenarios.js'

const timeout = isLongForm ? 14_400_000 : 1_800_000

test('every schedule within the bounds keeps what was promised', { timeout }, async () => {
  const { exitCode, output } = await runProgram(isLongForm ? 'long' : 'short')
  for (const line of output.trimEnd().split('\n')) tell(line)
  // A search that was cut short has shown nothing, and neither has one that reached less than was promised.
  expect(output).not.toContain('breach in')
  expect(output).not.toContain('NOT COMPLETE')
  expect(output).not.toContain('never reached')
  expect(output.match(/, complete$/gm)).toHaveLength(scenarios.length)
  expect(exitCode).toBe(0)
})
