/** Builds and starts Java programs that use Kafka Streams. Maven fetches it. */
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync } from 'node:fs'
import { basename, delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { Child } from '../../test/support/child.js'
import { projectPath } from '../../test/support/project-root.js'
import { defaultKafkaVersion } from '../brokers/artifacts.js'
import type { Bench } from './measure.js'

const run = promisify(execFile)
const source = (name: string): string => projectPath('tools/bench', name)

/**
 * Compiles a Java program of the benchmark, such as `durable/StreamsRestore`, so that its start does not include that.
 * Resolves with the function that starts it. `folder` takes what the process leaves behind.
 */
export async function compileWithStreams(
  { shared }: Bench,
  program: string,
): Promise<(setup: { readonly folder: string }) => Child> {
  const classes = mkdtempSync(join(shared, 'streams-'))
  const list = join(classes, 'classpath')
  const settings = [`-Dkafka.version=${defaultKafkaVersion}`, `-Dmdep.outputFile=${list}`]
  await run('mvn', ['-q', '-B', '-f', source('durable/pom.xml'), ...settings, 'dependency:build-classpath']).catch(
    (error: { readonly stdout?: string }) => {
      throw new Error(`Maven could not fetch Kafka Streams ${defaultKafkaVersion}: ${error.stdout?.slice(0, 1_000)}`)
    },
  )
  const jars = readFileSync(list, 'utf8').trim()
  await run('javac', ['-d', classes, '-cp', jars, source(`${program}.java`)])
  const main = basename(program)
  return (setup) => {
    // RocksDB unpacks its library into the temporary folder, and a killed JVM leaves it there.
    const options = ['-Dorg.slf4j.simpleLogger.defaultLogLevel=warn', `-Djava.io.tmpdir=${setup.folder}`]
    return Child.run(main, 'java', [...options, '-cp', [classes, jars].join(delimiter), main, JSON.stringify(setup)])
  }
}
