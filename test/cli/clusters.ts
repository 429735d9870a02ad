/** The command line is tested on one Kafka broker. The long form adds `transaction.version` 0, and three brokers. */
import { isLongForm } from '../support/form.js'
import { describeWithKafka } from '../support/kafka-suites.js'

/** A cluster that several suites share: tests must not stop its brokers. */
export interface Cluster {
  readonly bootstrap: readonly string[]
}

/** Runs the suite on each of these clusters. Call `cluster()` within hooks and tests only. */
export function describeOnClusters(name: string, suite: (cluster: () => Cluster) => void): void {
  describeWithKafka(`${name} on one broker`, { nodes: 1, transactionVersion: 2 }, suite)
  if (!isLongForm) return
  describeWithKafka(`${name} on one broker of version 0`, { nodes: 1, transactionVersion: 0 }, suite)
  describeWithKafka(`${name} on three brokers`, { nodes: 3, transactionVersion: 2 }, suite)
}
