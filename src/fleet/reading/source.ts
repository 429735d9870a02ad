/** A partition that a shard reads, and lookups of its leader and offsets that retry until Kafka answers. */
import { withSignal } from '../../base/linked-signal.js'
import type { Services } from '../../client/internals.js'
import { checkRetriable, OperatingFailure } from '../../cluster/failures.js'
import type { PartitionLeader } from '../../cluster/metadata.js'
import { listOffset, readingOf, type TopicPartition } from '../../cluster/read/at-leader.js'
import { retry, untilAborted } from '../../cluster/retry.js'
import type { Cause, NoteStall } from './stalls.js'

export interface Source extends TopicPartition {
  readonly signal: AbortSignal
  readonly noteStall: NoteStall
}

export function nameOf({ topic, partition }: Source): string {
  return `${topic}-${partition}`
}

export function unavailable({ topic }: Source): Cause {
  return { reason: 'unavailable', text: `Kafka does not answer for a partition of '${topic}', or the topic is gone` }
}

export function oneRequest({ runtime, settings }: Services): { readonly expiresAt: number } {
  return { expiresAt: runtime.monotonicNow() + settings.requestTimeoutMs }
}

/** Retries `ask` after each retriable failure. @throws the signal's reason; a permanent error */
export async function persist<T>({ runtime }: Services, source: Source, ask: () => Promise<T>): Promise<T> {
  const check = (error: unknown): void => {
    checkRetriable(error, readingOf(source))
    source.noteStall(unavailable(source))
  }
  source.signal.throwIfAborted()
  return await retry(runtime, untilAborted(source.signal), { check }, () => withSignal(ask(), source.signal))
}

export function leaderOf(services: Services, source: Source): Promise<PartitionLeader> {
  return persist(services, source, async () => {
    const leader = await services.metadata.leaderOf(source.topic, source.partition, oneRequest(services))
    if (leader === undefined) throw new OperatingFailure(`${nameOf(source)} has no leader`)
    return leader
  })
}

export function offsetAt(services: Services, source: Source, at: 'earliest' | 'latest'): Promise<bigint> {
  return persist(services, source, () => listOffset(services.transactions, source, at, oneRequest(services)))
}
