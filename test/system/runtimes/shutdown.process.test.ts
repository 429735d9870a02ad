/** `gracefulShutdown`, `exitNotice` and decompression on real Bun and Deno, and on Node.js for comparison. */
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { testEndings } from '../../shutdown/exits.js'
import { offline, testDrain, testWaits } from '../../shutdown/on-runtime.js'
import { Child, compiledProgram } from '../../support/child.js'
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

  test('zlib decompresses joined frames of zstd, and an empty batch', async () => {
    const [executable, ...flags] = command
    const program = compiledProgram('test/system/runtimes/programs/decompression.js')
    const child = Child.run(name, executable, [...flags, program], offline)
    expect(await child.next('decompressed')).toMatchObject({ joined: 'one two three', empty: '' })
    await child.ended
  })
})
