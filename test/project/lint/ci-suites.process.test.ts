/** The verdict of CI, on real runs of vitest over small files that fail in the ways that suites do. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import config from '../../config/vitest.config.js'
import { projectPath } from '../../support/project-root.js'

/** Test files by name. In their text, `run` is 1 when the file runs for the first time. */
type Files = Readonly<Record<string, string>>

interface Given {
  /** The files of the test command; by default one test that passes. */
  readonly first?: Files
  readonly others: Files
  readonly flags?: readonly string[]
  /** A test command in place of vitest. */
  readonly command?: readonly string[]
}

interface Verdict {
  readonly code: number | null
  /** The lines of the summary. */
  readonly said: readonly string[]
  /** How often each of the given files ran. */
  readonly runs: Readonly<Record<string, number>>
}

const passes = "test('holds', () => {})"
const failsIn = (...runs: readonly number[]): string =>
  `${passes}; test('wobbles', () => expect([${runs}]).not.toContain(run))`

function verdictOf({ first, others, flags = [], command }: Given): Verdict {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-suites-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const counterOf = (name: string): string => join(folder, `${name}.runs`)
  const projects = Object.entries({ first: first ?? { sound: passes }, others }).map(([project, files]) => {
    mkdirSync(join(folder, project))
    for (const [name, text] of Object.entries(files)) {
      const counter = JSON.stringify(counterOf(name))
      const head = `import fs from 'node:fs'; fs.appendFileSync(${counter}, '.'); const run = fs.statSync(${counter}).size`
      writeFileSync(join(folder, project, `${name}.test.mjs`), `${head}\n${text}\n`)
    }
    return { test: { name: project, include: [`${project}/*.test.mjs`], globals: true, testTimeout: 600_000 } }
  })
  writeFileSync(join(folder, 'vitest.config.mjs'), `export default ${JSON.stringify({ test: { projects } })}`)

  const vitest = [process.execPath, projectPath('node_modules', 'vitest', 'vitest.mjs'), 'run', '--project=first']
  const words = ['--seconds=600', '--config=vitest.config.mjs', '--project=others', ...flags]
  const { status, stdout } = spawnSync(
    process.execPath,
    [projectPath('.ci', 'suites.mjs'), ...words, '--', ...(command ?? vitest)],
    { cwd: folder, encoding: 'utf8' },
  )
  const lines = stdout.trimEnd().split('\n')
  const said = lines.slice(lines.findLastIndex((line) => !/^(Failed: |Flaky: |No file |\d+ passed, )/.test(line)) + 1)
  const runsOf = (name: string): number => (existsSync(counterOf(name)) ? readFileSync(counterOf(name)).length : 0)
  const runs = Object.fromEntries(Object.keys({ ...first, ...others }).map((name) => [name, runsOf(name)]))
  return { code: status, said, runs }
}

test('the chosen files run once more on the newest Node.js, and a failure there fails CI', () => {
  const folder = mkdtempSync(join(tmpdir(), 'mandate-node-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const node = join(folder, 'node')
  writeFileSync(node, `#!/bin/sh\nIS_NEWEST=1 exec '${process.execPath}' "$@"\n`, { mode: 0o755 })
  const chosen = "test('holds', () => expect(process.env.IS_NEWEST).toBeUndefined())"
  expect(
    verdictOf({ others: { steady: passes, chosen }, flags: [`--newest-node=${node}`, '--on-newest=chosen'] }),
  ).toEqual({
    code: 1,
    said: ['Failed: others/chosen.test.mjs on the newest Node.js: holds', '3 passed, 1 failed'],
    runs: { steady: 1, chosen: 3 },
  })
})

describe('CI passes', () => {
  test('and names a file as flaky that fails once and then passes twice alone, counting its tests once', () => {
    expect(verdictOf({ others: { steady: passes, flaky: failsIn(1) } })).toEqual({
      code: 0,
      said: ['Flaky: others/flaky.test.mjs: wobbles', '4 passed, 0 failed'],
      runs: { steady: 1, flaky: 3 },
    })
  })

  test('where an import or a hook failed once', () => {
    const once = "if (run === 1) throw new Error('once')"
    const { code, said } = verdictOf({
      others: {
        loading: `${once}; ${passes}`,
        before: `beforeAll(() => { ${once} }); ${passes}`,
        after: `describe('block', () => { afterAll(() => { ${once} }); ${passes} })`,
      },
    })
    expect(code).toBe(0)
    expect(said.toSorted()).toEqual([
      '4 passed, 0 failed',
      'Flaky: others/after.test.mjs: the file as a whole',
      'Flaky: others/before.test.mjs: holds (skipped)',
      'Flaky: others/loading.test.mjs: the file as a whole',
    ])
  })

  test('in shards that together run each file once', () => {
    const files = { first: { a: passes, b: passes }, others: { c: passes, d: passes } }
    const [one, two] = ['1/2', '2/2'].map((shard) => verdictOf({ ...files, flags: ['--shard', shard] }))
    for (const verdict of [one, two]) expect(verdict).toMatchObject({ code: 0, said: ['2 passed, 0 failed'] })
    for (const name of 'abcd') expect([one?.runs[name], two?.runs[name]]).toEqual(expect.arrayContaining([0, 1]))
  })
})

describe('CI fails', () => {
  test.each([2, 3])('where a file fails again in its run %i', (again) => {
    expect(verdictOf({ others: { broken: failsIn(1, again) } })).toEqual({
      code: 1,
      said: ['Failed: others/broken.test.mjs: wobbles', '2 passed, 1 failed'],
      runs: { broken: again },
    })
  })

  test.each([
    ['skips the test', "test.skipIf(run > 1)('wobbles', () => expect(run).not.toBe(1))"],
    [
      'leaves a rejection',
      `${failsIn(1)}; if (run > 1) Promise.reject(new Error('x')); await new Promise(setImmediate)`,
    ],
  ])('where the repeat %s', (_, text) => {
    expect(verdictOf({ others: { broken: `${passes}; ${text}` } })).toMatchObject({ code: 1, runs: { broken: 2 } })
  })

  test('without a repeat where the test command fails', () => {
    expect(verdictOf({ first: { flaky: failsIn(1) }, others: { steady: passes } })).toEqual({
      code: 1,
      said: ['Failed: first/flaky.test.mjs: wobbles', '2 passed, 1 failed'],
      runs: { flaky: 1, steady: 1 },
    })
  })

  test('without a repeat under --no-repeat', () => {
    expect(verdictOf({ others: { flaky: failsIn(1) }, flags: ['--no-repeat'] })).toMatchObject({
      code: 1,
      runs: { flaky: 1 },
    })
  })

  test('without a repeat where more than five files fail', () => {
    const others = Object.fromEntries([...'abcdef'].map((name) => [name, failsIn(1)]))
    const { code, said, runs } = verdictOf({ others })
    expect(code).toBe(1)
    expect(said.slice(-2)).toEqual(['No file was repeated: 6 failed, and the limit is 5', '7 passed, 6 failed'])
    expect(Object.values(runs)).toEqual([1, 1, 1, 1, 1, 1])
  })

  test('where a test is skipped or left to do', () => {
    expect(verdictOf({ others: { lazy: `${passes}; test.skip('a', () => {}); test.todo('b')` } })).toEqual({
      code: 1,
      said: [
        'Failed: others/lazy.test.mjs: a (skipped)',
        'Failed: others/lazy.test.mjs: b (skipped)',
        '2 passed, 2 failed',
      ],
      runs: { lazy: 1 },
    })
  })

  test.each([
    ['an unhandled rejection', "Promise.reject(new Error('stray'))", /stray \(others\/harmful.test.mjs\)/],
    ['a crashed worker', "process.kill(process.pid, 'SIGKILL')", /Worker/],
  ])('for %s, also beside a flaky file that explains the exit code', (_, harm, error) => {
    const harmful = `test('harms', async () => { if (run === 1) ${harm}; await new Promise(setImmediate) })`
    const { code, said, runs } = verdictOf({ others: { harmful, flaky: failsIn(1) } })
    expect({ code, runs }).toEqual({ code: 1, runs: { harmful: 1, flaky: 3 } })
    expect(said.find((line) => line.startsWith('Failed: the other suites: '))).toMatch(error)
  })

  test('where vitest exits with an error although every test passed', () => {
    const vitest = `"${process.execPath}" "${projectPath('node_modules', 'vitest', 'vitest.mjs')}" run --project=first`
    const command = ['sh', '-c', `${vitest} "$@"; exit 1`, 'sh']
    expect(verdictOf({ others: { steady: passes }, command })).toMatchObject({
      code: 1,
      said: ['Failed: the test command: ended with 1', '2 passed, 1 failed'],
    })
  })

  test('where a command leaves no report, or finds no test', () => {
    expect(verdictOf({ others: {}, command: ['true'] })).toMatchObject({
      code: 1,
      said: [
        'Failed: the test command: ended with 0 and left no report',
        'Failed: the other suites: no test was run',
        '0 passed, 2 failed',
      ],
    })
  })

  test('and starts nothing more once the time has run out', () => {
    const command = [process.execPath, '-e', 'setInterval(() => {}, 1000)', '--']
    expect(verdictOf({ others: { steady: passes }, command, flags: ['--seconds=2'] })).toMatchObject({
      code: 1,
      said: [
        'Failed: the test command: the time ran out',
        'Failed: the other suites: no time was left',
        '0 passed, 2 failed',
      ],
    })
  })
})

test('`npm test` and the rest of CI together run every project but the measures, each once', () => {
  const { scripts } = JSON.parse(readFileSync(projectPath('package.json'), 'utf8'))
  const commands = `${scripts.test} ${readFileSync(projectPath('.ci', 'run'), 'utf8')}`
  const named = [...commands.matchAll(/--project (\w+)/g)].map(([, name]) => ({ test: { name } }))
  expect(config.test?.projects).toMatchObject([...named, { test: { name: 'measures' } }])
})
