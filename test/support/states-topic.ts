/** A `MemoryCluster` that has its coordination topic already, and transactions by a producer that is no member. */

import type { Runtime } from '../../src/base/runtime.js'
import type { ProducedRecord } from '../../src/kafka/requests/record-types.js'
import type { MemoryClusterOptions } from '../../src/testing/memory/cluster.js'
import { MemoryCluster } from '../../src/testing/memory/cluster.js'
import type { ProducerIdAndEpoch } from '../../src/testing/memory/transactional-id.js'

export const states = '__coordination_state'

export function createStates(cluster: MemoryCluster, partitions: number = 1): void {
  const configs = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
  cluster.createTopic(states, { partitions, configs: { ...configs, 'compression.type': 'uncompressed' } })
}

/** For tests of a client's parts on a scripted connection, which bring their own clock. */
export function clusterWithStates(options: MemoryClusterOptions, partitions?: number): MemoryCluster {
  const cluster = new MemoryCluster(options)
  createStates(cluster, partitions)
  return cluster
}

let strangers = 0

/** Commits one record to partition 0 of the coordination topic under a new producer id. Needs a single broker. */
export async function commitAsStranger(
  cluster: MemoryCluster,
  runtime: Runtime,
  recordOf: (idAndEpoch: ProducerIdAndEpoch) => Pick<ProducedRecord, 'key' | 'value'>,
  transactionalId: string = `stranger-${strangers++}`,
): Promise<void> {
  const idAndEpoch = await cluster.mint(transactionalId)
  const records = [{ ...recordOf(idAndEpoch), headers: [], timestamp: BigInt(Math.trunc(runtime.wallNow())) }]
  const batch = { ...idAndEpoch, baseSequence: 0, transactional: true, records }
  const topics = [{ topic: states, partitions: [{ partition: 0, batch }] }]
  const connection = cluster.connectCluster(runtime)
  for (const request of [
    { api: 'AddPartitionsToTxn', transactionalId, ...idAndEpoch, topics: [{ topic: states, partitions: [0] }] },
    { api: 'Produce', transactionalId, timeoutMs: 1_000, topics },
    { api: 'EndTxn', transactionalId, ...idAndEpoch, committed: true },
  ] as const) {
    await connection.request('seed', 'work', request, { expiresAt: runtime.monotonicNow() + 1_000 })
  }
  connection.close()
  const [written, marker] = cluster.batches(states, 0).filter(({ producerId }) => producerId === idAndEpoch.producerId)
  if (written === undefined || marker?.control !== 'commit') throw new Error(`${transactionalId} committed nothing`)
}
