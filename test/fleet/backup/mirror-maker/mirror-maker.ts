/** Runs MirrorMaker 2 from the cluster `primary` to the cluster `standby`. In this mode it opens no port. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { defaultKafkaVersion, kafkaArtifacts } from '../../../../tools/brokers/artifacts.js'
import { findProgram } from '../../../../tools/brokers/requirements.js'
import { ServerProcess } from '../../../../tools/brokers/server-process.js'
import { projectPath } from '../../../support/project-root.js'

const run = promisify(execFile)
const file = (name: string): string => projectPath('test/fleet/backup/mirror-maker', name)

const forOneBroker = `
clusters = primary, standby
primary->standby.enabled = true
plugin.discovery = service_load
emit.heartbeats.enabled = false
sync.topic.acls.enabled = false
replication.factor = 1
checkpoints.topic.replication.factor = 1
offset-syncs.topic.replication.factor = 1
config.storage.replication.factor = 1
offset.storage.replication.factor = 1
offset.storage.partitions = 1
status.storage.replication.factor = 1
status.storage.partitions = 1
`

/** Mirrors until `done` resolves. Rejects with the end of MirrorMaker's log if it ends or takes too long. */
export async function mirrorUntil(settings: string, done: (signal: AbortSignal) => Promise<void>): Promise<void> {
  await run('mvn', ['-q', '-B', '-f', file('pom.xml'), 'dependency:copy-dependencies'])
  const ofBrokers = await kafkaArtifacts(defaultKafkaVersion)
  const root = mkdtempSync(join(tmpdir(), 'mandate-mirror-'))
  const folder = join(root, 'mirror')
  const jars = projectPath('build/mirror-maker', defaultKafkaVersion, 'dependency/*')
  const classpath = [ofBrokers.classpath, jars, folder].join(delimiter)
  const artifacts = { ...ofBrokers, classpath }
  const mirror = new ServerProcess({ name: 'MirrorMaker', folder, artifacts, jvmArguments: ['-Xmx512m'] })
  try {
    await run(findProgram('javac') ?? 'javac', [
      '-proc:none',
      '-d',
      folder,
      '-cp',
      classpath,
      file('MirrorUnderWatch.java'),
    ])
    const path = join(folder, 'mirror.properties')
    writeFileSync(path, forOneBroker + settings)
    mirror.spawn(['MirrorUnderWatch', path])
    await mirror.watch(done)
  } finally {
    await mirror.kill()
    rmSync(root, { recursive: true, force: true })
  }
}
