/**
 * `npm run bench`: measures the library beside the alternatives, or beside another commit of itself. It prints a table for each measure, and writes
 * the figures as JSON.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism, cpus, loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { projectPath, projectRoot } from '../../test/support/project-root.js'
import { chosenKafkaVersion } from '../brokers/versions.js'
import { type Comparison, compareBuilds } from './against.js'
import { warmCluster, withBenches } from './cluster.js'
import { headlines } from './headlines.js'
import type { Bench, Subject, WarmCluster } from './measure.js'
import { measures } from './measures.js'
import { type Options, readOptions, usageOf } from './options.js'
import { pathOfPage, runsOf, withTable } from './page.js'
import { joined, type Outcome, type Result, resultOf } from './result.js'
import { buildRevision, currentCommit, type Revision } from './revision.js'
import { runSubjects } from './runner.js'
import { performancePage, summarised } from './summary.js'
import { changesOf, tableOf } from './table.js'

const machine = { processor: cpus()[0]?.model, cores: availableParallelism(), node: process.version }

/** Prints and saves each result as soon as it is there. */
async function run(options: Options, signal: AbortSignal): Promise<readonly Result[]> {
  const revision = options.against ?? options.beside
  await using older = revision === undefined ? undefined : await buildRevision(revision, signal)
  await using cluster = await warmCluster(options, signal)
  const bench = benchOn(cluster, options.shrink)
  const about = {
    commit: await currentCommit(),
    ...machine,
    brokers: bench.brokers.length,
    delayMs: options.delayMs,
    shrink: options.shrink,
  }
  const startedAt = performance.now()
  const results: Result[] = []
  save(options.json, { ...about, results })
  const all =
    older === undefined || options.against === undefined
      ? sideBySide(options, bench, signal, older)
      : against(older, options, bench, signal)
  for await (const result of all) {
    console.log(`${tableOf(result)}\n`)
    results.push(result)
    save(options.json, { ...about, results })
  }
  console.error(`The figures are in ${options.json}, after ${minutes(performance.now() - startedAt)} minutes`)
  return results
}

/** Makes the runs that the page asks for, with one cluster for all that ask for the same, and writes the page after each. */
async function runPage(
  name: string,
  { json, measures: chosen }: Options,
  signal: AbortSignal,
): Promise<readonly Result[]> {
  const page = pathOfPage(name)
  const path = projectPath(page)
  const listed = runsOf(readFileSync(path, 'utf8')).map((args, series) => {
    const options = readOptions(args, measures)
    if (options === 'help') throw new Error(`${page} asks for --help, which makes no table`)
    const brokers = { nodes: options.nodes ?? 1, delayMs: options.delayMs }
    return { args, series, options, brokers, results: [] as Result[] }
  })
  const runs = listed.filter(({ options }) => options.measures.some((measure) => chosen.includes(measure)))
  if (runs.length === 0) throw new Error(`${page} has no table with ${chosen.map(({ name }) => name).join(' or ')}`)
  const [startedAt, load = 0] = [performance.now(), loadavg()[0]]
  const about = { commit: await currentCommit(), ...machine }
  const where = `commit \`${about.commit}\`, on ${machine.cores} cores (${machine.processor}), Node.js ${machine.node}, Kafka ${chosenKafkaVersion} with the JVM's defaults. Load average at the start: ${load.toFixed(2)}.`
  const tables = runs.map(({ results }) => results)
  for (const [key, brokers] of new Map(runs.map(({ brokers }) => [JSON.stringify(brokers), brokers]))) {
    await using cluster = await warmCluster(brokers, signal)
    const bench = benchOn(cluster)
    for (const { args, series, options, results } of runs.filter((run) => JSON.stringify(run.brokers) === key)) {
      await using older = options.beside === undefined ? undefined : await buildRevision(options.beside, signal)
      for await (const result of sideBySide(options, { ...bench, series }, signal, older)) {
        console.log(`${tableOf(result)}\n`)
        results.push(result)
        save(json, { ...about, tables })
      }
      signal.throwIfAborted()
      const isWhole = results.every(({ rows }) => rows.every((row) => 'median' in row))
      if (isWhole) writeFileSync(path, withTable(readFileSync(path, 'utf8'), args, results, where))
      else console.error(`A row has no figures, so ${page} keeps its table for ${args.join(' ')}`)
    }
  }
  console.error(`The figures are in ${page} and in ${json}, after ${minutes(performance.now() - startedAt)} minutes`)
  writeSummary(name)
  return tables.flat()
}

function writeSummary(name: string): void {
  const rows = headlines[name]
  if (rows === undefined) return
  const textOf = (page: string): string => readFileSync(projectPath(page), 'utf8')
  for (const [file, text] of summarised(textOf(performancePage), name, textOf(pathOfPage(name)), rows)) {
    writeFileSync(projectPath(file), text)
  }
}

function hasFailed(results: readonly Result[]): boolean {
  return results.some(({ rows }) => rows.some((row) => 'failed' in row))
}

function benchOn({ brokers, brokerPids }: WarmCluster, shrink?: number): Bench {
  const shared = mkdtempSync(join(tmpdir(), 'mandate-bench-'))
  process.once('exit', () => rmSync(shared, { recursive: true, force: true }))
  return { brokers, brokerPids, library: projectRoot, shared, shrink }
}

function save(file: string, figures: object): void {
  writeFileSync(file, `${JSON.stringify(figures, null, 2)}\n`)
}

const minutes = (ms: number): string => (ms / 60_000).toFixed(1)

function isChosen({ subjects }: Options, subject: Subject | undefined): boolean {
  return subjects?.some((text) => subject?.name.includes(text)) ?? subject?.isOptional !== true
}

/** Measures all subjects of each measure, and those that use the library also on `older`. */
async function* sideBySide(
  options: Options,
  shared: Bench,
  signal: AbortSignal,
  older?: Revision,
): AsyncGenerator<Result, void> {
  for await (const [measure, bench] of withBenches(options.measures, shared, signal)) {
    const contestants = measure.subjects
      .map(({ name }, index) => ({ name, index, bench }))
      .filter(({ index }) => index === 0 || isChosen(options, measure.subjects[index]))
      .flatMap((row) =>
        older !== undefined && measure.subjects[row.index]?.usesLibrary
          ? [row, { ...row, name: `${row.name}, ${older.commit}`, bench: { ...bench, library: older.folder } }]
          : [row],
      )
    const runs: (readonly Outcome[])[] = []
    while (runs.length < Math.ceil((measure.processes ?? 1) / (bench.shrink ?? 1)))
      runs.push(await runSubjects(measure, contestants, options.rounds ?? measure.rounds, signal))
    yield resultOf(measure, runs.reduce(joined))
  }
}

/** Measures the library as an older commit has it, and as this checkout does. Prints at the end what moved. */
async function* against(
  older: Revision,
  options: Options,
  shared: Bench,
  signal: AbortSignal,
): AsyncGenerator<Comparison, void> {
  const comparisons: Comparison[] = []
  for await (const [measure, bench] of withBenches(options.measures, shared, signal)) {
    if (!measure.subjects.some(({ usesLibrary }) => usesLibrary)) {
      console.error(`${measure.name} is left out, because it cannot run on another build`)
    }
    const builds = [
      { name: older.commit, bench: { ...bench, library: older.folder } },
      { name: 'this checkout', bench },
    ] as const
    for (const [index, subject] of measure.subjects.entries()) {
      if (!subject.usesLibrary || !isChosen(options, subject)) continue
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
    const results = await (options.page === undefined
      ? run(options, interrupted.signal)
      : runPage(options.page, options, interrupted.signal))
    return hasFailed(results) ? 1 : 0
  } catch (error) {
    if (interrupted.signal.aborted) console.error('Interrupted; everything that was started has ended')
    else console.error(error instanceof Error ? error.message : error)
    return 1
  }
}

process.exitCode = await main()
