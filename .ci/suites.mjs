/**
 * Runs the test command, then the other projects of vitest, and prints "N passed, N failed" as its last line.
 *
 *   node suites.mjs --seconds N --config FILE --project NAME... [--shard 2/5] [--no-repeat]
 *     [--stage NAME=SECONDS...] [--durations FILE] [--newest-node PATH --on-newest FILTER...] -- TEST COMMAND
 *
 * The files of the first project that match a filter then run once more, on the Node.js at PATH.
 *
 * It prints how long each stage and the slowest files took. `--stage` adds a stage that ran before this program.
 * `--durations` names a JSON file, to which it writes the seconds of each test file.
 *
 * A file of the other projects that fails runs again alone, twice. If it passes both times, it is named as flaky and
 * counts as passed. Nothing else is repeated: no failure of the test command, no unhandled error, no crashed worker.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const repeats = 2
/** More failing files than this have a common cause. */
const maxRepeatedFiles = 5
const slowestShown = 20

const { values: options, positionals: testCommand } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string' },
    config: { type: 'string' },
    project: { type: 'string', multiple: true },
    'newest-node': { type: 'string' },
    'on-newest': { type: 'string', multiple: true },
    stage: { type: 'string', multiple: true, default: [] },
    durations: { type: 'string' },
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

const stages = options.stage
  .map((text) => text.split('='))
  .map(([name, seconds]) => ({ name, seconds: Number(seconds) }))

function timed(name, work) {
  const startedAt = performance.now()
  const result = work()
  stages.push({ name, seconds: (performance.now() - startedAt) / 1000 })
  return result
}

function printDurations(files, ofTestCommand) {
  const print = (seconds, name) => console.log(`${seconds.toFixed(0).padStart(6)} s  ${name}`)
  const slowest = files.toSorted((one, other) => other.seconds - one.seconds)
  console.log('\nThe slowest files:')
  for (const { seconds, path, project } of slowest.slice(0, slowestShown)) print(seconds, `${path} (${project})`)
  console.log('\nThe stages:')
  for (const { seconds, name } of stages) print(seconds, name)
  const total = stages.filter(({ name }) => name !== 'install').reduce((sum, { seconds }) => sum + seconds, 0)
  print(total, `all but the install: ${(total / ofTestCommand).toFixed(1)} x the test command\n`)
  if (options.durations === undefined) return
  // Of a file that ran twice, the slower run comes last and counts.
  const seconds = Object.fromEntries(slowest.toReversed().map(({ path, seconds }) => [path, Math.round(seconds)]))
  writeFileSync(options.durations, `${JSON.stringify(seconds, null, 2)}\n`)
}

const first = timed('the test command', () => run([...testCommand, ...shard]))
const ofTestCommand = stages.at(-1).seconds
const others = timed(options.project.join(', '), () => run([...vitest, ...shard]))
// These files are too few to split, so the first shard runs them all.
if (newestVitest && (options.shard ?? '1/').startsWith('1/')) {
  const { files, errors } = timed('the newest Node.js', () => run([...newestVitest, ...options['on-newest']]))
  others.files.push(...files.map((file) => ({ ...file, isOnNewest: true })))
  others.errors.push(...errors.map((error) => `on the newest Node.js: ${error}`))
}

const failing = options['no-repeat'] ? [] : others.files.filter(hasFailed)
const isTooMany = failing.length > maxRepeatedFiles
const flaky = new Map()
for (const file of isTooMany ? [] : failing) {
  const result = timed(`repeats of ${file.path}`, () => passesAlone(file))
  if (result !== undefined) flaky.set(file, result)
}

const files = [...first.files, ...others.files.map((file) => flaky.get(file) ?? file)]
const failures = [
  ...files.flatMap(failuresOf),
  ...first.errors.map((error) => `the test command: ${error}`),
  ...others.errors.map((error) => `the other suites: ${error}`),
]
const passed = files.flatMap((file) => file.tests).filter((test) => test.state === 'passed').length

printDurations([...first.files, ...others.files], ofTestCommand)
for (const failure of failures) console.log(`Failed: ${failure}`)
if (isTooMany) console.log(`No file was repeated: ${failing.length} failed, and the limit is ${maxRepeatedFiles}`)
for (const line of [...flaky.keys()].flatMap(failuresOf)) console.log(`Flaky: ${line}`)
console.log(`${passed} passed, ${failures.length} failed`)
process.exitCode = failures.length > 0 ? 1 : 0
