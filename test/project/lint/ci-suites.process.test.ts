/** The verdict of CI, on real runs of vitest over small files that fail in the ways that suites do. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { projectPath } from '../../support/project-root.js'

const vitest = `"${process.execPath}" "${projectPath('node_modules', 'vitest', 'vitest.mjs')}" run --globals`
const passes = "test('holds', () => {})"
const failsOnce = `import fs from 'node:fs'
  test('wobbles', () => { fs.appendFileSync('runs', '.'); expect(fs.statSync('runs').size).not.toBe(1) })`

/** The exit code, followed by the lines of the summary. */
function verdictOf(files: Readonly<Record<string, string>>, commands = [vitest], seconds = 600): readonly unknown[] {
  const cwd = mkdtempSync(join(tmpdir(), 'mandate-suites-'))
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }))
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, `${name}.test.mjs`), text)
  const words = [projectPath('.ci', 'suites.mjs'), `--seconds=${seconds}`, ...commands]
  const { status, stdout } = spawnSync(process.execPath, words, { cwd, encoding: 'utf8' })
  const lines = stdout.trimEnd().split('\n')
  return [status, ...lines.filter((line) => line.startsWith('Failed: ')).toSorted(), lines.at(-1)]
}

test('CI passes, and counts the tests of all commands', () => {
  expect(verdictOf({ steady: passes }, [vitest, vitest])).toEqual([0, '2 passed, 0 failed'])
})

describe('CI fails', () => {
  test('for a test that would pass the second time, and still runs the later commands', () => {
    expect(verdictOf({ flaky: failsOnce, steady: passes }, [`${vitest} flaky`, `${vitest} steady`])).toEqual([
      1,
      'Failed: flaky.test.mjs: wobbles (failed: expected 1 not to be 1 // Object.is equality)',
      '1 passed, 1 failed',
    ])
  })

  test('where an import or a hook fails, or a test is skipped or left to do', () => {
    const files = {
      after: `describe('block', () => { afterAll(() => { throw new Error('x') }); ${passes} })`,
      before: `beforeAll(() => { throw new Error('x') }); ${passes}`,
      lazy: `${passes}; test.skip('a', () => {}); test.todo('b')`,
      loading: "throw new Error('x')",
    }
    expect(verdictOf(files)).toEqual([
      1,
      'Failed: after.test.mjs: the file as a whole',
      'Failed: before.test.mjs: holds (skipped)',
      'Failed: lazy.test.mjs: a (skipped)',
      'Failed: lazy.test.mjs: b (skipped)',
      'Failed: loading.test.mjs: the file as a whole',
      '2 passed, 5 failed',
    ])
  })

  test.each([
    ['an unhandled rejection', "Promise.reject(new Error('stray'))", /stray \(harmful.test.mjs\)/],
    ['a crashed worker', "process.kill(process.pid, 'SIGKILL')", /Worker/],
  ])('for %s, and names it beside a failed file', (_, harm, error) => {
    const harmful = `test('harms', async () => { ${harm}; await new Promise(setImmediate) })`
    expect(verdictOf({ harmful, flaky: failsOnce })).toEqual(expect.arrayContaining([1, expect.stringMatching(error)]))
  })

  test('where vitest exits with an error although every test passed', () => {
    const command = `sh -c '${vitest} "$@"; exit 1' sh`
    expect(verdictOf({ steady: passes }, [command])).toEqual([1, 'Failed: ended with 1', '1 passed, 1 failed'])
  })

  test('where a command leaves no report, or finds no test', () => {
    expect(verdictOf({}, ['true', vitest])).toEqual([
      1,
      'Failed: ended with 0 and left no report',
      'Failed: no test was run',
      '0 passed, 2 failed',
    ])
  })

  test('and starts nothing more once the time has run out', () => {
    const hangs = `"${process.execPath}" -e 'setInterval(() => {}, 1000)' --`
    expect(verdictOf({ steady: passes }, [hangs, vitest], 2)).toEqual([
      1,
      'Failed: no time was left',
      'Failed: the time ran out',
      '0 passed, 2 failed',
    ])
  })
})
