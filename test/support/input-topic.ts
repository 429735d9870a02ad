/** The topics `in` and `out` on the cluster in memory, and what other programs write there and commit for their group. */
import type { ProducedRecord } from '../../src/kafka/requests/record-types.js'
import type { ServedName, ServedRequest, ServedResponse } from '../../src/testing/memory/served.js'
import { clock, cluster, values } from './memory.js'

export const group = { groupId: 'billing' }

export function createTopics(partitions: number): void {
  for (const topic of ['in', 'out']) cluster.createTopic(topic, { partitions })
}

export const copied = (): readonly string[] => values('out')
export const numbers = (length: number, from = 0): string[] =>
  Array.from({ length }, (_, index) => String(from + index))
export const offsetOf = (partition: number): bigint | undefined =>
  cluster.committedOffsets(group.groupId).find((one) => one.partition === partition)?.offset

export function recordOf(value: string | null, key: string | null = value): ProducedRecord {
  const bytes = (text: string | null) => (text === null ? null : Buffer.from(text))
  return { key: bytes(key), value: bytes(value), headers: [], timestamp: 5n }
}

export function write(partition: number, values: readonly string[], topic = 'in'): void {
  cluster.append(topic, partition, { records: values.map((value) => recordOf(value)) })
}

/** Sends a request to the one broker, as another client does. */
export async function ask<A extends ServedName>(request: ServedRequest<A>): Promise<ServedResponse<A>> {
  const outcome = await clock.settle(cluster.serve<A>(1, request, { version: 3, clientId: null }))
  if (outcome.kind !== 'response') throw new Error(`${request.api} got no response`)
  return outcome.response
}

export function offsetsAt(offset: bigint): Pick<ServedRequest<'OffsetCommit'>, 'groupId' | 'topics'> {
  return { ...group, topics: [{ topic: 'in', partitions: [{ partition: 0, offset, metadata: null }] }] }
}

/** Opens a transaction of another program with records, or with an offset of the group. Resolves with the function that ends it. */
export async function openTransaction(
  transactionalId: string,
  content: bigint | { readonly topic?: string; readonly partition: number; readonly values: readonly string[] },
): Promise<(committed: boolean) => Promise<unknown>> {
  const idAndEpoch = await clock.settle(cluster.mint(transactionalId))
  const identity = { transactionalId, ...idAndEpoch }
  if (typeof content === 'bigint') {
    await ask({ api: 'AddOffsetsToTxn', ...identity, ...group })
    await ask({ api: 'TxnOffsetCommit', ...identity, ...offsetsAt(content) })
  } else {
    const { topic = 'in', partition, values } = content
    await ask({ api: 'AddPartitionsToTxn', ...identity, topics: [{ topic, partitions: [partition] }] })
    cluster.append(topic, partition, {
      ...idAndEpoch,
      baseSequence: 0,
      transactional: true,
      records: values.map((value) => recordOf(value)),
    })
  }
  return async (committed) => {
    await ask({ api: 'EndTxn', ...identity, committed })
    await clock.advance(10)
  }
}
