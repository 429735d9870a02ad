/**
 * Reads in a partition what became of a record whose transaction was not seen to end: the marker behind it tells.
 *
 * It waits for the marker and does nothing to get one: a mint of the transactional id ends the transaction, and so does the coordinator in time.
 */
import type { Runtime } from '../../base/runtime.js'
import { type ClusterConnection, type FetchedBatch, RequestFailure } from '../connection.js'
import { type Bound, backoffMs, isPast, pause, requestDeadline } from '../deadline.js'
import { dispositionOf, refusalError } from '../error-table.js'
import { OperatingFailure, throwIfPermanent } from '../failures.js'
import type { Metadata } from '../metadata.js'

export interface OutcomeDependencies {
  readonly connection: ClusterConnection
  readonly metadata: Metadata
  readonly runtime: Runtime
  readonly requestTimeoutMs: number
}

/** A record that was appended within a transaction. */
export interface AppendedRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
  readonly producerId: bigint
  readonly producerEpoch: number
}

export type Outcome = 'committed' | 'aborted'

/** Small, because the writes of this process wait behind it on the same socket. */
const stepBytes = 128 * 1024

/** @throws `UNAUTHORIZED` without READ on the topic; the signal's reason; OperatingFailure if the marker was not read in time. */
export async function outcomeOf(
  dependencies: OutcomeDependencies,
  record: AppendedRecord,
  bound: Bound,
): Promise<Outcome> {
  const { runtime } = dependencies
  let position = record.offset + 1n
  for (let attempt = 0; !isPast(runtime, bound); attempt++) {
    const batches = await fetchAt(dependencies, record, position, bound)
    for (const batch of batches) {
      const isMarker = batch.control === 'commit' || batch.control === 'abort'
      if (isMarker && batch.producerId === record.producerId && batch.lastOffset >= position) {
        return isCommitOf(record, batch) ? 'committed' : 'aborted'
      }
      if (batch.lastOffset >= position) position = batch.lastOffset + 1n
    }
    if (batches.length > 0) attempt = 0
    else await pause(runtime, backoffMs(runtime, attempt), bound)
  }
  const { topic, partition, offset } = record
  throw new OperatingFailure(`the marker behind offset ${offset} of ${topic}-${partition} was not read in time`)
}

/** On transaction version 2 the marker of a commit carries the epoch after that of the records (KIP-890). */
function isCommitOf({ producerEpoch }: AppendedRecord, { control, producerEpoch: marker }: FetchedBatch): boolean {
  return control === 'commit' && marker <= producerEpoch + 1
}

/** The batches from an offset on; none at the end of the log, and none where the leader gave no answer that helps. */
async function fetchAt(
  { connection, metadata, runtime, requestTimeoutMs }: OutcomeDependencies,
  { topic, partition }: AppendedRecord,
  offset: bigint,
  bound: Bound,
): Promise<readonly FetchedBatch[]> {
  const attempted = { operation: 'Read', resource: `topic '${topic}'` }
  const deadline = requestDeadline(runtime, requestTimeoutMs, bound)
  try {
    const leader = await metadata.leaderOf(topic, partition, { deadline })
    if (leader === undefined) return []
    const partitions = [{ partition, currentLeaderEpoch: leader.leaderEpoch, offset, lastFetchedEpoch: -1 }]
    const sizes = { maxWaitMs: 0, minBytes: 1, maxBytes: stepBytes, partitionMaxBytes: stepBytes }
    const request = { api: 'Fetch', ...sizes, topic, partitions } as const
    const answer = await connection.request(leader.node, 'work', request, { deadline })
    const found = answer.partitions.find((candidate) => candidate.partition === partition)
    const errorCode = answer.errorCode === 0 ? (found?.errorCode ?? -1) : answer.errorCode
    const disposition = dispositionOf('Fetch', errorCode)
    if (disposition === 'ok') return found?.batches ?? []
    if (disposition === 'permanent') throw refusalError('Fetch', errorCode, attempted)
  } catch (error) {
    if (!(error instanceof RequestFailure)) throw error
    throwIfPermanent(error, attempted)
  }
  metadata.forget(topic, partition)
  return []
}
