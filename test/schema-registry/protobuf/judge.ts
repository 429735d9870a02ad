/** protoc and Confluent's serializer for Python, in one process. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { promisify } from 'node:util'
import { findProgram } from '../../../tools/brokers/requirements.js'
import { projectPath } from '../../support/project-root.js'
import { type Judge, spawnJudge } from '../judge/judge.js'

export interface Written {
  readonly hex: string
  readonly headers: Readonly<Record<string, string>>
}

export const missingPython: string | undefined = findProgram('python3') ? undefined : 'python3 is not installed'

export async function startConfluent(): Promise<Judge> {
  const file = (name: string): string => projectPath('test', 'schema-registry', 'protobuf', name)
  const packages = projectPath('build', 'protobuf-judge')
  const install = ['-m', 'pip', 'install', '-q', '--target', packages, '-r', file('requirements.txt')]
  if (!existsSync(`${packages}/confluent_kafka`)) await promisify(execFile)('python3', install)
  return spawnJudge('python3', [file('judge.py')], { ...process.env, PYTHONPATH: packages })
}
