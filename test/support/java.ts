/** Runs a Java source file of the tests, with Kafka's clients and Jackson on its classpath. */
import { execFile } from 'node:child_process'
import { basename, delimiter } from 'node:path'
import { promisify } from 'node:util'
import { defaultKafkaVersion, kafkaArtifacts } from '../../tools/brokers/artifacts.js'
import { Child } from './child.js'
import { projectPath } from './project-root.js'

const silent = '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn'
/** A short program spends most of its CPU time in the JVM's second compiler. */
const quickStart = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']

/** `program` is a path from the project's root without `.java`. The program gets `setup` as JSON in its first argument. */
export function startJava(program: string, setup: object, moreJars: readonly string[] = []): Promise<Child> {
  return start(program, setup, quickStart, moreJars)
}

/** As `startJava`, with the JVM's default settings, for a program whose speed is measured. */
export function startMeasuredJava(program: string, setup: object): Promise<Child> {
  return start(program, setup, [], [])
}

async function start(
  program: string,
  setup: object,
  jvmOptions: readonly string[],
  moreJars: readonly string[],
): Promise<Child> {
  const { java, classpath } = await kafkaArtifacts(defaultKafkaVersion)
  const options = [silent, ...jvmOptions, '-cp', [classpath, ...moreJars].join(delimiter)]
  return Child.run(basename(program), java, [...options, projectPath(`${program}.java`), JSON.stringify(setup)])
}

/** As `startJava`, for a program that ends by itself. Rejects with its standard error if it fails. */
export async function runJava(program: string, setup: object): Promise<void> {
  const child = await startJava(program, setup)
  const { code, signal } = await child.ended
  if (code !== 0) throw new Error(`${program} ended with ${signal ?? `code ${code}`}\n${child.stderr}`)
}

export interface Committed {
  readonly topic: string
  readonly partition: number
  readonly offset: string
  /** The record's timestamp. */
  readonly at: number
  readonly key: string
  readonly value: string
  /** From the headers of a guarded record, otherwise empty. */
  readonly term: string
  readonly token: string
}

/** What Java's consumer reads with `read_committed`. Bytes are taken as Latin-1, which loses none. A tombstone's value is empty. */
export async function readByJava(
  bootstrap: readonly string[],
  topics: readonly string[],
): Promise<readonly Committed[]> {
  return await (await startReader(bootstrap, topics, false)).finish()
}

export interface JavaReader extends Disposable {
  /** Reads to the topics' ends, and resolves with all records since the start. */
  finish(): Promise<readonly Committed[]>
}

/** As `readByJava`, but reads while the topics are written. So it also gets records that compaction removes later. */
export function followByJava(bootstrap: readonly string[], topics: readonly string[]): Promise<JavaReader> {
  return startReader(bootstrap, topics, true)
}

async function startReader(
  bootstrap: readonly string[],
  topics: readonly string[],
  follows: boolean,
): Promise<JavaReader> {
  const { java, classpath } = await kafkaArtifacts(defaultKafkaVersion)
  const options = [silent, ...quickStart, `-Dfollow=${follows}`, '-cp', classpath]
  const reader = ['CommittedTopics', bootstrap.join(), ...topics]
  const reading = promisify(execFile)(java, [...options, ...reader], { maxBuffer: 2 ** 29 })
  // `finish` reports a failure.
  reading.catch(() => {})
  return {
    async finish() {
      reading.child.stdin?.on('error', () => {}).end()
      return (await reading).stdout.split('\n').filter(Boolean).map(committedOf)
    },
    [Symbol.dispose]: () => void reading.child.kill(),
  }
}

function committedOf(line: string): Committed {
  const [topic = '', partition, offset = '', at, ...encoded] = line.split(' ')
  const [key = '', value = '', term = '', token = ''] = encoded.map(atob)
  return { topic, partition: Number(partition), offset, at: Number(at), key, value, term, token }
}
