/**
 * Runs each command once, and prints "N passed, N failed" as its last line. Each command must pass its further
 * arguments on to vitest.
 *
 *   node suites.mjs --seconds N [--durations FILE] COMMAND...
 *
 * `--seconds` is the time for all commands. `--durations` names a JSON file for the seconds of the long test files.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const { values: options, positionals: commands } = parseArgs({
  allowPositionals: true,
  options: { seconds: { type: 'string' }, durations: { type: 'string' } },
})
const deadline = performance.now() + 1000 * Number(options.seconds)
const reporter = fileURLToPath(new URL('reporter.mjs', import.meta.url))

const hasFailed = (file) => file.state === 'failed'

/** The files of one run, and its errors: whatever went wrong and is no failure of a file. */
function run(command) {
  const timeout = Math.floor(deadline - performance.now())
  if (timeout <= 0) return { files: [], errors: ['no time was left'] }
  const folder = mkdtempSync(join(tmpdir(), 'mandate-ci-'))
  const path = join(folder, 'report.json')
  const reporting = ['--reporter=default', `--reporter=${reporter}`, `--outputFile=${path}`]
  const words = ['-c', `exec ${command} "$@"`, 'sh', ...reporting]
  const { status, signal, error } = spawnSync('sh', words, { stdio: 'inherit', timeout })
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

/** The error is repeated here, because a long log is often cut to its end. */
function outcomeOf({ state, error }) {
  return error === undefined ? state : `${state}: ${error.split('\n')[0].slice(0, 300)}`
}

/** Each line counts as one failure. A hook or an import can fail a file in which no test failed. */
function failuresOf({ path, state, tests }) {
  const bad = tests.filter((test) => test.state !== 'passed')
  const lines = bad.map((test) => `${path}: ${test.name} (${outcomeOf(test)})`)
  return lines.length > 0 || state === 'passed' ? lines : [`${path}: the file as a whole`]
}

function writeDurations(path, files) {
  const long = files.filter(({ seconds }) => seconds >= 20).toSorted((one, other) => other.seconds - one.seconds)
  const seconds = {}
  // Of a file that ran on two versions, the slower run counts.
  for (const file of long) seconds[file.path] ??= Math.round(file.seconds)
  writeFileSync(path, `${JSON.stringify(seconds, null, 2)}\n`)
}

const stages = commands.map((command) => {
  const startedAt = performance.now()
  const { files, errors } = run(command)
  const seconds = (performance.now() - startedAt) / 1000
  return { command, files, seconds, failures: [...files.flatMap(failuresOf), ...errors] }
})
const files = stages.flatMap((stage) => stage.files)
if (options.durations !== undefined) writeDurations(options.durations, files)

for (const { command, seconds, failures } of stages) {
  console.log(`${seconds.toFixed(0).padStart(6)} s  ${command}`)
  for (const failure of failures) console.log(`Failed: ${failure}`)
}
const passed = files.flatMap((file) => file.tests).filter((test) => test.state === 'passed').length
const failed = stages.flatMap((stage) => stage.failures).length
console.log(`${passed} passed, ${failed} failed`)
process.exitCode = failed > 0 ? 1 : 0
