/** What a tailer tells the code that reads a partition through it. */
import type { CoordinationError } from '../../base/errors.js'
import type { SettledRecord } from './markers.js'

/** Receives what happens in a tailed partition, synchronously and in log order. */
export interface PartitionReader {
  /** Whether a read from the earliest offset begins again if another broker continues it. Default: it goes on. */
  readonly needsSingleSource?: boolean
  /** A read from the earliest offset begins. What the reader knows of the partition is uncertain until `caughtUp`. */
  started(): void
  /**
   * Records in the order in which they settled; nothing below `settledBelow` can still settle. If the tailer has
   * `needs`, the reader must copy the bytes that it keeps, because the next response overwrites them.
   */
  records(records: readonly SettledRecord[], settledBelow: bigint): void
  /** Records whose transaction was aborted. They can come before the `records` of earlier markers. */
  aborted?(records: readonly SettledRecord[]): void
  /** The replica may be stale: only an empty marker follows the transaction that begins at this offset. */
  missedMarker?(offset: bigint): void
  /** Says whether all replicas are in sync. Called at each periodic check of the topic that shows a leader. */
  replicasChecked?(areInSync: boolean): void
  /** The read has reached an end offset that was requested after `started`. */
  caughtUp(): void
  /** The tailer has stopped with `TOPIC`, because the topic is no longer the one that was read, or is unreadable. */
  topicChanged(error: CoordinationError): void
  /** Bytes of a batch could not be read. */
  undecodable(offset: bigint, reason: string): void
  /** Whether records may come `restMs` later, so that several of them share a Fetch. Default: they may not. */
  mayLag?(): boolean
  /** Orders the first reads that nobody waits for: the lowest rank is completed first. Default: 0. */
  rank?(): number
}

/** Proves that the partition was read up to an end offset. */
export interface EndReached {
  readonly end: bigint
  /** When the ListOffsets request that returned `end` was sent, in monotonic ms. */
  readonly askedAt: number
}
