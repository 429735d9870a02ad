/**
 * Single requests to the leader of a partition, on the `work` channel.
 *
 * Each is sent once. A leader that fails or has moved is forgotten, so that the caller's next attempt looks it up again.
 */

import {
  type ApiName,
  type ApiResponse,
  type FetchedBatch,
  RequestFailure,
  type RequestOptions,
} from '../connection.js'
import { type Deadline, requestDeadline } from '../deadline.js'
import { type Attempted, dispositionOf } from '../error-table.js'
import { checkAnswer, OperatingFailure } from '../failures.js'
import type { ClusterAccess, PartitionLeader } from '../metadata.js'

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** Small, because the writes of this process wait behind the Fetch on the same socket. */
const stepBytes = 128 * 1024

export function readingOf({ topic }: { readonly topic: string }): Attempted {
  return { operation: 'Read', resource: `topic '${topic}'` }
}

/**
 * `latest` is the high watermark, so it lies behind the records of open transactions, and `stable` lies before them. A
 * time gives the first record at or after it, or -1. Pass a failure to `checkRetriable`.
 */
export function listOffset(
  dependencies: ClusterAccess,
  place: TopicPartition,
  at: 'earliest' | 'latest' | 'stable' | bigint,
  deadline: Deadline,
): Promise<bigint> {
  const { topic, partition } = place
  return atLeader(dependencies, place, deadline, async ({ node, leaderEpoch: currentLeaderEpoch }, options) => {
    const partitions = [{ partition, currentLeaderEpoch, at: at === 'stable' ? 'latest' : at }] as const
    const request = {
      api: 'ListOffsets',
      ...(at === 'stable' && { isolation: 1 as const }),
      topic,
      partitions,
    } as const
    const answer = await dependencies.connection.request(node, 'work', request, options)
    const found = answer.partitions.find((candidate) => candidate.partition === partition)
    if (found !== undefined) checkCode(dependencies, place, 'ListOffsets', found.errorCode)
    if (found === undefined || (found.offset < 0n && typeof at === 'string'))
      throw new OperatingFailure('ListOffsets answered no offset')
    return found.offset
  })
}

/** The next batches at isolation 0; none at the end of the log. Pass a failure to `checkRetriable`. */
export async function fetchAt(
  dependencies: ClusterAccess,
  place: TopicPartition,
  offset: bigint,
  deadline: Deadline,
): Promise<readonly FetchedBatch[]> {
  const { errorCode, batches } = await fetchOnce(dependencies, place, offset, stepBytes, deadline)
  checkCode(dependencies, place, 'Fetch', errorCode)
  return batches
}

/** The batch that holds `offset`; undefined if the log has none. Pass a failure to `checkRetriable`. */
export async function batchAt(
  dependencies: ClusterAccess,
  place: TopicPartition,
  offset: bigint,
  deadline: Deadline,
): Promise<FetchedBatch | undefined> {
  // A broker sends the first batch whole, however few bytes are asked for.
  const { errorCode, batches } = await fetchOnce(dependencies, place, offset, 1, deadline)
  if (dispositionOf('Fetch', errorCode) === 're-read') return undefined
  checkCode(dependencies, place, 'Fetch', errorCode)
  return batches.find(({ baseOffset, lastOffset }) => baseOffset <= offset && offset <= lastOffset)
}

function fetchOnce(
  dependencies: ClusterAccess,
  place: TopicPartition,
  offset: bigint,
  maxBytes: number,
  deadline: Deadline,
): Promise<ApiResponse<'Fetch'>['partitions'][number]> {
  const { topic, partition } = place
  return atLeader(dependencies, place, deadline, async ({ node, leaderEpoch: currentLeaderEpoch }, options) => {
    const partitions = [{ partition, currentLeaderEpoch, offset, lastFetchedEpoch: -1 }]
    const sizes = { maxWaitMs: 0, minBytes: 1, maxBytes, partitionMaxBytes: maxBytes }
    const request = { api: 'Fetch', ...sizes, topic, partitions } as const
    const answer = await dependencies.connection.request(node, 'work', request, options)
    checkCode(dependencies, place, 'Fetch', answer.errorCode)
    const found = answer.partitions.find((candidate) => candidate.partition === partition)
    if (found === undefined) throw new OperatingFailure('Fetch did not answer for the partition')
    return found
  })
}

export function checkCode({ metadata }: ClusterAccess, place: TopicPartition, api: ApiName, errorCode: number): void {
  if (dispositionOf(api, errorCode) === 'find-again') metadata.forget(place.topic, place.partition)
  checkAnswer(api, errorCode, readingOf(place))
}

export async function atLeader<T>(
  { metadata, runtime, requestTimeoutMs }: ClusterAccess,
  { topic, partition }: TopicPartition,
  deadline: Deadline,
  ask: (leader: PartitionLeader, options: RequestOptions) => Promise<T>,
): Promise<T> {
  const options = { expiresAt: requestDeadline(runtime, requestTimeoutMs, deadline) }
  try {
    const leader = await metadata.leaderOf(topic, partition, options)
    if (leader === undefined) throw new OperatingFailure(`partition ${partition} of topic '${topic}' has no leader`)
    return await ask(leader, options)
  } catch (error) {
    if (error instanceof RequestFailure) metadata.forget(topic, partition)
    throw error
  }
}
