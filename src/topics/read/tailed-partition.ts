/**
 * One partition of a tailer. It turns the partition's Fetch responses into calls of its reader, and decides when the
 * partition has caught up or must be read again. `tailer.ts` sends the requests.
 */
import type { CoordinationError } from '../../base/errors.js'
import type { ApiResponse } from '../../kafka/requests/api-table.js'
import type { TopicPartition } from '../../kafka/requests/at-leader.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { FetchedBatch } from '../../kafka/requests/record-types.js'
import { SharedRequests } from '../../kafka/requests/shared-requests.js'
import { codecError } from '../../kafka/requests/topic.js'
import { CatchUp, maxSlowReads } from './catch-up.js'
import { ClearedBits } from './cleared-bits.js'
import { EndWaiters, type ReadGoal } from './end-waiters.js'
import { bytesOf } from './fetch-size.js'
import type { FirstReads } from './first-reads.js'
import { LeaderLink } from './leader-link.js'
import { abortedBy, copyOpenBatches, oldestOpenOffset, type SettledRecord } from './markers.js'
import type { PartitionReader } from './partition-reader.js'
import { ReadCursor } from './read-cursor.js'
import { ReadFreshness } from './read-freshness.js'
import { SingleSource } from './single-source.js'
import {
  emptyMarkerWarning,
  missingMarkerError,
  slowReadsError,
  slowReadWarning,
  unreachedError,
} from './tail-errors.js'

type PartitionResponse = ApiResponse<'Fetch'>['partitions'][number]

export interface PartitionOptions {
  readonly topic: string
  /** A partition that is silent or lags for longer than this may have missed tombstones, and is read again. */
  readonly longestSilenceMs: number
  readonly firstReads?: FirstReads
  readonly warn?: (message: string) => void
  /** For a warning that must be seen even without a logger. */
  readonly alert?: (message: string) => void
}

/** The result of one ListOffsets request for the end offset. */
export interface AskedEnd {
  /** Undefined after a failure. */
  readonly end: bigint | undefined
  readonly askedAt: number
  /** The partition's position when the request was sent. */
  readonly readBefore: bigint | undefined
}

/** What a partition asks of its tailer. */
export interface PartitionHost {
  askEnd(tailed: TailedPartition, deadline: Deadline): Promise<AskedEnd>
  /** Ends the pause before the partition's next Fetch. */
  endRest(tailed: TailedPartition): void
  /** Looks up the partition's leader again, and its offsets if it has no position. */
  reassign(tailed: TailedPartition): void
  /** Stops the whole tailer. */
  stop(error: CoordinationError): void
}

export class TailedPartition implements TopicPartition {
  readonly topic: string
  readonly partition: number
  readonly reader: PartitionReader
  readonly link: LeaderLink = new LeaderLink()
  readonly cursor: ReadCursor = new ReadCursor((batch) => this.#reportLosses(batch))
  readonly catchUp: CatchUp
  readonly freshness: ReadFreshness
  readonly waiters: EndWaiters
  /** Lets concurrent callers share one request for the end offset. */
  readonly ends: SharedRequests<AskedEnd>
  /** When a request for the partition last failed, in monotonic ms. */
  lastErrorAt: number | undefined
  /** What has gone wrong since the last good Fetch response. The error of a timeout quotes it. */
  lastError: string | undefined
  readonly #cluster: Cluster
  readonly #options: PartitionOptions
  readonly #host: PartitionHost
  #clearedBits: ClearedBits
  /** Replaced when a read from earliest is complete, so that the next one has all its restarts. */
  #source = new SingleSource()

  constructor(
    cluster: Cluster,
    options: PartitionOptions,
    host: PartitionHost,
    partition: number,
    reader: PartitionReader,
  ) {
    const { runtime } = cluster
    this.topic = options.topic
    this.partition = partition
    this.reader = reader
    this.#cluster = cluster
    this.#options = options
    this.#host = host
    this.#clearedBits = new ClearedBits(cluster, this)
    this.catchUp = new CatchUp(runtime, options.longestSilenceMs)
    this.freshness = new ReadFreshness(runtime)
    this.ends = new SharedRequests(runtime, (_, deadline) => host.askEnd(this, deadline))
    this.waiters = new EndWaiters(runtime, {
      hasReached: (end, producerId) => this.#hasReached(end, producerId),
      timeoutError: (goal) => this.#missingMarkerError(goal) ?? this.unreachedError(goal.end?.end),
      onWait: () => host.endRest(this),
    })
  }

  /** Starts the read from earliest, once ListOffsets has returned both offsets. */
  startAt(earliest: bigint, latest: bigint): void {
    this.catchUp.aimAt(latest, (moves) => this.#options.firstReads?.begin(this.topic, earliest, latest, moves))
    this.cursor.startAt(earliest)
    this.#source.begin()
    this.#clearedBits = new ClearedBits(this.#cluster, this)
    this.#trackProgress()
  }

  /**
   * Gives a `TOPIC` error if compaction has cleared the transactional bit of a batch. Call it before `take`. After a
   * lag above `breakMs`, the check forgets the earlier batches, because they may have been compacted since.
   */
  checkBits(batches: readonly FetchedBatch[], breakMs: number): ReturnType<ClearedBits['check']> {
    if (!this.catchUp.isRunning && this.freshness.lagMs > breakMs) this.#clearedBits.forgetProducers()
    return this.#clearedBits.check(batches, this.#cluster.deadline(1))
  }

  /** Handles a successful response to a Fetch from the current position. */
  take(response: PartitionResponse, broker: number, receivedAt: number): void {
    const { batches, highWatermark } = response
    const mustReadAgain = this.catchUp.isRunning
      ? this.reader.needsSingleSource === true && batches.length > 0 && !this.#source.accepts(broker)
      : this.freshness.lagMs > this.#options.longestSilenceMs
    if (mustReadAgain) {
      this.readAgain()
      return
    }
    this.freshness.trackResponse()
    this.link.resetAttempts()
    this.lastError = undefined
    this.catchUp.trackResponse(this.freshness.lastResponseAt, batches.length > 0)
    this.cursor.trackHoles(batches, highWatermark)
    if (batches.length > 0) this.#deliver(response, receivedAt)
    this.#trackHighWatermark(highWatermark)
  }

  /** Starts a new read from the earliest offset. */
  readAgain(): void {
    this.catchUp.progress?.end()
    this.#cluster.metadata.forget(this.topic, this.partition)
    this.link.forgetSource()
    this.cursor.rewind()
    this.catchUp.restart()
    this.reader.started()
    this.#host.reassign(this)
  }

  /** Call it when the partition is no longer tailed. All waits reject with `error`. */
  close(error: CoordinationError): void {
    this.catchUp.progress?.end()
    this.waiters.rejectAll(error)
  }

  /** The error of a caller whose deadline came before the read reached `end`, or before the end offset was known. */
  unreachedError(end?: bigint): CoordinationError {
    return unreachedError(this, end, this.cursor.position, this.lastError)
  }

  #deliver({ batches, giveBack }: PartitionResponse, receivedAt: number): void {
    const missingCodec = batches.find((batch) => batch.missingCodec !== undefined)?.missingCodec
    if (missingCodec !== undefined) {
      this.#host.stop(codecError(this.topic, missingCodec))
      return
    }
    const settled: SettledRecord[] = []
    const position = this.cursor.advance(batches, receivedAt, settled)
    // The next response overwrites the bytes of this one, and open transactions must outlive them.
    if (giveBack !== undefined) copyOpenBatches(this.cursor.open, batches[0]?.baseOffset ?? 0n)
    this.catchUp.progress?.advance(position, bytesOf([{ batches }]))
    if (settled.length > 0) this.reader.records(settled, oldestOpenOffset(this.cursor.open) ?? position)
    this.#trackProgress()
  }

  /** Tells the reader of the records that it will never get: those that cannot be decoded, and aborted ones. */
  #reportLosses(batch: FetchedBatch): void {
    if (batch.undecodable !== undefined) this.reader.undecodable(batch.baseOffset, batch.undecodable)
    const aborted = abortedBy(this.cursor.open, batch)
    if (aborted?.[0] === undefined) return
    if (batch.isEmptyMarker) {
      const { baseOffset } = aborted[0]
      // Warn only if one replica has just sent both the records and the empty marker. Records from another replica, or
      // from long ago, may simply have been read before they were compacted.
      const isStale = this.link.hasOneSourceFrom(baseOffset) && !this.catchUp.isOverdue
      if (isStale) this.#options.alert?.(emptyMarkerWarning(this, this.link.leader?.node.id, baseOffset))
      this.reader.missedMarker?.(baseOffset)
    }
    for (const { records } of aborted) this.reader.aborted?.(records)
  }

  #trackHighWatermark(highWatermark: bigint): void {
    const { position } = this.cursor
    if (position === undefined) return
    if (position < highWatermark) {
      this.freshness.trackLag(position, highWatermark)
      return
    }
    this.freshness.trackEnd()
    this.#clearedBits.forgetSuspects()
  }

  /** Call it when the position has changed. It ends the read from earliest and the waits that are complete. */
  #trackProgress(): void {
    if (this.catchUp.isOverdue) {
      this.#abandonRead()
      return
    }
    const { end } = this.catchUp
    const caughtUp = end !== undefined && this.cursor.hasReached(end) ? this.catchUp.finish() : undefined
    if (caughtUp !== undefined) {
      this.freshness.trackResponse()
      this.freshness.trackEnd()
      this.#source = new SingleSource()
      this.reader.caughtUp()
    }
    this.waiters.resolveReached(caughtUp)
  }

  /** Repeats a read that has taken too long. Stops the tailer if that keeps happening, because the log is too large. */
  #abandonRead(): void {
    const { longestSilenceMs, warn } = this.#options
    const mayRepeat = this.catchUp.trackOverdue(this.lastErrorAt)
    if (mayRepeat) {
      warn?.(slowReadWarning(this, longestSilenceMs))
      this.readAgain()
    } else this.#host.stop(slowReadsError(this, longestSilenceMs, maxSlowReads))
  }

  #hasReached(end: bigint, producerId?: bigint): boolean {
    return !this.catchUp.isRunning && this.cursor.hasReached(end, producerId)
  }

  /** Undefined unless the wait has read far enough, and lacks only the producer's marker. */
  #missingMarkerError({ end, producerId }: ReadGoal): CoordinationError | undefined {
    const first = producerId === undefined ? undefined : this.cursor.open.get(producerId)?.[0]
    if (first === undefined || end === undefined || this.lastError !== undefined) return undefined
    return this.#hasReached(end.end) ? missingMarkerError(this, first.baseOffset) : undefined
  }
}
