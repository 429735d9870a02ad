/** What the follower knows of one partition, and the rules that decide how far the partition has been read. */
import { type CoordinationError, retriableError, withBrokerAdvice } from '../../base/errors.js'
import { staleReplicaRunbook } from '../../base/retention.js'
import type { Instant } from '../../base/runtime.js'
import type { Waiting } from '../../kafka/requests/deadline.js'
import type { Landmark } from '../../kafka/requests/log-landmark.js'
import type { PartitionLeader } from '../../kafka/requests/metadata.js'
import type { SharedRequests } from '../../kafka/requests/shared-requests.js'
import type { ClearedBits } from './cleared-bits.js'
import type { FirstRead } from './first-reads.js'
import type { OpenTransactions, SettledRecord } from './markers.js'

/** Receives what happens in a followed partition, synchronously and in log order. */
export interface PartitionReader {
  /** The partition is read from its earliest offset: what was known of it is uncertain until `caughtUp`. */
  started(): void
  /**
   * Records in the order in which they settled; nothing below `settledBelow` can still settle. If the follower has
   * `needs`, the reader must copy the bytes that it keeps, because the next response overwrites them.
   */
  records(records: readonly SettledRecord[], settledBelow: bigint): void
  /** Records whose transaction was aborted. They can come before the `records` of earlier markers. */
  aborted?(records: readonly SettledRecord[]): void
  /** The replica may be stale: only an empty marker follows the transaction that begins at this offset. */
  missedMarker?(offset: bigint): void
  /** Whether all replicas of the partition are in sync, by each periodic check of the topic that shows a leader. */
  replicasChecked?(areInSync: boolean): void
  /** The read has reached the end of the partition, which was asked for after `started`. */
  caughtUp(): void
  /**
   * The topic is no longer the one that was read, or cannot be read here. The follower has stopped; `error` is `TOPIC`.
   */
  topicChanged(error: CoordinationError): void
  /** Bytes of a batch could not be read. */
  undecodable(offset: bigint, reason: string): void
  /** Whether records may come `restMs` later, so that several of them share a Fetch. Default: they may not. */
  mayLag?(): boolean
  /** Of the first reads that nobody waits for, that of the lowest rank is completed first. Default: 0. */
  rank?(): number
}

/** A proof that the partition was read to an end. */
export interface EndReached {
  readonly end: bigint
  /** Monotonic instant at which the ListOffsets that named the end was sent. */
  readonly askedAt: number
}

export interface EndWaiter {
  /** Undefined = the end of the read from earliest, which is not known yet. */
  readonly end: EndReached | undefined
  /** Waits also for the marker that decides what this producer wrote below the end. */
  readonly producerId: bigint | undefined
  readonly wait: Waiting<EndReached>
}

/** A read from the earliest offset, until it has reached the end that was asked for on its way. */
export interface ReadFromEarliest {
  /** No record of this read was fetched before this instant. */
  startedAt: Instant
  hasBatches: boolean
  /** Monotonic instant at which its end was asked for. */
  endAskedAt: number | undefined
  end: bigint | undefined
  progress: FirstRead | undefined
}

export interface TailedPartition {
  readonly partition: number
  readonly reader: PartitionReader
  /** The broker whose poll the partition is in; undefined while it is looked up. */
  leader: PartitionLeader | undefined
  /** The broker that has sent all batches from the offset `from` on. */
  source: { readonly broker: number; readonly from: bigint } | undefined
  /** The next offset to be read; undefined while a read from earliest looks for its first. */
  position: bigint | undefined
  /** Where the log was read to before the current read from earliest began. */
  readBefore: bigint | undefined
  /** The read from earliest that is in progress; undefined once it has caught up. */
  reading: ReadFromEarliest | undefined
  /** How many reads from earliest in a row have taken too long, and how many of those had no error. */
  slowReads: { readonly all: number; readonly errorFree: number }
  lastFetchedEpoch: number
  landmark: Landmark | undefined
  /** No batch has been taken since the partition was placed, or since a long gap between two answers. */
  isAfterBreak: boolean
  open: OpenTransactions
  clearedBits: ClearedBits
  /** The records that have replaced those in the holes so far lie below this offset. */
  holesEnd: bigint
  /** All records that the log had at this instant were read. */
  readAsOf: Instant
  /** A high watermark that was not reached yet, and when it was received. */
  milestone: { readonly end: bigint; readonly at: Instant } | undefined
  lastResponseAt: Instant
  lastErrorAt: number | undefined
  lastError: string | undefined
  attempts: number
  assigning: boolean
  readonly waiters: Set<EndWaiter>
  readonly ends: SharedRequests<AskedEnd>
}

export interface AskedEnd {
  /** Undefined after a failure. */
  readonly end: bigint | undefined
  readonly askedAt: number
  /** The position at that instant. */
  readonly readBefore: bigint | undefined
}

/** A reader that gets answers can still fall so far behind that the cleaner removes tombstones in front of it. */
export function trackHighWatermark(tailed: TailedPartition, end: bigint): void {
  const { position, milestone, lastResponseAt } = tailed
  if (position === undefined) return
  if (position >= end) {
    tailed.readAsOf = lastResponseAt
    tailed.milestone = undefined
    tailed.clearedBits.forgetSuspects()
  } else if (milestone === undefined || position >= milestone.end) {
    tailed.readAsOf = milestone?.at ?? tailed.readAsOf
    tailed.milestone = { end, at: lastResponseAt }
  }
}

/**
 * A read that waits for its turn holds no record whose tombstone it could miss, so that wait does not count as its
 * time.
 */
export function trackSkippedFetch({ reading, lastResponseAt }: TailedPartition, hasBatches: boolean): void {
  if (reading === undefined) return
  reading.hasBatches ||= hasBatches
  if (!reading.hasBatches) reading.startedAt = lastResponseAt
}

export function hasReached(
  { position, reading, open, holesEnd }: TailedPartition,
  end: bigint,
  producerId: bigint | undefined,
): boolean {
  if (position === undefined || reading !== undefined || position < end || position < holesEnd) return false
  const batches = producerId === undefined ? undefined : open.get(producerId)
  return batches === undefined || batches.every(({ baseOffset }) => baseOffset >= end)
}

export function failWaiters({ waiters }: TailedPartition, error: unknown): void {
  for (const { wait } of waiters) wait.reject(error)
}

/** The error of a wait that has read far enough, and lacks only the producer's marker. Undefined for any other wait. */
export function missingMarkerError(
  topic: string,
  tailed: TailedPartition,
  { end, producerId }: Pick<EndWaiter, 'end' | 'producerId'>,
): CoordinationError | undefined {
  const first = producerId === undefined ? undefined : tailed.open.get(producerId)?.[0]
  if (first === undefined || end === undefined || tailed.lastError !== undefined) return undefined
  if (!hasReached(tailed, end.end, undefined)) return undefined
  return retriableError(
    `Timed out waiting for the commit or abort marker of the transaction at offset ${first.baseOffset} of ${topic}-${tailed.partition}. Try again; if it persists, see docs/operations/runbooks.md#hanging-transactions`,
  )
}

export function emptyMarkerWarning(topic: string, { partition, leader }: TailedPartition, offset: bigint): string {
  return `The replica of ${topic}-${partition} on broker ${leader?.node.id ?? 'unknown'} is stale: it has missed the marker of the transaction at offset ${offset}. This process treats that transaction as aborted, but other aborted or deleted records may be back; see ${staleReplicaRunbook}`
}

export function unreachedError(
  topic: string,
  { partition, position, lastError }: TailedPartition,
  end: EndReached | undefined,
): CoordinationError {
  const name = `${topic}-${partition}`
  const why = lastError === undefined ? '; check that the brokers are up and reachable' : `; last error: ${lastError}`
  const message =
    end === undefined
      ? `Timed out fetching the end offset of ${name}${why}`
      : `Timed out reading ${name} to its end offset ${end.end} (position ${position ?? 'unknown'})${why}`
  return retriableError(withBrokerAdvice(message))
}
