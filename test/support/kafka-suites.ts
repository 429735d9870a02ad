/**
 * How a suite gets a Kafka: clusters that all suites share, clusters of its own, and blocks that are skipped, with the reason in
 * their name, where there is none. Under CI a block that cannot run is a failing test, so that nothing is skipped unseen.
 *
 * A shared cluster belongs to everybody: name topics, groups and roles freshly, and harm only brokers of your own.
 */
import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, inject } from 'vitest'
import {
  type KafkaCluster,
  type KafkaClusterOptions,
  type KafkaKind,
  startCluster,
} from '../../tools/brokers/cluster.js'
import type { KafkaAvailability } from '../../tools/brokers/requirements.js'
import { resolveKind } from '../../tools/brokers/versions.js'
import type { NamedCluster, SharedCluster } from '../config/shared-brokers.js'
import { describeUnless } from './describe-unless.js'
import { type ServerName, serverProfiles } from './frame-profiles.js'
import { startFrameProxy } from './frame-proxy.js'
import { kinds } from './kinds.js'
import { oncePer } from './once-per.js'

/** The running cluster of a kind: the same one in every test file, started at first use. */
export const sharedCluster: (kind: KafkaKind) => Promise<SharedCluster> = oncePer(async (kind) => {
  const { named } = inject('kafka')
  return isOfKind(named, kind) ? { bootstrap: named.bootstrap } : await ask(resolveKind(kind))
})

/** A name that no other test uses: for topics, groups and roles. */
export function freshName(stem: string): string {
  return `${stem}-${randomBytes(4).toString('hex')}`
}

/**
 * A `describe` with a shared cluster of `kind`: `cluster()` returns it within hooks and tests. A one-node kind without a version
 * runs on the cluster that the environment names, where it names one of that `transaction.version`.
 */
export function describeWithKafka(name: string, kind: KafkaKind, suite: (cluster: () => SharedCluster) => void): void {
  const { named, brokers } = inject('kafka')
  const availability: KafkaAvailability = isOfKind(named, kind) ? { available: true } : brokers
  const server = process.env.MANDATE_TEST_SERVER
  const cluster = () => (server === undefined ? throughout(() => sharedCluster(kind)) : behindProxy(server, kind))
  describeWhere(availability, name, () => suite(cluster()))
}

/** `describeWithKafka` once for each transaction version of one broker. */
export function describeOnBothVersions(name: string, suite: (cluster: () => SharedCluster) => void): void {
  for (const named of kinds()) describeWithKafka(`${name} (${named.name})`, named.kind, suite)
}

/** The shared cluster with the request versions and error codes of another server. */
function behindProxy(server: string, kind: KafkaKind): () => SharedCluster {
  if (!Object.hasOwn(serverProfiles, server)) {
    throw new Error(`MANDATE_TEST_SERVER is '${server}'; use ${Object.keys(serverProfiles).join(' or ')}`)
  }
  return throughout(
    async () => startFrameProxy((await sharedCluster(kind)).bootstrap, serverProfiles[server as ServerName]),
    (proxy) => proxy.close(),
  )
}

/** A `describe` with a cluster of its own, whose brokers it may harm. It ends with the block: a machine bears only so many. */
export function describeWithOwnKafka(
  name: string,
  options: KafkaClusterOptions,
  suite: (cluster: () => KafkaCluster) => void,
): void {
  describeWithBrokers(name, () =>
    suite(
      throughout(
        () => startCluster(options),
        (cluster) => cluster.stop(),
      ),
    ),
  )
}

/** A `describe` for suites that start clusters in their own way with `startCluster`. */
export function describeWithBrokers(name: string, suite: () => void): void {
  describeWhere(inject('kafka').brokers, name, suite)
}

/** A cluster for the hooks and tests of a block, from before the first to behind the last. */
function throughout<T extends SharedCluster>(start: () => Promise<T>, stop?: (cluster: T) => Promise<void>): () => T {
  let cluster: T | undefined
  beforeAll(async () => {
    cluster = await start()
  })
  afterAll(async () => {
    if (cluster !== undefined) await stop?.(cluster)
  })
  return () => {
    if (cluster === undefined) throw new Error('cluster() is returned within hooks and tests only')
    return cluster
  }
}

function describeWhere(availability: KafkaAvailability, name: string, suite: () => void): void {
  describeUnless(availability.available ? undefined : availability.missing, name, suite)
}

function isOfKind(named: NamedCluster | null, kind: KafkaKind): named is NamedCluster {
  const isAnyKafka = kind.kafkaVersion === undefined && kind.zooKeeper === undefined
  return kind.nodes === 1 && isAnyKafka && named?.transactionVersion === resolveKind(kind).transactionVersion
}

async function ask(kind: Required<KafkaKind>): Promise<SharedCluster> {
  const response = await fetch(inject('kafka').control, { method: 'POST', body: JSON.stringify(kind) })
  const text = await response.text()
  if (!response.ok) throw new Error(text)
  return JSON.parse(text)
}
