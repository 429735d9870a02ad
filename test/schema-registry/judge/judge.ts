/** One JVM with Java's Avro and the JSON validators of Confluent's clients. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { findProgram } from '../../../tools/brokers/requirements.js'
import { projectPath } from '../../support/project-root.js'

export interface Judge {
  ask<Reply>(task: object): Promise<Reply>
  stop(): Promise<void>
}

const java = findProgram('java')
export const missingJudge: string | undefined = java && findProgram('mvn') ? undefined : 'no java or no mvn'

export async function startJudge(): Promise<Judge> {
  const file = (name: string): string => projectPath('test', 'schema-registry', 'judge', name)
  await promisify(execFile)('mvn', ['-q', '-B', '-f', file('pom.xml'), 'dependency:copy-dependencies'])
  const classpath = projectPath('build', 'schema-judge', 'dependency', '*')
  const options = ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-cp', classpath]
  return spawnJudge(java ?? 'java', [...options, file('Judge.java')])
}

/** A program that reads one task a line, and prints one result a line. */
export function spawnJudge(program: string, args: readonly string[], env: NodeJS.ProcessEnv = process.env): Judge {
  const child = spawn(program, args, { env })
  const closed = once(child, 'close')
  let stderr = ''
  child.stderr.on('data', (chunk) => (stderr += chunk))
  child.stdin.on('error', (error) => (stderr += error.message))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  return {
    async ask<Reply>(task: object): Promise<Reply> {
      child.stdin.write(`${JSON.stringify(task)}\n`)
      const { done, value } = await lines.next()
      if (!done) return JSON.parse(value)
      await closed
      throw new Error(`${program} ended at ${JSON.stringify(task)}\n${stderr}`)
    },
    async stop() {
      child.kill()
      await closed
    },
  }
}
