/**
 * Single requests to the leader of a partition, on the `work` channel.
 *
 * Each is sent once, unless `retryRead` repeats it. A leader that fails or has moved is forgotten, so that the
 * next attempt looks it up again.
 */

import type { ApiName, ApiResponse } from './api-table.js'
import type { Cluster } from './cluster.js'
import { RequestFailure, type RequestOptions } from './connection.js'
import { type Deadline, requestDeadline, withinTime } from './deadline.js'
import { type Attempted, dispositionOf } from './error-table.js'
import { checkResponse, checkRetriable, OperatingFailure } from './failures.js'
import type { PartitionLeader } from './metadata.js'
import type { FetchedBatch } from './record-types.js'
import { retry, retryRequest } from './retry.js'

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** Small, because the writes of this process wait behind the Fetch on the same socket. */
export const stepBytes: number = 128 * 1024
/** How long those writes may wait behind a read from tiered storage. It is the limit of Kafka from 3.8 on. */
const remoteReadMs = 500

/**
 * Makes a Fetch wait for tiered storage, but not for new records. With `minBytes: 0` a broker responds for a local log
 * at once. Kafka 3.6 and 3.7 interrupt a remote read after `maxWaitMs`, which can break its index files for other
 * consumers.
 */
export function waitingForStorage(maxWaitMs: number): { readonly maxWaitMs: number; readonly minBytes: number } {
  return { maxWaitMs, minBytes: 0 }
}

export function readingOf({ topic }: { readonly topic: string }): Attempted {
  return { operation: 'Read', resource: `topic '${topic}'` }
}

/**
 * `latest` is the high watermark, so it lies behind the records of open transactions, and `stable` lies before them. A
 * time gives the first record at or after it, or -1. Pass a failure to `checkRetriable`.
 */
export function listOffset(
  cluster: Cluster,
  place: TopicPartition,
  at: 'earliest' | 'latest' | 'stable' | bigint,
  deadline: Deadline,
): Promise<bigint> {
  const { topic, partition } = place
  return atLeader(cluster, place, deadline, async ({ node, leaderEpoch: currentLeaderEpoch }, options) => {
    const response = await cluster.offsetRequests.ask(node, topic, { partition, currentLeaderEpoch, at }, options)
    const found = response.partitions.find((candidate) => candidate.partition === partition)
    if (found !== undefined) checkCode(cluster, place, 'ListOffsets', found.errorCode)
    if (found === undefined || (found.offset < 0n && typeof at === 'string'))
      throw new OperatingFailure('the ListOffsets response has no offset')
    return found.offset
  })
}

/**
 * The next batches at isolation 0. An empty list does not prove the end of the log. Pass a failure to `checkRetriable`.
 */
export async function fetchAt(
  cluster: Cluster,
  place: TopicPartition,
  offset: bigint,
  deadline: Deadline,
  maxBytes: number = stepBytes,
): Promise<readonly FetchedBatch[]> {
  const { errorCode, batches } = await atLeader(cluster, place, deadline, (leader, options) =>
    fetchOnce(cluster, place, leader, offset, maxBytes, options),
  )
  checkCode(cluster, place, 'Fetch', errorCode)
  return batches
}

/** The first batch at or behind an offset, or the reason why the broker gave none. */
export type NextBatch =
  | { readonly kind: 'found'; readonly batch: FetchedBatch }
  | { readonly kind: 'out-of-range' }
  /** No batch up to `end`. Without `isProven`, the server may instead have held back batches from tiered storage. */
  | { readonly kind: 'none'; readonly end: bigint; readonly isProven: boolean }
  /** The broker gave no batch, although it may have one. */
  | { readonly kind: 'withheld' }

/**
 * A Fetch of one partition from a local log gives the next batch whole, however few bytes it asks for. So an empty
 * response proves a gap up to the high watermark, but only from a local log: a remote read that is slow or over its
 * quota is empty too. Pass a failure to `checkRetriable`.
 */
export function nextBatchAt(
  cluster: Cluster,
  place: TopicPartition,
  offset: bigint,
  deadline: Deadline,
): Promise<NextBatch> {
  return atLeader(cluster, place, deadline, async (leader, options): Promise<NextBatch> => {
    const fetchFrom = (from: bigint) => fetchOnce(cluster, place, leader, from, 1, options)
    const { errorCode, batches, highWatermark: end } = await fetchFrom(offset)
    if (dispositionOf('Fetch', errorCode) === 're-read') return { kind: 'out-of-range' }
    checkCode(cluster, place, 'Fetch', errorCode)
    const batch = batches.find(({ lastOffset }) => lastOffset >= offset)
    if (batch !== undefined) return { kind: 'found', batch }
    if (offset >= end) return { kind: 'none', end, isProven: true }
    // The local log of one leader only shrinks at its start, so an offset that is local now was local for the Fetch.
    const start = await localStartOf(cluster, place, leader, options)
    if (start !== undefined && offset < start) return { kind: 'withheld' }
    // Other servers have tiers of their own, of which ListOffsets may say nothing. Their newest batch is the last to
    // move there.
    const last = await fetchFrom(end - 1n)
    checkCode(cluster, place, 'Fetch', last.errorCode)
    if (last.batches.some(({ baseOffset }) => baseOffset < end)) return { kind: 'withheld' }
    return { kind: 'none', end, isProven: start !== undefined }
  })
}

/**
 * The first offset on the leader's own disk; undefined if the server cannot say. Pass a failure to `checkRetriable`.
 */
export function localStartAt(cluster: Cluster, place: TopicPartition, deadline: Deadline): Promise<bigint | undefined> {
  return atLeader(cluster, place, deadline, (leader, options) => localStartOf(cluster, place, leader, options))
}

async function localStartOf(
  cluster: Cluster,
  place: TopicPartition,
  { node, leaderEpoch: currentLeaderEpoch }: PartitionLeader,
  options: RequestOptions,
): Promise<bigint | undefined> {
  const { topic, partition } = place
  const partitions = [{ partition, currentLeaderEpoch, at: 'earliest-local' }] as const
  const response = await cluster.connection.request(node, 'work', { api: 'ListOffsets', topic, partitions }, options)
  const found = response.partitions.find((candidate) => candidate.partition === partition)
  if (found === undefined) throw new OperatingFailure('the ListOffsets response has no offset')
  if (dispositionOf('ListOffsets', found.errorCode) === 'permanent') return undefined
  checkCode(cluster, place, 'ListOffsets', found.errorCode)
  return response.ignoresTiers === true || found.offset < 0n ? undefined : found.offset
}

async function fetchOnce(
  cluster: Cluster,
  place: TopicPartition,
  { node, leaderEpoch: currentLeaderEpoch }: PartitionLeader,
  offset: bigint,
  maxBytes: number,
  options: RequestOptions,
): Promise<ApiResponse<'Fetch'>['partitions'][number]> {
  const { topic, partition } = place
  const partitions = [{ partition, currentLeaderEpoch, offset, lastFetchedEpoch: -1 }]
  const sizes = { ...waitingForStorage(remoteReadMs), maxBytes, partitionMaxBytes: maxBytes, skipsMarkers: true }
  const request = { api: 'Fetch', ...sizes, topic, partitions } as const
  const response = await cluster.connection.request(node, 'work', request, options)
  checkCode(cluster, place, 'Fetch', response.errorCode)
  const found = response.partitions.find((candidate) => candidate.partition === partition)
  // A broker leaves the partitions out while this client is over its quota.
  if (found === undefined) throw new OperatingFailure('the Fetch response does not include the partition')
  return found
}

export function checkCode({ metadata }: Cluster, place: TopicPartition, api: ApiName, errorCode: number): void {
  if (dispositionOf(api, errorCode) === 'find-again') metadata.forget(place.topic, place.partition)
  checkResponse(api, errorCode, readingOf(place))
}

export async function atLeader<T>(
  cluster: Cluster,
  { topic, partition }: TopicPartition,
  deadline: Deadline,
  ask: (leader: PartitionLeader, options: RequestOptions) => Promise<T>,
): Promise<T> {
  const { metadata, runtime } = cluster
  // Each step has its own timeout. Otherwise a slow lookup makes the request time out, which forgets the leader again.
  const options = (): RequestOptions => ({ expiresAt: requestDeadline(runtime, cluster.requestTimeoutMs, deadline) })
  try {
    const leader = await metadata.leaderOf(topic, partition, options())
    if (leader === undefined) throw new OperatingFailure(`partition ${partition} of topic '${topic}' has no leader`)
    return await ask(leader, options())
  } catch (error) {
    if (error instanceof RequestFailure) metadata.forget(topic, partition)
    throw error
  }
}

/**
 * Makes up to `maxAttempts` attempts. None follows a timeout, which resets the socket that this client's leaders share.
 * While brokers respond, it goes on for one request timeout, because those that have just started lead nothing yet.
 */
export function retryRead<T>(
  { runtime, requestTimeoutMs }: Cluster,
  place: TopicPartition,
  maxAttempts: number,
  deadline: Deadline,
  request: () => Promise<T>,
): Promise<T> {
  deadline.signal?.throwIfAborted()
  const patientUntil = runtime.monotonicNow() + requestTimeoutMs
  const check = (error: unknown, attempt: number): void => {
    checkRetriable(error, readingOf(place))
    if (error instanceof OperatingFailure && runtime.monotonicNow() < patientUntil) return
    if (attempt + 1 >= maxAttempts || (error instanceof RequestFailure && error.kind === 'timeout')) throw error
  }
  return retry(runtime, deadline, { check }, () => withinTime(runtime, request(), deadline))
}

/** As `listOffset`, but tries again until the deadline. */
export function retryListOffset(...[cluster, place, at, deadline]: Parameters<typeof listOffset>): Promise<bigint> {
  return retryRequest(cluster.runtime, readingOf(place), deadline, () => listOffset(cluster, place, at, deadline))
}
