/** How far a partition has been read, and which transactions are open at that offset. It sends no request. */
import { hasHoles } from '../../kafka/requests/holes.js'
import { type Landmark, landmarkOf } from '../../kafka/requests/log-landmark.js'
import type { FetchedBatch } from '../../kafka/requests/record-types.js'
import { type OpenTransactions, type SettledRecord, settleBatch } from './markers.js'

export class ReadCursor {
  readonly #beforeBatch: (batch: FetchedBatch) => void
  #position: bigint | undefined
  #readBefore: bigint | undefined
  #lastFetchedEpoch = -1
  #landmark: Landmark | undefined
  #open: OpenTransactions = new Map()
  #holesEnd = 0n

  /** `beforeBatch` sees each new batch while the transaction that the batch may end is still in `open`. */
  constructor(beforeBatch: (batch: FetchedBatch) => void) {
    this.#beforeBatch = beforeBatch
  }

  /** The next offset to fetch. Undefined before `startAt`, and after `rewind`. */
  get position(): bigint | undefined {
    return this.#position
  }

  /** The position at `rewind`, until the next `startAt`. A log that now ends below it has lost records. */
  get readBefore(): bigint | undefined {
    return this.#readBefore
  }

  /** The leader epoch of the last batch, or -1. Each Fetch carries it, so that the broker can report a truncation. */
  get lastFetchedEpoch(): number {
    return this.#lastFetchedEpoch
  }

  /** Identifies the last batch, so that the tailer can check later that the log is still the same. */
  get landmark(): Landmark | undefined {
    return this.#landmark
  }

  get open(): OpenTransactions {
    return this.#open
  }

  /**
   * The high watermark when the read last met a hole that compaction has left, or 0. The records that replaced the
   * removed ones lie below it, so no read is complete before this offset.
   */
  get holesEnd(): bigint {
    return this.#holesEnd
  }

  startAt(earliest: bigint): void {
    this.#readBefore = undefined
    this.#position = earliest
    this.#lastFetchedEpoch = -1
    this.#open = new Map()
    this.#holesEnd = 0n
  }

  /** Gives up the position, so that the partition is read again from its earliest offset. */
  rewind(): void {
    this.#readBefore = this.#position
    this.#position = undefined
  }

  /** Makes the next Fetch carry no leader epoch, so that the broker does not check for a truncation. */
  forgetEpoch(): void {
    this.#lastFetchedEpoch = -1
  }

  /** Call it before `advance`, with the same batches. */
  trackHoles(batches: readonly FetchedBatch[], highWatermark: bigint): void {
    if (this.#position === undefined || highWatermark <= this.#holesEnd) return
    if (hasHoles(this.#position, batches)) this.#holesEnd = highWatermark
  }

  /** Moves past the batches, and appends the records that they settle to `settled`. Returns the new position. */
  advance(batches: readonly FetchedBatch[], receivedAt: number, settled: SettledRecord[]): bigint {
    const from = this.#position
    if (from === undefined) throw new Error('the read has not started')
    let position = from
    for (const batch of batches) {
      if (batch.lastOffset < position) continue
      this.#beforeBatch(batch)
      for (const record of settleBatch(this.#open, batch, receivedAt)) settled.push(record)
      position = batch.lastOffset + 1n
      this.#lastFetchedEpoch = batch.partitionLeaderEpoch
    }
    const last = batches.at(-1)
    if (last !== undefined && position > from) this.#landmark = landmarkOf(last)
    this.#position = position
    return position
  }

  /** Whether all offsets below `end` were read. With a producer id, its markers must have been read too. */
  hasReached(end: bigint, producerId?: bigint): boolean {
    const position = this.#position
    if (position === undefined || position < end || position < this.#holesEnd) return false
    const batches = producerId === undefined ? undefined : this.#open.get(producerId)
    return batches === undefined || batches.every(({ baseOffset }) => baseOffset >= end)
  }
}
