/**
 * Runs the test command, then the other projects of vitest, and prints "N passed, N failed" as its last line.
 *
 *   node suites.mjs --seconds N --config FILE --project NAME... [--shard 2/5] [--no-repeat]
 *     [--newest-node PATH --on-newest FILTER...] -- TEST COMMAND
 *
 * The files of the first project that match a filter then run once more, on the Node.js at PATH.
 *
 * A file of the other projects that fails runs again alone, twice. If it passes both times, it is named as flaky and
 * counts as passed. Nothing else is repeated: no failure of the test command, no unhandled error, no crashed worker.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const repeats = 2
/** More failing files than this have a common cause. */
const maxRepeatedFiles = 5

const { values: options, positionals: testCommand } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string' },
    config: { type: 'string' },
    project: { type: 'string', multiple: true },
    'newest-node': { type: 'string' },
    'on-newest': { type: 'string', multiple: true },
    shard: { type: 'string' },
    'no-repeat': { type: 'boolean' },
  },
})
const deadline = performance.now() + 1000 * Number(options.seconds)
const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url))
const vitestOn = (node, projects) => [
  node,
  pathOf('../node_modules/vitest/vitest.mjs'),
  'run',
  `--config=${options.config}`,
  ...projects.map((name) => `--project=${name}`),
]
const vitest = vitestOn(process.execPath, options.project)
const newestVitest = options['newest-node'] && vitestOn(options['newest-node'], options.project.slice(0, 1))
const shard = options.shard === undefined ? [] : [`--shard=${options.shard}`]

const hasFailed = (file) => file.state === 'failed'
const notPassed = (file) => file.tests.filter((test) => test.state !== 'passed')
const hasPassed = (file) => file.state === 'passed' && notPassed(file).length === 0

/** The files of one run, and its errors: whatever went wrong and is no failure of a file. */
function run([command, ...words]) {
  const timeout = Math.floor(deadline - performance.now())
  if (timeout <= 0) return { files: [], errors: ['no time was left'] }
  const folder = mkdtempSync(join(tmpdir(), 'mandate-ci-'))
  const path = join(folder, 'report.json')
  const reporting = ['--reporter=default', `--reporter=${pathOf('reporter.mjs')}`, `--outputFile=${path}`]
  const { status, signal, error } = spawnSync(command, [...words, ...reporting], { stdio: 'inherit', timeout })
  const report = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : undefined
  rmSync(folder, { recursive: true })

  const { files = [], errors = [] } = report ?? {}
  const ending = `ended with ${signal ?? status}`
  if (error !== undefined) errors.push(error.code === 'ETIMEDOUT' ? 'the time ran out' : error.message)
  else if (report === undefined) errors.push(`${ending} and left no report`)
  else if (files.length === 0) errors.push('no test was run')
  else if (status !== 0 && errors.length === 0 && !(status === 1 && files.some(hasFailed))) errors.push(ending)
  return { files, errors }
}

/** The last result of the file if it passes every time alone; otherwise undefined. */
function passesAlone({ path, isOnNewest }) {
  let result
  for (let repeat = 1; repeat <= repeats; repeat++) {
    console.log(`Running ${path} alone (${repeat} of ${repeats})`)
    const { files, errors } = run([...(isOnNewest ? newestVitest : vitest), path])
    for (const error of errors) console.log(`Error in the repeat of ${path}: ${error}`)
    result = files.find((file) => file.path === path)
    if (errors.length > 0 || result === undefined || !hasPassed(result)) return undefined
  }
  return result
}

/** Each line counts as one failure. A hook or an import can fail a file in which no test failed. */
function failuresOf(file) {
  if (hasPassed(file)) return []
  const tests = notPassed(file).map(({ name, state }) => `${name}${state === 'failed' ? '' : ` (${state})`}`)
  return (tests.length > 0 ? tests : ['the file as a whole']).map(
    (what) => `${file.path}${file.isOnNewest ? ' on the newest Node.js' : ''}: ${what}`,
  )
}

const first = run([...testCommand, ...shard])
const others = run([...vitest, ...shard])
// These files are too few to split, so the first shard runs them all.
if (newestVitest && (options.shard ?? '1/').startsWith('1/')) {
  const { files, errors } = run([...newestVitest, ...options['on-newest']])
  others.files.push(...files.map((file) => ({ ...file, isOnNewest: true })))
  others.errors.push(...errors.map((error) => `on the newest Node.js: ${error}`))
}

const failing = options['no-repeat'] ? [] : others.files.filter(hasFailed)
const isTooMany = failing.length > maxRepeatedFiles
const flaky = new Map()
for (const file of isTooMany ? [] : failing) {
  const result = passesAlone(file)
  if (result !== undefined) flaky.set(file, result)
}

const files = [...first.files, ...others.files.map((file) => flaky.get(file) ?? file)]
const failures = [
  ...files.flatMap(failuresOf),
  ...first.errors.map((error) => `the test command: ${error}`),
  ...others.errors.map((error) => `the other suites: ${error}`),
]
const passed = files.flatMap((file) => file.tests).filter((test) => test.state === 'passed').length

for (const failure of failures) console.log(`Failed: ${failure}`)
if (isTooMany) console.log(`No file was repeated: ${failing.length} failed, and the limit is ${maxRepeatedFiles}`)
for (const line of [...flaky.keys()].flatMap(failuresOf)) console.log(`Flaky: ${line}`)
console.log(`${passed} passed, ${failures.length} failed`)
process.exitCode = failures.length > 0 ? 1 : 0
