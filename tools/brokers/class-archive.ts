/**
 * The classes of a broker as the JVM keeps them in memory (JEP 350), archived once per Kafka version: a broker then starts in half the
 * time, for half the CPU.
 *
 * Only the owner of the shared clusters makes one; whoever starts a broker where there is none starts without.
 */
import { randomUUID } from 'node:crypto'
import { existsSync, renameSync } from 'node:fs'
import { oncePer } from '../../test/support/once-per.js'
import { kafkaArtifacts } from './artifacts.js'
import { startCluster } from './cluster.js'

/** Makes the archive of a Kafka version where there is none yet. */
export const archiveClasses: (kafkaVersion: string) => Promise<void> = oncePer(async (kafkaVersion) => {
  const { classArchive } = await kafkaArtifacts(kafkaVersion)
  if (existsSync(classArchive)) return
  const draft = `${classArchive}.${randomUUID()}`
  const jvmArguments = [`-XX:ArchiveClassesAtExit=${draft}`]
  const cluster = await startCluster({ nodes: 1, transactionVersion: 0, kafkaVersion, jvmArguments })
  try {
    // The JVM writes it on its way out, which a kill would not let it.
    await cluster.nodes[0]?.stop()
    if (existsSync(draft)) renameSync(draft, classArchive)
  } finally {
    await cluster.stop()
  }
})
