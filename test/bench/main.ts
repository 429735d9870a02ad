/**
 * `npm run bench`: measures the library beside the alternatives, or beside another commit of itself. It prints a table for each measure, and writes
 * the figures as JSON.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { projectRoot } from '../support/project-root.js'
import { type Comparison, compareBuilds } from './against.js'
import { warmCluster } from './cluster.js'
import type { Bench } from './measure.js'
import { measures } from './measures.js'
import { type Options, readOptions, usageOf } from './options.js'
import { type Result, resultOf } from './result.js'
import { buildRevision, currentCommit, type Revision } from './revision.js'
import { runSubjects } from './runner.js'
import { changesOf, tableOf } from './table.js'

/** Prints and saves each result as soon as it is there. Resolves with whether every subject that can run here gave figures. */
async function run(options: Options, signal: AbortSignal): Promise<boolean> {
  await using older = options.against === undefined ? undefined : await buildRevision(options.against, signal)
  await using cluster = await warmCluster(options.nodes, signal)
  const { brokers } = cluster
  const shared = mkdtempSync(join(tmpdir(), 'mandate-bench-'))
  process.once('exit', () => rmSync(shared, { recursive: true, force: true }))
  const bench = { brokers, library: projectRoot, shared, shrink: options.shrink }
  const about = {
    commit: await currentCommit(),
    processor: cpus()[0]?.model,
    cores: availableParallelism(),
    node: process.version,
    brokers: brokers.length,
    shrink: options.shrink,
  }
  const startedAt = performance.now()
  const results: Result[] = []
  const save = (): void => writeFileSync(options.json, `${JSON.stringify({ ...about, results }, null, 2)}\n`)
  save()
  const all = older === undefined ? sideBySide(options, bench, signal) : against(older, options, bench, signal)
  for await (const result of all) {
    console.log(`${tableOf(result)}\n`)
    results.push(result)
    save()
  }
  console.error(`The figures are in ${options.json}, after ${minutes(performance.now() - startedAt)} minutes`)
  return results.every(({ rows }) => rows.every((row) => !('failed' in row)))
}

const minutes = (ms: number): string => (ms / 60_000).toFixed(1)

function isChosen({ subjects }: Options, name: string): boolean {
  return subjects?.some((text) => name.includes(text)) ?? true
}

/** Measures all subjects of each measure. */
async function* sideBySide(options: Options, bench: Bench, signal: AbortSignal): AsyncGenerator<Result, void> {
  for (const measure of options.measures) {
    const contestants = measure.subjects
      .map(({ name }, index) => ({ name, index, bench }))
      .filter(({ name, index }) => index === 0 || isChosen(options, name))
    yield resultOf(measure, await runSubjects(measure, contestants, options.rounds ?? measure.rounds, signal))
  }
}

/** Measures the library as an older commit has it, and as this checkout does. Prints at the end what moved. */
async function* against(
  older: Revision,
  options: Options,
  bench: Bench,
  signal: AbortSignal,
): AsyncGenerator<Comparison, void> {
  const builds = [
    { name: older.commit, bench: { ...bench, library: older.folder } },
    { name: 'this checkout', bench },
  ] as const
  const comparisons: Comparison[] = []
  for (const measure of options.measures) {
    for (const [index, { name, usesLibrary }] of measure.subjects.entries()) {
      if (!usesLibrary || !isChosen(options, name)) continue
      const comparison = await compareBuilds(measure, index, builds, options.rounds, signal)
      comparisons.push(comparison)
      yield comparison
    }
  }
  console.log(changesOf(comparisons))
}

async function main(): Promise<number> {
  let options: Options | 'help'
  try {
    options = readOptions(process.argv.slice(2), measures)
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : error}\n\n${usageOf(measures)}`)
    return 2
  }
  if (options === 'help') {
    console.log(usageOf(measures))
    return 0
  }
  const interrupted = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => interrupted.abort())
  try {
    return (await run(options, interrupted.signal)) ? 0 : 1
  } catch (error) {
    if (interrupted.signal.aborted) console.error('Interrupted; everything that was started has ended')
    else console.error(error instanceof Error ? error.message : error)
    return 1
  }
}

process.exitCode = await main()
