/** `gracefulShutdown` on real Bun and Deno, and on Node.js for comparison. */
import { join } from 'node:path'
import { describe } from 'vitest'
import { testDrain, testWaits } from '../../shutdown/on-runtime.js'
import { installed } from '../../support/installed.js'

const bin = join(await installed('runtimes'), 'node_modules/.bin')

describe.each([
  ['Bun', [join(bin, 'bun'), '--no-install']],
  ['Deno', [join(bin, 'deno'), 'run', '--allow-all', '--no-lock']],
  ['strict Node.js', [process.execPath, '--unhandled-rejections=strict']],
] as const)('%s', (_name, command) => {
  testDrain(command)
  testWaits(command)
})
