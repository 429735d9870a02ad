/** Buffers one partition's fetched batches for its reader. They stay encoded until shortly before they are taken. */
import { coordinationError, isCoordinationError } from '../../base/errors.js'
import type { CommittedPartition, DecodedBatch, EncodedBatch } from '../../cluster/connection.js'
import { committedBatches } from './committed.js'
import type { ReadRecord } from './messages.js'
import { nameOf, type Source } from './source.js'

/** A buffer entry. Taking it moves the read position to `to`. Without a `batch`, it only moves the position. */
interface Step {
  readonly batch?: EncodedBatch
  readonly to: bigint
  decoding?: Promise<DecodedBatch>
}

const fullBytes = 512 * 1024
const isEnough = (bytes: number, records: number): boolean => bytes >= 1024 * 1024 || records >= 5_000
// After each fetch, at most this many buffer entries are decoded in advance, so that a long buffer is cheap to scan.
const maxStepsAhead = 100

export class Feed {
  readonly source: Source
  /** Called after `take` if the buffer has room for another fetch. */
  onRoom: () => void = () => undefined
  readonly #onReady: () => void
  readonly #steps: Step[] = []
  #bytes = 0
  #position: bigint
  #fetchFrom: { readonly offset: bigint; readonly lastFetchedEpoch: number }
  #failure: { readonly error: unknown } | undefined

  constructor(source: Source, offset: bigint, onReady: () => void) {
    this.source = source
    this.#position = offset
    this.#fetchFrom = { offset, lastFetchedEpoch: -1 }
    this.#onReady = onReady
  }

  /** The offset after the last record that was taken or skipped. */
  get position(): bigint {
    return this.#position
  }

  get fetchFrom(): { readonly offset: bigint; readonly lastFetchedEpoch: number } {
    return this.#fetchFrom
  }

  get isFull(): boolean {
    return this.#bytes >= fullBytes
  }

  /** Whether `take` will move the position, or throw. */
  get isReady(): boolean {
    return this.#steps.length > 0 || this.#failure !== undefined
  }

  add(fetched: CommittedPartition): void {
    const last = fetched.batches.at(-1)
    if (last === undefined) return
    for (const batch of committedBatches(fetched)) {
      this.#steps.push({ batch, to: batch.lastOffset + 1n })
      this.#bytes += batch.bytes
    }
    this.moveTo(last.lastOffset + 1n, last.partitionLeaderEpoch)
    // Ignore decoding errors here: `take` throws them when it reaches the batch.
    this.#decodeAhead().catch(() => undefined)
  }

  moveTo(offset: bigint, lastFetchedEpoch = -1): void {
    if (this.#steps.at(-1)?.batch === undefined) this.#steps.pop()
    this.#steps.push({ to: offset })
    this.#fetchFrom = { offset, lastFetchedEpoch }
    this.#onReady()
  }

  /** Makes `take` throw the error once the buffered records are consumed. */
  fail(error: unknown): void {
    this.#failure = { error }
    this.#onReady()
  }

  /** Takes the next committed records. The list is empty if there were only transaction markers or aborted records. */
  async take(): Promise<readonly ReadRecord[]> {
    if (this.#steps.length === 0 && this.#failure !== undefined) throw this.#failure.error
    const records: ReadRecord[] = []
    let bytes = 0
    for (let step = this.#steps[0]; step !== undefined; step = this.#steps[0]) {
      if (step.batch !== undefined) {
        if (isEnough(bytes, records.length)) break
        let decoded: DecodedBatch
        try {
          step.decoding ??= step.batch.decode()
          decoded = await step.decoding
        } catch (error) {
          if (records.length > 0) break
          throw this.#unreadableError(error, step.to)
        }
        // Brokers return whole batches, so the first one may hold records from before the offset that was asked for.
        for (const record of decoded.records) if (record.offset >= this.#position) records.push(record)
        bytes += decoded.bytes
        this.#bytes -= step.batch.bytes
      }
      this.#position = step.to
      this.#steps.shift()
    }
    if (!this.isFull) this.onRoom()
    return records
  }

  /** Decodes buffered batches in advance, so that decoding overlaps with the reader's wait for its previous commit. */
  async #decodeAhead(): Promise<void> {
    let bytes = 0
    let records = 0
    for (const step of this.#steps.slice(0, maxStepsAhead)) {
      if (isEnough(bytes, records)) return
      if (step.batch === undefined) continue
      step.decoding ??= step.batch.decode()
      const decoded = await step.decoding
      bytes += decoded.bytes
      records += decoded.records.length
    }
  }

  #unreadableError(cause: unknown, behind: bigint): Error {
    const batch = `The batch at offset ${this.#position} of ${nameOf(this.source)}`
    const message = `${batch} cannot be read: ${cause instanceof Error ? cause.message : String(cause)}`
    return isCoordinationError(cause, 'UNSUPPORTED')
      ? coordinationError('UNSUPPORTED', message, { wanted: cause.wanted }, { cause: cause.cause })
      : coordinationError(
          'FORMAT',
          `${message}; the next batch begins at ${behind}`,
          { part: 'record batch', offset: 0 },
          { cause },
        )
  }
}
