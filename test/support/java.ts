/** Runs a Java source file of the tests, with Kafka's clients and Jackson on its classpath. */
import { execFile } from 'node:child_process'
import { basename, delimiter } from 'node:path'
import { promisify } from 'node:util'
import { defaultKafkaVersion, kafkaArtifacts } from '../tools/brokers/artifacts.js'
import { Child } from './child.js'
import { projectPath } from './project-root.js'

const silent = '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn'
/** A short program spends most of its CPU time in the JVM's second compiler. */
const quickStart = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']

/** `program` is a path below `test/` without `.java`. The program gets `setup` as JSON in its first argument. */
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
  return Child.run(basename(program), java, [...options, projectPath('test', `${program}.java`), JSON.stringify(setup)])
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
  readonly key: string
  readonly value: string
}

/** What Java's consumer reads with `read_committed`. Bytes are taken as Latin-1, which loses none. A tombstone's value is empty. */
export async function readByJava(
  bootstrap: readonly string[],
  topics: readonly string[],
): Promise<readonly Committed[]> {
  const { java, classpath } = await kafkaArtifacts(defaultKafkaVersion)
  const options = [silent, ...quickStart, '-cp', classpath]
  const reader = [projectPath('test', 'support', 'CommittedTopics.java'), bootstrap.join(), ...topics]
  const { stdout } = await promisify(execFile)(java, [...options, ...reader], { maxBuffer: 2 ** 29 })
  return stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => {
      const [topic = '', partition, offset = '', key = '', value = ''] = line.split(' ')
      return { topic, partition: Number(partition), offset, key: atob(key), value: atob(value) }
    })
}
