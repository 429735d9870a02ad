/** The brokers that the subjects share. */
import { CoordinationClient } from '../../src/index.js'
import { kafkaAt } from '../../test/support/kafkajs.js'
import { makeTopics } from '../../test/support/topics.js'
import { startCluster } from '../brokers/cluster.js'
import { brokersAvailability, namedBrokers } from '../brokers/requirements.js'
import type { Bench, Measure, WarmCluster } from './measure.js'

interface ClusterOptions {
  readonly nodes?: 1 | 3 | undefined
  readonly delayMs?: number | undefined
  /** Whether the brokers keep Kafka's default of `add.partitions.to.txn.retry.backoff.ms`. Default false. */
  readonly hasDefaultRetries?: boolean
}

const warmUpClients = 8

/** Brokers that have run a thousand transactions or more: their first ones take several times as long. */
export async function warmCluster(options: ClusterOptions, signal: AbortSignal): Promise<WarmCluster> {
  const { nodes } = options
  const named = nodes === undefined ? namedBrokers() : undefined
  const cluster =
    named === undefined ? await start(options, signal) : { brokers: named, [Symbol.asyncDispose]: async () => {} }
  try {
    // The first client creates the topics.
    await runTransactions(cluster.brokers, 1, signal)
    // With replicas, each transaction runs the brokers' code three times. A named cluster is usually warm already.
    const count = named !== undefined || nodes === 3 ? 125 : 400
    const roles = Array.from({ length: warmUpClients }, (_, index) => `bench-warm-up-${index}`)
    await Promise.all(roles.map((role) => runTransactions(cluster.brokers, count, signal, role)))
  } catch (error) {
    await cluster[Symbol.asyncDispose]()
    throw error
  }
  return cluster
}

/** Each measure with what its subjects work with. It starts and ends the clusters that measures have for themselves. */
export async function* withBenches(
  measures: readonly Measure[],
  bench: Bench,
  signal: AbortSignal,
): AsyncGenerator<readonly [Measure, Bench], void> {
  let own: WarmCluster | undefined
  try {
    for (const [index, measure] of measures.entries()) {
      if (measure.ownCluster !== measures[index - 1]?.ownCluster) {
        await own?.[Symbol.asyncDispose]()
        own = await measure.ownCluster?.(bench, signal)
      }
      yield [measure, own === undefined ? bench : { ...bench, brokers: own.brokers, brokerPids: own.brokerPids }]
    }
  } finally {
    await own?.[Symbol.asyncDispose]()
  }
}

async function start(
  { nodes = 1, delayMs, hasDefaultRetries }: ClusterOptions,
  signal: AbortSignal,
): Promise<WarmCluster> {
  const availability = brokersAvailability()
  if (!availability.available) {
    throw new Error(`Cannot start a Kafka: ${availability.missing}. Or name a cluster for tests in KAFKA_BROKERS`)
  }
  const overrides = {
    // The broker retries for the Java client while the last transaction is being finished, by default after 20 ms. The other clients retry by themselves.
    ...(hasDefaultRetries ? {} : { 'add.partitions.to.txn.retry.backoff.ms': '1' }),
    // Kafka's default, with which the cleaner handles a million keys in one pass.
    'log.cleaner.dedupe.buffer.size': '134217728',
  }
  const cluster = await startCluster({ nodes, transactionVersion: 2, overrides, hasJvmDefaults: true, delayMs, signal })
  const brokerPids = cluster.nodes.map(({ pid }) => pid)
  return { brokers: cluster.bootstrap, brokerPids, [Symbol.asyncDispose]: () => cluster.stop() }
}

export async function runTransactions(
  brokers: readonly string[],
  count: number,
  signal: AbortSignal,
  role = 'bench-warm-up',
): Promise<void> {
  const topic = 'bench-warm-up'
  await makeTopics(brokers, [{ topic, numPartitions: 1 }])
  await using client = new CoordinationClient({ kafka: kafkaAt(brokers) })
  const leadership = await client.acquire(role, { signal })
  for (let left = count; left > 0; left--) {
    signal.throwIfAborted()
    await leadership.send({ topic, messages: [{ value: 'warm-up' }] })
  }
}
