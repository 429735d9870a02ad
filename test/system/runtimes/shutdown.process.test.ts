/** `gracefulShutdown` and `exitNotice` on real Bun and Deno, and on Node.js for comparison. */
import { join } from 'node:path'
import { describe } from 'vitest'
import { testEndings } from '../../shutdown/exits.js'
import { testDrain, testWaits } from '../../shutdown/on-runtime.js'
import { installed } from '../../support/installed.js'

const bin = join(await installed('runtimes'), 'node_modules/.bin')

const unnoticed: Readonly<Record<string, readonly string[]>> = {
  Bun: ['SIGHUP', 'SIGUSR2'],
  // Deno emits no `exit` event after an uncaught error.
  Deno: ['throw', 'throw in a timer', 'reject', 'SIGHUP', 'SIGUSR2'],
}

describe.each([
  ['Bun', [join(bin, 'bun'), '--no-install']],
  ['Deno', [join(bin, 'deno'), 'run', '--allow-all', '--no-lock']],
  ['strict Node.js', [process.execPath, '--unhandled-rejections=strict']],
] as const)('%s', (name, command) => {
  testDrain(command)
  testWaits(command)
  describe('exitNotice', () => testEndings(command, unnoticed[name]))
})
