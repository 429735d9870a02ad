/** Lets a fleet go on with stale replicas, by deleting the canaries that give them away. */
import { retriableError, withBrokerAdvice } from '../../base/errors.js'
import { wallNow } from '../../base/runtime.js'
import type { ClientInternals } from '../../client/internals.js'
import { utf8 } from '../../format/bytes.js'
import { Canaries } from '../../format/fleet/canary.js'
import { parseFleetName } from '../../format/fleet/names.js'
import { appendPlain } from '../../kafka/requests/plain-append.js'
import type { SettledRecord } from '../../topics/read/markers.js'
import { scanPartition } from '../../topics/read/scan.js'
import { type ReplicaSource, staleLeader } from '../durable/store/stale-replica.js'
import { openPasses } from '../observe/stored-state.js'

/**
 * Returns the partitions whose leaders had a stale replica. `timeoutMs` limits each wait for Kafka.
 * Throws as `storedState`.
 */
export async function acceptStaleReplicas(
  client: ClientInternals,
  fleet: string,
  timeoutMs: number,
): Promise<readonly number[]> {
  const { services, closing: signal } = client
  const { cluster, runtime, firstReads } = services
  const { topic, topicId, partitionCount } = await openPasses(client, parseFleetName(fleet), { signal, timeoutMs })
  const within: ReplicaSource['within'] = (request) => request(firstReads.deadline(timeoutMs, { signal }))
  const accepted: number[] = []
  for (let partition = 0; partition < partitionCount; partition++) {
    const source = { cluster, topic, partition, within }
    const canaries = new Canaries(topicId)
    const take = (records: readonly SettledRecord[]): void => {
      for (const record of records) canaries.take(record)
    }
    // A scan does not wait for a transaction that a stale replica has left open.
    const { problem } = await within((deadline) => scanPartition(cluster, source, take, deadline, firstReads))
    if (problem !== undefined) throw retriableError(withBrokerAdvice(`${topic}-${partition} was not read: ${problem}`))
    const { survivors } = canaries
    if (survivors[0] === undefined || (await staleLeader(source, survivors[0])) === undefined) continue
    const records = survivors.map(({ key }) => ({
      key: utf8(key),
      value: null,
      headers: [],
      timestamp: wallNow(runtime),
    }))
    await within((deadline) =>
      appendPlain(cluster, 'the deletion of a canary', [{ topic, partition, records }], deadline),
    )
    accepted.push(partition)
  }
  return accepted
}
