/**
 * Reads a partition once, from its first record to its end, to check or list what it holds.
 *
 * Unlike the tailer it also reads a topic with wrong settings. It uses the `work` channel, in steps small enough for
 * the other requests there.
 */
import { type CoordinationError, isCoordinationError, thrownMessage } from '../../base/errors.js'
import { fetchAt, listOffset, retryRead, stepBytes, type TopicPartition } from '../../kafka/requests/at-leader.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { type Deadline, isPast } from '../../kafka/requests/deadline.js'
import { isOperatingFailure, OperatingFailure } from '../../kafka/requests/failures.js'
import { hasHoles } from '../../kafka/requests/holes.js'
import type { FetchedBatch, MissingCodec } from '../../kafka/requests/record-types.js'
import { codecError } from '../../kafka/requests/topic.js'
import { ClearedBits } from './cleared-bits.js'
import { bytesOf, nextFetchBytes } from './fetch-size.js'
import type { FirstRead, FirstReads } from './first-reads.js'
import { type OpenTransactions, oldestOpenOffset, type SettledRecord, settleBatch } from './markers.js'

/** The bytes of the part of a log that was read. */
export interface LogSize {
  readonly bytes: number
  readonly markerBytes: number
  /** The size of the longest run of batches that hold no record, such as transaction markers. */
  readonly longestMarkerRunBytes: number
}

export interface PartitionScan {
  readonly partition: number
  readonly firstOffset: bigint | undefined
  readonly end: bigint | undefined
  readonly size: LogSize
  /** Why the scan stopped early. Undefined if it reached the end. */
  readonly problem: string | undefined
  /**
   * A `TOPIC` error if the scan stopped at a batch that it cannot decompress, or that has lost its transactional bit.
   */
  readonly refusal?: CoordinationError
  /** Set where the read stopped at a batch that this process cannot decompress. */
  readonly missingCodec?: MissingCodec
  readonly undecodable: readonly { readonly offset: bigint; readonly reason: string }[]
  /** The largest step back of the append time between two consecutive batches. */
  readonly widestStepBack: { readonly offset: bigint; readonly ms: number } | undefined
  /** Milliseconds since 1970 by the leaders' clocks. */
  readonly newestAppendTime: bigint | undefined
}

const maxAttempts = 4

/** Reads up to an end offset that it requests itself. `take` gets the settled records of each Fetch. */
export async function scanPartition(
  cluster: Cluster,
  place: TopicPartition,
  take: (records: readonly SettledRecord[], settledBelow: bigint) => void,
  deadline: Deadline,
  firstReads?: FirstReads,
): Promise<PartitionScan> {
  const { runtime } = cluster
  const log = new ScanProgress(place.partition)
  const clearedBits = new ClearedBits(cluster, place)
  const ask = <T>(request: () => Promise<T>): Promise<T> => retryRead(cluster, place, maxAttempts, deadline, request)
  let progress: FirstRead | undefined
  try {
    const askEnd = (): Promise<bigint> => ask(() => listOffset(cluster, place, 'latest', deadline))
    log.begin(await ask(() => listOffset(cluster, place, 'earliest', deadline)))
    log.end = await askEnd()
    progress = firstReads?.begin(place.topic, log.position, log.end, deadline)
    let hasMetHole = false
    let askedBytes = stepBytes
    while (log.position < log.end) {
      if (isPast(runtime, deadline)) throw new OperatingFailure(`timed out at offset ${log.position} of ${log.end}`)
      const askedAt = runtime.monotonicNow()
      const batches = await ask(() => fetchAt(cluster, place, log.position, deadline, askedBytes))
      const tookMs = runtime.monotonicNow() - askedAt
      askedBytes = nextFetchBytes(stepBytes, { askedBytes, tookMs, partitions: [{ batches }] })
      const missingCodec = batches.find((batch) => batch.missingCodec !== undefined)?.missingCodec
      if (missingCodec !== undefined) {
        return { ...log.result(missingCodec.reason), missingCodec, refusal: codecError(place.topic, missingCodec) }
      }
      const refusal = await clearedBits.check(batches, deadline)
      if (refusal !== undefined) return { ...log.result(refusal.message), refusal }
      const before = log.position
      hasMetHole ||= hasHoles(before, batches)
      const settled = log.append(batches, runtime.monotonicNow())
      take(settled, log.settledBelow)
      if (log.position === before) throw new OperatingFailure(`nothing was read at offset ${before}`)
      progress?.advance(log.position, bytesOf([{ batches }]))
      if (hasMetHole && log.position >= log.end) {
        log.end = await askEnd()
        hasMetHole = false
      }
    }
    return log.result(undefined)
  } catch (error) {
    if (deadline.signal?.aborted) throw deadline.signal.reason
    if (!isOperatingFailure(error) || isCoordinationError(error, 'CLOSED')) throw error
    return log.result(thrownMessage(error))
  } finally {
    progress?.end()
  }
}

class ScanProgress {
  position = 0n
  end: bigint | undefined
  readonly #partition: number
  readonly #open: OpenTransactions = new Map()
  readonly #undecodable: { readonly offset: bigint; readonly reason: string }[] = []
  readonly #size = { bytes: 0, markerBytes: 0, longestMarkerRunBytes: 0 }
  #runBytes = 0
  #firstOffset: bigint | undefined
  #widestStepBack: PartitionScan['widestStepBack']
  #lastAppendTime: bigint | undefined
  #newestAppendTime: bigint | undefined

  constructor(partition: number) {
    this.#partition = partition
  }

  get settledBelow(): bigint {
    return oldestOpenOffset(this.#open) ?? this.position
  }

  begin(firstOffset: bigint): void {
    this.#firstOffset = firstOffset
    this.position = firstOffset
  }

  append(batches: readonly FetchedBatch[], now: number): readonly SettledRecord[] {
    const settled: SettledRecord[] = []
    for (const batch of batches) {
      if (batch.lastOffset < this.position) continue
      this.#trackSize(batch)
      if (batch.undecodable !== undefined) {
        this.#undecodable.push({ offset: batch.baseOffset, reason: batch.undecodable })
      }
      if (batch.logAppendTime && batch.control === undefined)
        this.#trackAppendTime(batch.baseOffset, batch.maxTimestamp)
      for (const record of settleBatch(this.#open, batch, now)) settled.push(record)
      this.position = batch.lastOffset + 1n
    }
    return settled
  }

  result(problem: string | undefined): PartitionScan {
    return {
      partition: this.#partition,
      firstOffset: this.#firstOffset,
      end: this.end,
      size: { ...this.#size },
      problem,
      undecodable: this.#undecodable,
      widestStepBack: this.#widestStepBack,
      newestAppendTime: this.#newestAppendTime,
    }
  }

  #trackSize({ bytes = 0, control, records }: FetchedBatch): void {
    const size = this.#size
    size.bytes += bytes
    if (control !== undefined) size.markerBytes += bytes
    this.#runBytes = records.length === 0 ? this.#runBytes + bytes : 0
    size.longestMarkerRunBytes = Math.max(size.longestMarkerRunBytes, this.#runBytes)
  }

  #trackAppendTime(offset: bigint, time: bigint): void {
    const ms = this.#lastAppendTime === undefined ? 0 : Number(this.#lastAppendTime - time)
    if (ms > (this.#widestStepBack?.ms ?? 0)) this.#widestStepBack = { offset, ms }
    this.#lastAppendTime = time
    if (this.#newestAppendTime === undefined || time > this.#newestAppendTime) this.#newestAppendTime = time
  }
}
