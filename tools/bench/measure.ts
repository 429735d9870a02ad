/**
 * What a measure of the benchmark is. `measures.ts` lists them, `runner.ts` runs them.
 */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** One figure, measured for several subjects in alternating rounds. */
export interface Measure {
  /** What `--measure` takes, such as `write-one`. */
  readonly name: string
  /** The name of another measure, which selects this one too. */
  readonly partOf?: string
  /** Heads the table, such as "One fenced write at a time, 200 bytes". */
  readonly title: string
  /** Of the samples, such as `ms` or `records/s`. */
  readonly unit: string
  readonly better: 'lower' | 'higher'
  /** How many rounds each subject runs by default. */
  readonly rounds: number
  /** How many fresh processes of each subject run those rounds, one after the other. V8 treats each differently. Default 1. */
  readonly processes?: number
  /** Rounds before those, whose samples are dropped. They warm up each subject and its server alike. Default 0. */
  readonly warmUpRounds?: number
  /** Whether all subjects run at the same time. Only for figures that they cannot change for each other, such as counts. Default false. */
  readonly isConcurrent?: boolean
  /** Whether each row also has its median less that of the baseline. Default false. */
  readonly showsDifference?: boolean
  /** Starts the brokers that the subjects get in place of the shared ones. Measures in a row with the same function share them. */
  readonly ownCluster?: (bench: Bench, signal: AbortSignal) => Promise<WarmCluster>
  /** The rows of the table. The first is the baseline that the others are compared with. */
  readonly subjects: readonly Subject[]
}

/**
 * One row of a measure. It runs in a process of its own, which stays open beside those of the other subjects and alternates with them: it
 * must be idle between its rounds.
 */
export interface Subject {
  /** Names the row, and says how the subject is set up where that matters, such as "stock kafkajs, default retries". */
  readonly name: string
  /** Whether `open` uses the build at `bench.library`. `--against` compares these subjects. Default false. */
  readonly usesLibrary?: boolean
  /** Whether it runs only if `--subject` names it, so that the default run stays short. Default false. */
  readonly isOptional?: boolean
  /** Says why the subject cannot run here, such as which program to install; undefined if it can. */
  readonly missing?: (bench: Bench) => string | undefined
  /** Resolves when the subject is connected and has its topics. Without `warmUpRounds`, it must be warm too. */
  readonly open: (bench: Bench) => Promise<OpenSubject>
}

/** A subject in its process. */
export interface OpenSubject {
  /** Runs one round and resolves with its samples: one, or one for each repetition within the round. */
  round(): Promise<readonly number[]>
  /** Ends everything that `open` started. */
  close(): Promise<void>
}

export interface WarmCluster extends AsyncDisposable {
  readonly brokers: readonly string[]
  readonly brokerPids?: readonly number[]
}

/** What a subject works with. */
export interface Bench {
  /** `host:port` of each broker. */
  readonly brokers: readonly string[]
  /** Undefined if the benchmark has not started the brokers itself. */
  readonly brokerPids?: readonly number[] | undefined
  /** The folder of the build to measure, for `loadLibrary`. */
  readonly library: string
  /** A folder for what the subjects of one run share. It is removed after the run. */
  readonly shared: string
  /** Subjects share samples only within a series: one pair of processes of `--against`, or one table of a page. */
  readonly series?: number
  /** Divides the sizes and times of the measures that heed it. Default 1. */
  readonly shrink?: number | undefined
}

/** The public entry of the build in `folder`, which may be older than the types of this checkout. */
export async function loadLibrary(folder: string): Promise<typeof import('../../src/index.js')> {
  return await import(pathToFileURL(join(folder, 'dist', 'index.js')).href)
}

/** As `loadLibrary`, for `mandate/fleet`. */
export async function loadFleet(folder: string): Promise<typeof import('../../src/fleet/index.js')> {
  return await import(pathToFileURL(join(folder, 'dist', 'fleet', 'index.js')).href)
}

/** As `loadLibrary`, for `mandate/entities`. */
export async function loadEntities(folder: string): Promise<typeof import('../../src/entities/index.js')> {
  return await import(pathToFileURL(join(folder, 'dist', 'entities', 'index.js')).href)
}

/** As `loadLibrary`, for `mandate/metrics`. */
export async function loadMetrics(folder: string): Promise<typeof import('../../src/metrics/index.js')> {
  return await import(pathToFileURL(join(folder, 'dist', 'metrics', 'index.js')).href)
}

/** As `loadLibrary`, for `mandate/testing`. */
export async function loadTesting(folder: string): Promise<typeof import('../../src/testing/index.js')> {
  return await import(pathToFileURL(join(folder, 'dist', 'testing', 'index.js')).href)
}

/** As `loadLibrary`, for what the package does not export. */
export async function loadInternals(folder: string): Promise<typeof import('../../src/client/internals.js')> {
  return await import(pathToFileURL(join(folder, 'dist', 'client', 'internals.js')).href)
}
