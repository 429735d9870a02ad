/** The restore of Kafka Streams: the same topic as its changelog, its default RocksDB store, and an empty state directory. */
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { Child } from '../../../support/child.js'
import { kafkaAt } from '../../../support/kafkajs.js'
import { projectPath } from '../../../support/project-root.js'
import { defaultKafkaVersion } from '../../brokers/artifacts.js'
import type { Bench } from '../measure.js'
import { freshName } from '../place.js'
import { check, stateTopicOf } from './accounts.js'
import { probesOf, type Stored } from './stored.js'

export interface Restore {
  /** From the start of the process. */
  readonly wholeMs: number
  /** From the first line of its program. */
  readonly ownMs: number
}

const run = promisify(execFile)
const source = (name: string): string => projectPath('test/tools/bench/durable', name)

/** Compiles ahead, so that the start of the process does not include it. Resolves with the classpath. */
async function compile(folder: string): Promise<string> {
  const list = join(folder, 'classpath')
  const settings = [`-Dkafka.version=${defaultKafkaVersion}`, `-Dmdep.outputFile=${list}`]
  await run('mvn', ['-q', '-B', '-f', source('pom.xml'), ...settings, 'dependency:build-classpath']).catch(
    (error: { readonly stdout?: string }) => {
      throw new Error(`Maven could not fetch Kafka Streams ${defaultKafkaVersion}: ${error.stdout?.slice(0, 1_000)}`)
    },
  )
  const jars = readFileSync(list, 'utf8').trim()
  await run('javac', ['-d', folder, '-cp', jars, source('StreamsRestore.java')])
  return [folder, jars].join(delimiter)
}

/** An application that has processed the whole topic. Streams restores up to its offsets, and would process the rest. */
async function applicationAtEnd(brokers: readonly string[], topic: string): Promise<string> {
  const groupId = freshName()
  const admin = kafkaAt(brokers).admin()
  try {
    await admin.setOffsets({ groupId, topic, partitions: await admin.fetchTopicOffsets(topic) })
  } finally {
    await admin.disconnect()
  }
  return groupId
}

export async function streamsRestorer({ brokers, shared }: Bench, stored: Stored): Promise<() => Promise<Restore>> {
  const classpath = await compile(mkdtempSync(join(shared, 'streams-')))
  const [topic, names] = [stateTopicOf(stored.stage), probesOf(stored)]
  return async () => {
    const folder = mkdtempSync(join(shared, 'state-'))
    const application = await applicationAtEnd(brokers, topic)
    const setup = { bootstrap: brokers.join(), topic, application, folder, names }
    // RocksDB unpacks its library into the temporary folder, and a killed JVM leaves it there.
    const options = ['-Dorg.slf4j.simpleLogger.defaultLogLevel=warn', `-Djava.io.tmpdir=${folder}`, '-cp', classpath]
    const startedAt = performance.now()
    const child = Child.run('StreamsRestore', 'java', [...options, 'StreamsRestore', JSON.stringify(setup)])
    try {
      const { ms, balances, records } = await child.next('restored')
      const wholeMs = performance.now() - startedAt
      check('The list of balances', String(balances), String(names.map(() => 2)))
      if (Number(records) < stored.accounts)
        throw new Error(`It restored ${records} records of ${stored.accounts} keys`)
      return { wholeMs, ownMs: Number(ms) }
    } finally {
      await child.kill()
      rmSync(folder, { recursive: true, force: true })
    }
  }
}
