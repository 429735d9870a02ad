/**
 * The one owner of the clusters that suites share. Test files run in processes of their own, so it listens on a loopback
 * port, starts a cluster of a kind when the first suite asks for it, and ends all of them with the whole run.
 *
 * It also finds out once what this machine offers, so that no test file has to.
 */
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { TestProject } from 'vitest/node'
import { archiveClasses } from '../../tools/brokers/class-archive.js'
import { type KafkaCluster, type KafkaKind, startCluster } from '../../tools/brokers/cluster.js'
import { brokersAvailability, type KafkaAvailability, namedBrokers } from '../../tools/brokers/requirements.js'
import { transactionVersion } from '../../tools/brokers/transaction-version.js'
import { resolveKind } from '../../tools/brokers/versions.js'

/** A cluster that is not ours. */
export interface NamedCluster {
  readonly bootstrap: readonly string[]
  readonly transactionVersion: number
}

/** What a suite is told. */
export interface KafkaSetup {
  /** Where clusters are asked for. */
  readonly control: string
  /** The cluster that the environment names. */
  readonly named: NamedCluster | null
  /** Whether clusters can be started. */
  readonly brokers: KafkaAvailability
}

declare module 'vitest' {
  export interface ProvidedContext {
    kafka: KafkaSetup
  }
}

/** A running cluster that is everybody's. */
export type SharedCluster = Pick<KafkaCluster, 'bootstrap'>

/** Tests judge raw logs, so the cleaner must not remove records there. A test of compaction starts its own cluster. */
const idleCleaner = { 'log.cleaner.backoff.ms': '86400000' }

const howToGetBrokers = 'Debian and Ubuntu: apt install default-jdk-headless maven. macOS: brew install maven'

/** Called by vitest before any suite; what it returns is called behind the last one. */
export async function setup(project: TestProject): Promise<() => Promise<void>> {
  const clusters = new Map<string, Promise<KafkaCluster>>()
  const server = createServer((request, response) => {
    void handle(request, clusters).then(
      (answer) => response.end(JSON.stringify(answer)),
      (error: unknown) => {
        response.statusCode = 500
        response.end(error instanceof Error ? error.message : String(error))
      },
    )
  })
  server.requestTimeout = 0
  // Else a connection may end just as a suite sends its next request on it.
  server.keepAliveTimeout = 0
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  const bootstrap = namedBrokers()
  const named =
    bootstrap === undefined ? null : { bootstrap, transactionVersion: await transactionVersion(bootstrap[0] ?? '') }
  const brokers = brokersAvailability()
  project.provide('kafka', { control: `http://127.0.0.1:${port}`, named, brokers })
  return async () => {
    // The default reporter does not print why a block was skipped.
    if (!brokers.available)
      console.warn(`Tests that start Kafka brokers did not run: ${brokers.missing}.\n${howToGetBrokers}`)
    server.close()
    server.closeAllConnections()
    for (const cluster of await Promise.allSettled(clusters.values())) {
      if (cluster.status === 'fulfilled') await cluster.value.stop()
    }
  }
}

async function handle(request: IncomingMessage, clusters: Map<string, Promise<KafkaCluster>>): Promise<SharedCluster> {
  const chunks: Buffer[] = []
  for await (const chunk of request) chunks.push(chunk as Buffer)
  const asked: KafkaKind = JSON.parse(Buffer.concat(chunks).toString())
  const kind = resolveKind(asked)
  const key = JSON.stringify(kind)
  let cluster = clusters.get(key)
  if (cluster === undefined) {
    cluster = archiveClasses(kind.kafkaVersion).then(() => startCluster({ ...kind, overrides: idleCleaner }))
    clusters.set(key, cluster)
  }
  return { bootstrap: (await cluster).bootstrap }
}
