// Does another implementation of the format compute the published golden vectors? Give the command that recomputes them, line by line:
//
//   node examples/compare-vectors.mjs python3 golden-vectors/verify/mandate_vectors.py verify
//
// It prints each difference, and exits with 0 only if there is none. docs/reference/ports.md says how to write such a
// command.

import { spawnSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'

const [command, ...words] = process.argv.slice(2)
if (command === undefined) throw new Error('Give the command of the other implementation')

const mandate = join(dirname(createRequire(import.meta.url).resolve('mandate/package.json')), 'dist/cli/main.js')
const run = (program, args, input) => {
  const { status, stdout, error } = spawnSync(program, args, {
    input,
    stdio: ['pipe', 'pipe', 'inherit'],
    maxBuffer: 2 ** 27,
  })
  if (error !== undefined) throw error
  return { status, stdout }
}

const published = run(process.execPath, [mandate, 'vectors'])
const recomputed = run(command, words, published.stdout)
const comparison = run(process.execPath, [mandate, 'vectors', 'verify', '-'], recomputed.stdout)
process.stdout.write(comparison.stdout)
process.exitCode = comparison.status
