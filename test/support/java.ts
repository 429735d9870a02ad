/** Runs a Java source file of the tests, with Kafka's clients and Jackson on its classpath. */
import { basename } from 'node:path'
import { defaultKafkaVersion, kafkaArtifacts } from '../brokers/artifacts.js'
import { Child } from './child.js'
import { projectPath } from './project-root.js'

/** `program` is a path below `test/` without `.java`. The program gets `setup` as JSON in its first argument. */
export async function startJava(program: string, setup: object): Promise<Child> {
  const { java, classpath } = await kafkaArtifacts(defaultKafkaVersion)
  const source = projectPath('test', `${program}.java`)
  const silent = '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn'
  return Child.run(basename(program), java, [silent, '-cp', classpath, source, JSON.stringify(setup)])
}

/** As `startJava`, for a program that ends by itself. Rejects with its standard error if it fails. */
export async function runJava(program: string, setup: object): Promise<void> {
  const child = await startJava(program, setup)
  const { code, signal } = await child.ended
  if (code !== 0) throw new Error(`${program} ended with ${signal ?? `code ${code}`}\n${child.stderr}`)
}
