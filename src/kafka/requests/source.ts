/** A partition of a user's topic that is being read, and lookups about it that retry until Kafka responds. */

import { withSignal } from '../../base/linked-signal.js'
import { listOffset, readingOf, type TopicPartition } from './at-leader.js'
import type { Cluster } from './cluster.js'
import { checkRetriable, OperatingFailure } from './failures.js'
import type { Landmark } from './log-landmark.js'
import type { PartitionLeader } from './metadata.js'
import { retry, untilAborted } from './retry.js'

export interface Source extends TopicPartition {
  readonly signal: AbortSignal
  readonly reportStall: ReportStall
}

/** Why a reader waits. */
export interface StallCause {
  readonly reason: 'open-transaction' | 'undecided-offset' | 'consumers' | 'unavailable' | 'handler'
  /** The end of the warning "Reading waits, because ...". Two causes with the same text count as the same cause. */
  readonly text: string
  /** Fetches details for the warning. Never rejects. */
  readonly inquire?: () => Promise<string>
}

/** Records why a reader is stalled, or with undefined that it no longer is. */
export type ReportStall = (cause: StallCause | undefined) => void

/** A stall is reported once it has lasted this long. */
export const stallMs = 5_000

/** A place in a partition, with the facts that show later whether the log before it is still the same. */
export interface ReadPosition {
  readonly offset: bigint
  /** Of the record before `offset`; -1 if unknown. */
  readonly leaderEpoch: number
  readonly topicId: string | undefined
  readonly landmark?: Landmark | undefined
}

export function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}

export function unavailable({ topic }: Source): StallCause {
  const text = `a partition of '${topic}' is unavailable; check that its broker can be reached, and that the topic still exists`
  return { reason: 'unavailable', text }
}

export function withheld({ topic }: Source): StallCause {
  const text = `Kafka returns no records for a partition of '${topic}' that has unread ones; check whether tiered storage is slow or over its quota`
  return { reason: 'unavailable', text }
}

/** The id that the latest Metadata response gave the topic. */
export function topicIdOf({ metadata }: Cluster, topic: string): string | undefined {
  const found = metadata.latestLookup(topic)?.found
  return found === 'absent' ? undefined : found?.topicId
}

/** Retries `ask` after each retriable failure. @throws the signal's reason; a permanent error */
export async function persist<T>({ runtime }: Cluster, source: Source, ask: () => Promise<T>): Promise<T> {
  const check = (error: unknown): void => {
    checkRetriable(error, readingOf(source))
    source.reportStall(unavailable(source))
  }
  source.signal.throwIfAborted()
  return await retry(runtime, untilAborted(source.signal), { check }, () => withSignal(ask(), source.signal))
}

export function leaderOf(cluster: Cluster, source: Source): Promise<PartitionLeader> {
  return persist(cluster, source, async () => {
    const leader = await cluster.metadata.leaderOf(source.topic, source.partition, cluster.deadline(1))
    if (leader === undefined) throw new OperatingFailure(`${nameOf(source)} has no leader`)
    return leader
  })
}

/** As `listOffset`. */
export function offsetAt(
  cluster: Cluster,
  source: Source,
  at: 'earliest' | 'latest' | 'stable' | bigint,
): Promise<bigint> {
  return persist(cluster, source, () => listOffset(cluster, source, at, cluster.deadline(1)))
}
