/** A partition that a shard reads, and the questions about it that are repeated until Kafka answers. */

import { withSignal } from '../../base/linked-signal.js'
import { sleep } from '../../base/runtime.js'
import type { Services } from '../../client/context/services.js'
import { type ApiName, RequestFailure } from '../../cluster/connection.js'
import { backoffMs } from '../../cluster/deadline.js'
import { type Attempted, dispositionOf, kafkaErrorName, refusalError } from '../../cluster/error-table.js'
import { OperatingFailure, throwIfPermanent } from '../../cluster/failures.js'
import type { PartitionLeader } from '../../cluster/metadata.js'
import type { Cause, NoteHoldup } from './holdups.js'

export interface Source {
  readonly topic: string
  readonly partition: number
  /** Ends every wait for the partition. */
  readonly signal: AbortSignal
  readonly noteHoldup: NoteHoldup
}

export function nameOf({ topic, partition }: Source): string {
  return `${topic}-${partition}`
}

export function unavailable({ topic }: Source): Cause {
  return { reason: 'unavailable', text: `Kafka does not answer for a partition of '${topic}', or the topic is gone` }
}

export function readingOf({ topic }: Source): Attempted {
  return { operation: 'Read', resource: `topic '${topic}'` }
}

/** The deadline of a request that is sent now. */
export function oneRequest({ runtime, settings }: Services): { readonly deadline: number } {
  return { deadline: runtime.monotonicNow() + settings.requestTimeoutMs }
}

/** @throws the caller's error for a code that no repetition helps, and an `OperatingFailure` for any other but 0. */
export function checkAnswer(api: ApiName, errorCode: number, attempted: Attempted): void {
  const disposition = dispositionOf(api, errorCode)
  if (disposition === 'permanent') throw refusalError(api, errorCode, attempted)
  if (disposition !== 'ok') throw new OperatingFailure(`${api} answered ${kafkaErrorName(errorCode)}`)
}

/** Throws unless another attempt may succeed. */
export function checkRetriable(error: unknown, source: Source): void {
  if (error instanceof RequestFailure) throwIfPermanent(error, readingOf(source))
  else if (!(error instanceof OperatingFailure)) throw error
}

/** Repeats `ask` after each failure that may pass. @throws the signal's reason; a refusal for good */
export async function persist<T>({ runtime }: Services, source: Source, ask: () => Promise<T>): Promise<T> {
  for (let attempt = 0; ; attempt++) {
    source.signal.throwIfAborted()
    try {
      return await withSignal(ask(), source.signal)
    } catch (error) {
      checkRetriable(error, source)
      source.noteHoldup(unavailable(source))
      await sleep(runtime, backoffMs(runtime, attempt), source.signal)
    }
  }
}

export function leaderOf(services: Services, source: Source): Promise<PartitionLeader> {
  return persist(services, source, async () => {
    const leader = await services.metadata.leaderOf(source.topic, source.partition, oneRequest(services))
    if (leader === undefined) throw new OperatingFailure(`${nameOf(source)} has no leader`)
    return leader
  })
}

/** `latest` is the high watermark, so it lies behind the records of open transactions. */
export function offsetAt(services: Services, source: Source, at: 'earliest' | 'latest'): Promise<bigint> {
  const { topic, partition } = source
  return persist(services, source, async () => {
    const { node, leaderEpoch: currentLeaderEpoch } = await leaderOf(services, source)
    const request = { api: 'ListOffsets', topic, partitions: [{ partition, currentLeaderEpoch, at }] } as const
    try {
      const { partitions } = await services.connection.request(node, 'work', request, oneRequest(services))
      const [{ errorCode, offset } = { errorCode: -1, offset: -1n }] = partitions
      checkAnswer('ListOffsets', errorCode, readingOf(source))
      return offset
    } catch (error) {
      services.metadata.forget(topic, partition)
      throw error
    }
  })
}
