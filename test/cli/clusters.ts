/**
 * The clusters on which the command line is tested: a dev broker and one Kafka broker. The long form adds Kafka at `transaction.version` 0 and with
 * three brokers.
 */
import { afterAll, beforeAll, describe } from 'vitest'
import type { DevBroker } from '../../src/testing/index.js'
import { startDevBroker } from '../../src/testing/index.js'
import { isLongForm } from '../support/form.js'
import { byTurn } from '../support/turn.js'
import { describeWithKafka } from '../tools/brokers/suites.js'

/** A cluster that several suites share: tests must not stop its brokers. */
export interface Cluster {
  readonly bootstrap: readonly string[]
}

/** Runs the suite on each of these clusters. Call `cluster()` within hooks and tests only. */
export function describeOnClusters(name: string, suite: (cluster: () => Cluster) => void): void {
  // The suites take turns on the dev broker. The length of the name only spreads them over the turns.
  if (byTurn([0, 1, 2]).includes(name.length % 3))
    describe(`${name} on a dev broker`, () => {
      let broker: DevBroker | undefined
      beforeAll(async () => {
        broker = await startDevBroker()
      })
      afterAll(async () => await broker?.close())
      suite(() => {
        if (broker === undefined) throw new Error('cluster() is answered within hooks and tests only')
        return broker
      })
    })
  describeWithKafka(`${name} on one broker`, { nodes: 1, transactionVersion: 2 }, suite)
  if (!isLongForm) return
  describeWithKafka(`${name} on one broker of version 0`, { nodes: 1, transactionVersion: 0 }, suite)
  describeWithKafka(`${name} on three brokers`, { nodes: 3, transactionVersion: 2 }, suite)
}
