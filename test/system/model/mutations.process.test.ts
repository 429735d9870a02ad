/** The model check finds known faults of the rules, each with a schedule; and nothing where there is no fault. */
import { describe, expect, test } from 'vitest'
import { tell } from '../../support/form.js'
import { mutations, runProgram } from './program.js'
import { scenarios } from './scenarios.js'

describe('a fault of the rules is found', () => {
  test.each(mutations())('$name', async ({ fault, scenario, patch }) => {
    expect(scenarios.map(({ name }) => name)).toContain(scenario)
    const { exitCode, output } = await runProgram('short', { scenario, patch })
    const breach = /breach in '.*': (.*)/.exec(output)?.[1]
    tell(`${fault} -> ${breach ?? output}`)
    expect(exitCode).toBe(1)
    expect(breach).toBeTruthy()
    // The schedule begins at its first step.
    expect(output).toMatch(/\n +1 {2}\w/)
  })
})

test('the same program finds nothing in the sources as they are', async () => {
  const { exitCode, output } = await runProgram('short', { scenario: 'crashes' })
  // Complete, though one search alone does not reach every sight.
  expect(output).toContain(', complete')
  expect(output).not.toContain('breach')
  expect(exitCode).toBe(2)
})
