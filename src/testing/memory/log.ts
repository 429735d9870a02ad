/**
 * The log of one partition: record batches and transaction markers in offset order, transactions that are open, and
 * compaction.
 *
 * It knows no broker, replica or clock. An offset is used once; only `truncate` frees offsets.
 */

import { groupBy } from '../../base/maps.js'
import type { ProducedBatch } from '../../kafka/requests/record-types.js'
import {
  type BatchVerdict,
  judgeBatch,
  noSequence,
  type ProducerState,
  trackBatch,
  trackMarker,
} from './producer-state.js'
import type { StoredBatch, StoredRecord } from './served.js'

/** What the broker adds to a batch when it appends it. */
export interface AppendStamp {
  readonly leaderEpoch: number
  /** The broker's time, in milliseconds since 1970. */
  readonly wallMs: number
  /** Whether records get the broker's time in place of their own (`message.timestamp.type`). */
  readonly logAppendTime: boolean
}

export interface MarkerToAppend {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly control: 'commit' | 'abort'
}

interface EndedTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
  readonly markerOffset: bigint
  readonly control: 'commit' | 'abort'
}

/** What one pass of compaction may remove. */
export interface Cleaning {
  /** Offsets from here on are kept: the active segment. */
  readonly below: bigint
  readonly wallMs: number
  /** How long a tombstone, or a marker without data, is kept after the first pass that found it. */
  readonly deleteRetentionMs: number
}

const batchOverheadBytes = 61
const recordOverheadBytes = 8

/** Batches in offset order. */
export class PartitionLog {
  #batches: StoredBatch[] = []
  #producers = new Map<bigint, ProducerState>()
  #ended: EndedTransaction[] = []
  /**
   * Producers that the coordinator was asked about and that have written nothing here since, with the lowest sequence
   * number asked for.
   */
  readonly #verified = new Map<bigint, { readonly epoch: number; readonly lowestSequence: number }>()
  /** Base offset -> wall time after which the tombstones and the marker of the batch may go. */
  readonly #deleteHorizons = new Map<bigint, number>()
  #startOffset = 0n
  #endOffset = 0n

  get startOffset(): bigint {
    return this.#startOffset
  }

  get endOffset(): bigint {
    return this.#endOffset
  }

  get batches(): readonly StoredBatch[] {
    return this.#batches
  }

  get producers(): ReadonlyMap<bigint, ProducerState> {
    return this.#producers
  }

  /** Whether the producer has an open transaction in this partition under exactly this epoch. */
  hasOpenTransaction(producerId: bigint, producerEpoch: number): boolean {
    const state = this.#producers.get(producerId)
    return state !== undefined && state.transactionStart >= 0n && state.epoch === producerEpoch
  }

  /** Records that the coordinator is about to be asked whether the batch belongs to an open transaction. */
  verify({ producerId, producerEpoch: epoch, baseSequence: lowestSequence }: ProducedBatch): void {
    const known = this.#verified.get(producerId)
    const isLower = known?.epoch === epoch && lowestSequence < known.lowestSequence
    if (known === undefined || epoch > known.epoch || isLower) this.#verified.set(producerId, { epoch, lowestSequence })
  }

  judge(batch: ProducedBatch): BatchVerdict {
    const { producerId } = batch
    return judgeBatch(this.#producers.get(producerId), batch, this.#verified.get(producerId)?.lowestSequence)
  }

  /** Appends a batch that was judged; returns its base offset. */
  append(batch: ProducedBatch, stamp: AppendStamp): bigint {
    const baseOffset = this.#endOffset
    const timestamps = batch.records.map(({ timestamp }) => timestamp)
    let latest = timestamps[0] ?? -1n
    for (const timestamp of timestamps) if (timestamp > latest) latest = timestamp
    const records = batch.records.map(({ key, value, headers, timestamp }, index) => ({
      offset: baseOffset + BigInt(index),
      key,
      value,
      headers,
      timestamp: stamp.logAppendTime ? BigInt(stamp.wallMs) : timestamp,
    }))
    const { producerId, producerEpoch, baseSequence, transactional } = batch
    this.#push({
      baseOffset,
      lastOffset: baseOffset + BigInt(Math.max(records.length, 1) - 1),
      partitionLeaderEpoch: stamp.leaderEpoch,
      producerId,
      producerEpoch,
      baseSequence,
      transactional,
      logAppendTime: stamp.logAppendTime,
      baseTimestamp: timestamps[0] ?? -1n,
      maxTimestamp: stamp.logAppendTime ? BigInt(stamp.wallMs) : latest,
      control: undefined,
      records,
    })
    return baseOffset
  }

  /** Whether the log accepts a marker: it refuses an epoch below the producer's newest in this partition. */
  takesMarker({ producerId, producerEpoch }: MarkerToAppend): boolean {
    return producerEpoch >= (this.#producers.get(producerId)?.epoch ?? -1)
  }

  appendMarker(marker: MarkerToAppend, stamp: AppendStamp): bigint {
    const baseOffset = this.#endOffset
    this.#push({
      baseOffset,
      lastOffset: baseOffset,
      partitionLeaderEpoch: stamp.leaderEpoch,
      producerId: marker.producerId,
      producerEpoch: marker.producerEpoch,
      baseSequence: noSequence,
      transactional: true,
      logAppendTime: stamp.logAppendTime,
      baseTimestamp: BigInt(stamp.wallMs),
      maxTimestamp: BigInt(stamp.wallMs),
      control: marker.control,
      records: [],
    })
    return baseOffset
  }

  /** The offset up to which a consumer at `read_committed` may read. */
  lastStableOffset(highWatermark: bigint): bigint {
    let stable = highWatermark
    for (const { transactionStart } of this.#producers.values()) {
      if (transactionStart >= 0n && transactionStart < stable) stable = transactionStart
    }
    for (let index = this.#ended.length - 1; index >= 0; index -= 1) {
      const ended = this.#ended[index]
      if (ended === undefined || ended.markerOffset < highWatermark) break
      if (ended.firstOffset < stable) stable = ended.firstOffset
    }
    return stable
  }

  /** A function that tells whether the transaction of a batch was aborted. */
  abortedBatches(): (batch: StoredBatch) => boolean {
    const ofProducer = groupBy(this.#ended, ({ producerId }) => producerId)
    return ({ transactional, producerId, baseOffset, lastOffset }) => {
      const ended = transactional ? (ofProducer.get(producerId) ?? []) : []
      // A producer has one transaction at a time, so the first of its markers after the batch ends the batch's
      // transaction.
      const own = ended[firstIndex(ended.length, (index) => (ended[index]?.markerOffset ?? 0n) > lastOffset)]
      return own !== undefined && own.control === 'abort' && own.firstOffset <= baseOffset
    }
  }

  /** Aborted transactions that reach into the range, as Fetch names them. */
  abortedWithin(from: bigint, below: bigint): { producerId: bigint; firstOffset: bigint }[] {
    return this.#ended
      .filter(
        ({ control, firstOffset, markerOffset }) => control === 'abort' && markerOffset >= from && firstOffset < below,
      )
      .map(({ producerId, firstOffset }) => ({ producerId, firstOffset }))
  }

  /**
   * The batches from offset `from` up to `below`: the first one whatever its size, then as many as fit into `maxBytes`.
   */
  read(from: bigint, below: bigint, maxBytes: number): StoredBatch[] {
    const found: StoredBatch[] = []
    let bytes = 0
    for (let index = this.#indexOf(from); index < this.#batches.length; index += 1) {
      const batch = this.#batches[index]
      if (batch === undefined || batch.lastOffset >= below) break
      bytes += bytesOf(batch)
      if (found.length > 0 && bytes > maxBytes) break
      found.push(batch)
    }
    return found
  }

  /** Removes everything from `offset` on, as a new leader does that never received it. */
  truncate(offset: bigint): void {
    if (offset >= this.#endOffset) return
    const kept = this.#batches.filter(({ lastOffset }) => lastOffset < offset)
    const before = this.#producers
    this.#batches = []
    this.#ended = []
    this.#producers = new Map()
    this.#endOffset = this.#startOffset
    for (const batch of kept) this.#push(batch)
    this.#endOffset = offset > this.#endOffset ? offset : this.#endOffset
    // Kafka restores producers without batches from a snapshot file.
    for (const [producerId, state] of before) {
      if (!this.#producers.has(producerId) && state.transactionStart < 0n) this.#producers.set(producerId, state)
    }
  }

  /** Removes the batches that lie wholly below `offset`. */
  deleteBelow(offset: bigint): void {
    if (offset <= this.#startOffset) return
    this.#batches = this.#batches.filter(({ lastOffset }) => lastOffset >= offset)
    this.#startOffset = offset
  }

  /** One pass of compaction. Records keep their offsets, so gaps and empty batches are left. */
  clean(cleaning: Cleaning): void {
    const isAborted = this.abortedBatches()
    const cleanable = this.#batches.filter(({ lastOffset }) => lastOffset < cleaning.below)
    const latest = new Map<string, bigint>()
    for (const batch of cleanable) {
      if (batch.control !== undefined || isAborted(batch)) continue
      for (const { key, offset } of batch.records) if (key !== null) latest.set(keyText(key), offset)
    }
    const lastOfProducer = new Map<bigint, bigint>()
    for (const { producerId, baseOffset, control } of this.#batches) {
      if (control === undefined && producerId >= 0n) lastOfProducer.set(producerId, baseOffset)
    }
    const kept = cleanable.flatMap((batch): StoredBatch[] => {
      const horizon = this.#deleteHorizons.get(batch.baseOffset)
      const isPastHorizon = horizon !== undefined && cleaning.wallMs > horizon
      if (batch.control !== undefined) {
        if (this.#hasData(batch)) return [batch]
        if (isPastHorizon) return []
        this.#stampHorizon(batch, horizon, cleaning)
        return [batch]
      }
      const records = isAborted(batch)
        ? []
        : batch.records.filter(({ key, offset, value }) => {
            if (key === null || latest.get(keyText(key)) !== offset) return false
            return value !== null || !isPastHorizon
          })
      if (records.some(({ value }) => value === null)) this.#stampHorizon(batch, horizon, cleaning)
      if (records.length === 0 && lastOfProducer.get(batch.producerId) !== batch.baseOffset) return []
      return [{ ...batch, records }]
    })
    const untouched = this.#batches.slice(cleanable.length)
    this.#batches = [...kept, ...untouched]
    const offsets = new Set(this.#batches.map(({ baseOffset }) => baseOffset))
    this.#ended = this.#ended.filter(({ markerOffset }) => offsets.has(markerOffset))
    for (const offset of this.#deleteHorizons.keys()) if (!offsets.has(offset)) this.#deleteHorizons.delete(offset)
  }

  /** Whether a batch of the transaction that the marker ends is still in the log, even an emptied one. */
  #hasData(marker: StoredBatch): boolean {
    const ended = this.#ended.find(({ markerOffset }) => markerOffset === marker.baseOffset)
    if (ended === undefined) return false
    return this.#batches.some(
      ({ control, producerId, baseOffset }) =>
        control === undefined &&
        producerId === ended.producerId &&
        baseOffset >= ended.firstOffset &&
        baseOffset < ended.markerOffset,
    )
  }

  #stampHorizon(batch: StoredBatch, horizon: number | undefined, cleaning: Cleaning): void {
    if (horizon === undefined) {
      this.#deleteHorizons.set(batch.baseOffset, cleaning.wallMs + cleaning.deleteRetentionMs)
    }
  }

  #push(batch: StoredBatch): void {
    this.#batches.push(batch)
    this.#endOffset = batch.lastOffset + 1n
    if (batch.transactional) this.#verified.delete(batch.producerId)
    if (batch.control === undefined) {
      const count = Number(batch.lastOffset - batch.baseOffset) + 1
      trackBatch(this.#producers, batch, { baseOffset: batch.baseOffset, count, timestamp: batch.maxTimestamp })
      return
    }
    if (batch.control === 'other') return
    const firstOffset = trackMarker(this.#producers, { ...batch, timestamp: batch.maxTimestamp })
    if (firstOffset === undefined) return
    const { producerId, control, baseOffset } = batch
    this.#ended.push({ producerId, firstOffset, markerOffset: baseOffset, control })
  }

  /** Index of the first batch that ends at or above `offset`. */
  #indexOf(offset: bigint): number {
    return firstIndex(this.#batches.length, (index) => (this.#batches[index]?.lastOffset ?? offset) >= offset)
  }
}

/**
 * The first index for which `holds` is true, by binary search; `length` if there is none. `holds` must stay true from
 * that index on.
 */
function firstIndex(length: number, holds: (index: number) => boolean): number {
  let low = 0
  let high = length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (holds(middle)) high = middle
    else low = middle + 1
  }
  return low
}

/** The approximate size of the batch on disk, for the size limits of Fetch and Produce. */
export function bytesOf(batch: {
  readonly records: readonly Pick<StoredRecord, 'key' | 'value' | 'headers'>[]
}): number {
  let bytes = batchOverheadBytes
  for (const { key, value, headers } of batch.records) {
    bytes += recordOverheadBytes + (key?.length ?? 0) + (value?.length ?? 0)
    for (const [name, content] of headers) bytes += 2 + name.length + (content?.length ?? 0)
  }
  return bytes
}

function keyText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')
}
