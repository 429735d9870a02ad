/**
 * Runs vitest with coverage, and prints a Markdown table by folder of `src/`. Arguments go to vitest; without any, every
 * project but `measures` runs.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, relative } from 'node:path'

const summaryPath = 'coverage/coverage-summary.json'
const measures = ['lines', 'branches', 'functions']

const given = process.argv.slice(2)
const words = ['run', '--config=test/config/vitest.config.ts', '--coverage']
words.push(...(given.length > 0 ? given : ['--project=!measures']))
rmSync(summaryPath, { force: true })
const { status } = spawnSync(process.execPath, ['node_modules/vitest/vitest.mjs', ...words], { stdio: 'inherit' })
if (!existsSync(summaryPath)) {
  console.error(`Vitest wrote no ${summaryPath}`)
  process.exit(1)
}

const { total, ...files } = JSON.parse(readFileSync(summaryPath, 'utf8'))
const folders = new Map()
for (const [path, file] of Object.entries(files)) {
  const folder = `${dirname(relative('.', path))}/`
  folders.set(folder, [...(folders.get(folder) ?? []), file])
}

function row(name, files) {
  const sum = (measure, field) => files.reduce((count, file) => count + file[measure][field], 0)
  const shares = measures.map((measure) =>
    sum(measure, 'total') === 0 ? '-' : `${((100 * sum(measure, 'covered')) / sum(measure, 'total')).toFixed(1)}%`,
  )
  return `| ${[name, sum('lines', 'total'), ...shares].join(' | ')} |`
}

const table = [
  '| folder | executable lines | lines covered | branches covered | functions covered |',
  '| --- | --: | --: | --: | --: |',
  ...[...folders.keys()].sort().map((folder) => row(`\`${folder}\``, folders.get(folder))),
  row('all', [total]),
  '',
  "Not counted: what runs in child processes and worker threads, and the console's page in the browser.",
].join('\n')
writeFileSync('coverage/folders.md', `${table}\n`)
console.log(table)
process.exitCode = status ?? 1
