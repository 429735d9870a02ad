/**
 * Our own members in other languages, as commands to run: `PortMember.java` on kafka-clients, compiled with the broker's
 * launcher, and `go/` on franz-go, built into `build/` once per test file. They are not the real ports; README.md says how they differ.
 *
 * A port is added here and nowhere else: every suite of this folder runs on all of `ports`.
 */
import { execFile } from 'node:child_process'
import { mkdirSync, renameSync } from 'node:fs'
import { promisify } from 'node:util'
import { beforeAll } from 'vitest'
import { defaultKafkaVersion, javaArguments, kafkaArtifacts } from '../../../tools/brokers/artifacts.js'
import { findProgram } from '../../../tools/brokers/requirements.js'
import { describeUnless } from '../../support/describe-unless.js'
import { oncePer } from '../../support/once-per.js'
import { projectPath } from '../../support/project-root.js'

const run = promisify(execFile)

/** A command that takes the member's setup, as JSON, for its last argument. */
export interface Program {
  readonly command: string
  readonly arguments: readonly string[]
}

export type Port = 'java' | 'go'

/** The ports that suites run on; where there is no Go, those that need one are skipped, and fail under CI. */
export const ports: readonly Port[] = ['java', 'go']

const noGo = 'no go on the PATH'
const programs: Readonly<Record<Port, () => Promise<Program>>> = { java: () => javaProgram('PortMember'), go: goMember }

/** How to start a member of the port; what must be built is built at first use. */
export const portProgram: (port: Port) => Promise<Program> = oncePer((port) => programs[port]())

/**
 * A `describe` that needs the ports; a broker's requirements are those of Java. They are built before its first test: where nothing is
 * cached yet, that takes longer than a test may.
 */
export function describeWithPorts(name: string, needed: readonly Port[], suite: () => void): void {
  const needsGo = needed.includes('go') && goCommand() === undefined
  describeUnless(needsGo ? noGo : undefined, name, () => {
    beforeAll(async () => {
      await Promise.all(needed.map(portProgram))
    })
    suite()
  })
}

/** A class beside the brokers' launcher, started fast and silent but for its own words. */
export async function javaProgram(name: string): Promise<Program> {
  const artifacts = await kafkaArtifacts(defaultKafkaVersion)
  const silent = '-Dorg.slf4j.simpleLogger.defaultLogLevel=off'
  return { command: artifacts.java, arguments: [silent, ...javaArguments(artifacts), name] }
}

async function goMember(): Promise<Program> {
  const go = goCommand()
  if (go === undefined) throw new Error(noGo)
  const folder = projectPath('build', 'interop')
  const [command, draft] = [`${folder}/go-member`, `${folder}/go-member.${process.pid}`]
  mkdirSync(folder, { recursive: true })
  // Made aside and moved into place, because another process may be running what is there.
  await run(go, ['build', '-buildvcs=false', '-o', draft, '.'], { cwd: projectPath('test/system/interop/go') })
  renameSync(draft, command)
  return { command, arguments: [] }
}

function goCommand(): string | undefined {
  return findProgram('go')
}
