/**
 * Checks the partition count of a state topic against the one that is stored in it.
 *
 * Keys are placed by the count. With another count an entity's record would not be found, and the entity would look new.
 */
import { coordinationError, isCoordinationError } from '../base/errors.js'
import { wallNow } from '../base/runtime.js'
import { isSameBytes, utf8 } from '../format/bytes.js'
import { decodePartitions, encodePartitions, partitionsKey } from '../format/fleet/state.js'
import { fetchAt, listOffset, readingOf } from '../kafka/requests/at-leader.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import { OperatingFailure } from '../kafka/requests/failures.js'
import { appendPlain } from '../kafka/requests/plain-append.js'
import { retryRequest } from '../kafka/requests/retry.js'
import { codecError } from '../kafka/requests/topic.js'

const key = utf8(partitionsKey)
export const stateRunbook = 'the runbook is in docs/operations/runbooks.md#a-state-topic-is-refused'

/**
 * Returns the count by which keys are placed, and stores it in a topic that is empty. A topic that has gained partitions
 * is accepted only if `wanted` is the stored count.
 *
 * @throws `TOPIC`, `UNAUTHORIZED`; the signal's reason; `TRANSPORT` at the deadline.
 */
export async function statePartitions(
  cluster: Cluster,
  { topic, partitionCount }: { readonly topic: string; readonly partitionCount: number },
  wanted: number | undefined,
  deadline: Deadline,
): Promise<number> {
  let stored = await storedPartitions(cluster, topic, deadline)
  if (stored === undefined && (await isEmpty(cluster, topic, partitionCount, deadline))) {
    const value = utf8(encodePartitions(partitionCount))
    const records = [{ key, value, headers: [], timestamp: wallNow(cluster.runtime) }]
    await appendPlain(cluster, 'its partition count', [{ topic, partition: 0, records }], deadline)
  }
  // Another process may have stored the count, and then state, since the first look.
  stored ??= await storedPartitions(cluster, topic, deadline)
  if (stored === undefined) throw noCountError(topic)
  if (stored === partitionCount || (stored === wanted && stored < partitionCount)) return stored
  throw otherCountError(topic, partitionCount, stored)
}

/**
 * The count by which keys are placed, for those who only read; undefined for an empty topic. It accepts a topic that has
 * gained partitions. Throws as `statePartitions`.
 */
export async function placedPartitions(
  cluster: Cluster,
  { topic, partitionCount }: { readonly topic: string; readonly partitionCount: number },
  deadline: Deadline,
): Promise<number | undefined> {
  let stored = await storedPartitions(cluster, topic, deadline)
  if (stored === undefined && (await isEmpty(cluster, topic, partitionCount, deadline))) return undefined
  // A member may have stored the count since the first look.
  stored ??= await storedPartitions(cluster, topic, deadline)
  if (stored === undefined) throw noCountError(topic)
  if (stored > partitionCount) throw otherCountError(topic, partitionCount, stored)
  return stored
}

function noCountError(topic: string): Error {
  const message = `Topic '${topic}' has records, but none with the key '${partitionsKey}' in partition 0, so state may have been deleted or placed otherwise; ${stateRunbook}`
  return coordinationError('TOPIC', message, { topic, setting: partitionsKey, found: 'missing', wanted: 'present' })
}

function otherCountError(topic: string, partitionCount: number, stored: number): Error {
  const remedy =
    stored < partitionCount ? `set durable.partitions to ${stored}, which leaves the others unused` : stateRunbook
  const message = `Topic '${topic}' has ${partitionCount} partitions, but its state was written to ${stored}; ${remedy}`
  const details = { topic, setting: 'partitions', found: String(partitionCount), wanted: String(stored) }
  return coordinationError('TOPIC', message, details)
}

/** The stored count, if there is one. It is the first record, except after a race of two processes. Throws as `statePartitions`. */
async function storedPartitions(cluster: Cluster, topic: string, deadline: Deadline): Promise<number | undefined> {
  const place = { topic, partition: 0 }
  const ask = <T>(step: () => Promise<T>): Promise<T> => retryRequest(cluster.runtime, readingOf(place), deadline, step)
  let position = await ask(() => listOffset(cluster, place, 'earliest', deadline))
  const end = await ask(() => listOffset(cluster, place, 'latest', deadline))
  while (position < end) {
    const batches = await ask(async () => {
      const fetched = await fetchAt(cluster, place, position, deadline)
      if (fetched.length === 0) throw new OperatingFailure(`nothing was read at offset ${position}`)
      return fetched
    })
    for (const { records, lastOffset, missingCodec } of batches) {
      if (missingCodec !== undefined) throw codecError(topic, missingCodec)
      const value = records.find((record) => record.key !== null && isSameBytes(record.key, key))?.value
      const count = value ? countIn(value) : undefined
      if (count !== undefined) return count
      position = lastOffset + 1n
    }
  }
  return undefined
}

function countIn(value: Uint8Array): number | undefined {
  try {
    return decodePartitions(value)
  } catch (error) {
    if (!isCoordinationError(error, 'FORMAT')) throw error
    return undefined
  }
}

async function isEmpty(cluster: Cluster, topic: string, count: number, deadline: Deadline): Promise<boolean> {
  const endOf = (partition: number): Promise<bigint> =>
    retryRequest(cluster.runtime, readingOf({ topic }), deadline, () =>
      listOffset(cluster, { topic, partition }, 'latest', deadline),
    )
  const ends = await Promise.all(Array.from({ length: count }, (_, partition) => endOf(partition)))
  return ends.every((end) => end === 0n)
}
