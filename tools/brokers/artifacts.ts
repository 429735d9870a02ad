/**
 * What a broker needs to run, made ready once per Kafka version and kept under build/kafka: its classpath, resolved by
 * Maven, and a jar of the launcher and the members in Java, compiled against it. After that a start asks Maven for nothing and works offline.
 *
 * Only the download may be repeated here; nothing that a test judges rests on a second try.
 */
import { execFile } from 'node:child_process'
import { createHash, randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { setLocaleForJava } from '../../test/support/java-locale.js'
import { oncePer } from '../../test/support/once-per.js'
import { projectPath } from '../../test/support/project-root.js'
import { findProgram } from './requirements.js'

const run = promisify(execFile)
const downloadTries = 3

/** Every class that is run by its name, and what they share. */
function sourcesOf(version: string): readonly string[] {
  const zooKeeper = version.startsWith('3.') ? ['ZooKeeperUnderWatch'] : []
  const members = version === defaultKafkaVersion ? ['JavaMember', 'ProducerPair', 'PortMember'] : []
  const judges = version === defaultKafkaVersion ? ['test/support/CommittedTopics'] : []
  return [
    ...judges,
    ...['BrokerUnderWatch', 'ParentWatch', 'LargeSegments', 'FewSettings', ...zooKeeper].map(
      (name) => `tools/brokers/java/${name}`,
    ),
    ...members.map((name) => `test/system/interop/${name}`),
  ].map((path) => projectPath(`${path}.java`))
}

const pomPath = projectPath('tools/brokers/pom.xml')
const pom = readFileSync(pomPath, 'utf8')

/** The version of Java's client in every test, and of brokers unless versions.ts chooses another: the pom's `kafka.version`. */
export const defaultKafkaVersion: string = /<kafka\.version>(.+?)<\/kafka\.version>/.exec(pom)?.[1] ?? ''

export interface KafkaArtifacts {
  /** Path of `java`. */
  readonly java: string
  /** Ready for `java -cp`: jars alone, of which the JVM can make an archive. */
  readonly classpath: string
  /** Where the archive of a broker's classes lies, once `class-archive.ts` has made it. */
  readonly classArchive: string
}

/** What `java` is given before the name of a class. In tests a start is worth more than a peak, so they get C1 only and the smallest collector. */
export function javaArguments({ classpath, classArchive }: KafkaArtifacts, hasJvmDefaults = false): readonly string[] {
  const quickStart = hasJvmDefaults ? [] : ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']
  const archive = existsSync(classArchive) ? [`-XX:SharedArchiveFile=${classArchive}`] : []
  // The JVM's own log goes to standard output, where members talk.
  return [...quickStart, '-Xlog:disable', ...archive, '-cp', classpath]
}

/** The artifacts of one Kafka version, downloaded and compiled at first use. Rejects with Maven's or javac's last lines. */
export const kafkaArtifacts: (version: string) => Promise<KafkaArtifacts> = oncePer(prepare)

async function prepare(version: string): Promise<KafkaArtifacts> {
  setLocaleForJava()
  const java = required('java')
  const sources = sourcesOf(version)
  // An archive of classes fits one JVM.
  const hash = createHash('sha256').update(pom).update(realpathSync(java))
  for (const source of sources) hash.update(readFileSync(source))
  const digest = hash.digest('hex').slice(0, 12)
  const folder = projectPath('build', 'kafka', `${version}-${digest}`)
  const classArchive = join(folder, 'classes.jsa')
  const kept = keptClasspath(folder)
  if (kept !== undefined) return { java, classpath: kept, classArchive }
  // Made aside and moved into place whole, so that another process never finds half of it.
  const draft = `${folder}.${randomUUID()}`
  const classes = join(draft, 'classes')
  mkdirSync(classes, { recursive: true })
  const jars = await resolveClasspath(version, join(draft, 'maven-classpath'))
  await run(required('javac'), ['-d', classes, '-cp', jars, ...sources])
  await run(required('jar'), ['--create', '--file', join(draft, 'classes.jar'), '-C', classes, '.'])
  const classpath = [join(folder, 'classes.jar'), jars].join(delimiter)
  writeFileSync(join(draft, 'classpath'), classpath)
  try {
    renameSync(draft, folder)
  } catch {
    // Another process may have been first: what it made is the same, and in use.
    if (keptClasspath(folder) === undefined) {
      rmSync(folder, { recursive: true, force: true })
      renameSync(draft, folder)
    } else rmSync(draft, { recursive: true, force: true })
  }
  return { java, classpath, classArchive }
}

/** The classpath of a folder made earlier; undefined where that or one of its jars is missing. */
function keptClasspath(folder: string): string | undefined {
  const path = join(folder, 'classpath')
  if (!existsSync(path)) return undefined
  const classpath = readFileSync(path, 'utf8')
  return classpath.split(delimiter).every((jar) => existsSync(jar)) ? classpath : undefined
}

async function resolveClasspath(version: string, output: string): Promise<string> {
  await maven(version, ['dependency:build-classpath', `-Dmdep.outputFile=${output}`])
  return readFileSync(output, 'utf8').trim()
}

/** The path of a jar of kafka-storage with classes of its tests. */
export async function storageTestJar(version: string, classifier: 'test' | 'test-fixtures'): Promise<string> {
  const folder = projectPath('build', 'kafka')
  const jar = join(folder, `kafka-storage-${version}-${classifier}.jar`)
  const artifact = `-Dartifact=org.apache.kafka:kafka-storage:${version}:jar:${classifier}`
  if (!existsSync(jar)) await maven(version, ['dependency:copy', artifact, `-DoutputDirectory=${folder}`])
  return jar
}

async function maven(version: string, goals: readonly string[]): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await run(required('mvn'), ['-q', '-B', '-f', pomPath, `-Dkafka.version=${version}`, ...goals])
      return
    } catch (error) {
      if (attempt === downloadTries) {
        const said = error instanceof Error && 'stdout' in error ? String(error.stdout) : ''
        throw new Error(
          `Maven could not fetch Kafka ${version} in ${downloadTries} tries; is that version published and Maven set up?\n` +
            said.split('\n').slice(0, 12).join('\n'),
          { cause: error },
        )
      }
      await delay(2000 * attempt)
    }
  }
}

function required(program: 'java' | 'javac' | 'jar' | 'mvn'): string {
  const path = findProgram(program)
  if (path === undefined) throw new Error(`${program} is not on the PATH; brokers need a JDK 17 or newer and Maven`)
  return path
}
