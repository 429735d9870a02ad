/** Processes that lead shards on the cluster in memory of `memory-stage.ts`, and other clients of their topics. */

import type { Shard } from '../../../src/fleet/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient, type Logger } from '../../../src/index.js'
import type { ProducedRecord } from '../../../src/kafka/requests/connection.js'
import type { MemoryLink } from '../../../src/testing/memory/connection.js'
import type { ServedName, ServedRequest, ServedResponse } from '../../../src/testing/memory/served.js'
import { clock, cluster } from '../memory-stage.js'

export interface Leader {
  readonly fleet: Fleet
  readonly client: CoordinationClient
  readonly link: MemoryLink
  readonly led: Promise<void>
  /** The shards whose work runs now. */
  readonly serving: Set<number>
  readonly starts: number[]
  readonly warnings: string[]
}

interface LeaderOptions {
  readonly leaseMs?: number
  readonly weight?: number
  readonly version?: string
  readonly signal?: AbortSignal
}

export const leaseMs = 10_000
export const group = { groupId: 'billing' }

/** Collects each warning, with the message of its error. */
export function warningsTo(warnings: string[]): Logger {
  const warn = ({ err }: { err?: Error }, message: string): void =>
    void warnings.push(`${message} ${err?.message ?? ''}`)
  return { debug() {}, info() {}, warn, error: warn }
}

export function lead(
  memberId: string,
  shards: number,
  work: (shard: Shard) => Promise<unknown>,
  { signal, weight, version, ...lease }: LeaderOptions = {},
): Leader {
  const warnings: string[] = []
  const logger = warningsTo(warnings)
  const link = cluster.link()
  const client = new CoordinationClient({ kafka: link, runtime: clock, memberId, leaseMs, logger, ...lease })
  const fleet = new Fleet({ client, name: 'billing', weight, version })
  const serving = new Set<number>()
  const starts: number[] = []
  const noted = async (shard: Shard): Promise<void> => {
    starts.push(shard.number)
    serving.add(shard.number)
    await work(shard).finally(() => serving.delete(shard.number))
  }
  const led = fleet.lead('set', shards, noted, { signal })
  return { fleet, client, link, led, serving, starts, warnings }
}

export const until = (isMet: () => boolean, withinMs = 5_000): Promise<void> => clock.advanceUntil(isMet, withinMs)

export function createTopics(partitions: number): void {
  for (const topic of ['in', 'out']) cluster.createTopic(topic, { partitions })
}

/** Copies the topic `in` to `out`. `before` runs between reading and sending. */
export async function copy(shard: Shard, before?: (messages: number) => unknown): Promise<void> {
  for await (const { messages, offsets } of shard.read('in', group)) {
    await before?.(messages.length)
    await shard.send(
      { topic: 'out', messages: messages.map(({ value }) => ({ value, partition: shard.number })) },
      { offsets },
    )
  }
}

export const copied = (): readonly string[] => cluster.committed('out').map(({ value }) => String(value))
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
  if (outcome.kind !== 'answer') throw new Error(`${request.api} was not answered`)
  return outcome.response
}

export function offsetsAt(offset: bigint): Pick<ServedRequest<'OffsetCommit'>, 'groupId' | 'topics'> {
  return { ...group, topics: [{ topic: 'in', partitions: [{ partition: 0, offset, metadata: null }] }] }
}

/** Opens a transaction of another program with records, or with an offset of the group. Resolves with the function that ends it. */
export async function openTransaction(
  transactionalId: string,
  content: bigint | { readonly partition: number; readonly values: readonly string[] },
): Promise<(committed: boolean) => Promise<unknown>> {
  const pair = await clock.settle(cluster.mint(transactionalId))
  const identity = { transactionalId, ...pair }
  if (typeof content === 'bigint') {
    await ask({ api: 'AddOffsetsToTxn', ...identity, ...group })
    await ask({ api: 'TxnOffsetCommit', ...identity, ...offsetsAt(content) })
  } else {
    const { partition, values } = content
    await ask({ api: 'AddPartitionsToTxn', ...identity, topics: [{ topic: 'in', partitions: [partition] }] })
    cluster.append('in', partition, {
      ...pair,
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
