/** The program that compares another implementation's vectors, given one that is right and one that is not. */
import { expect, test } from 'vitest'
import { Program } from '../../support/program.js'

/** A command that prints the vectors that it reads, after `change`. */
function port(change: string): readonly string[] {
  const program = `process.stdin.setEncoding('utf8').toArray().then((parts) => process.stdout.write(parts.join('')${change}))`
  return [process.execPath, '-e', program]
}

test.each([
  { what: 'equal vectors', change: '', exitCode: 0, line: /^(\d+) vectors: \1 right$/ },
  {
    what: 'a wrong number',
    change: ".replace('4242', '4243')",
    exitCode: 1,
    line: /^leases\/given: producer_id: 4243/,
  },
])('reports $what', async ({ change, exitCode, line }) => {
  const program = new Program('examples/compare-vectors.mjs', undefined, port(change))
  await program.line(line)
  expect(await program.ended, program.output).toBe(exitCode)
})
