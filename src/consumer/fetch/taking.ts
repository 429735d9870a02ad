/** Collects what one `take` of a buffer gives. Each record becomes its final object at once, and no other before. */
import type { FetchedRecord, Int64, RecordHeader, RecordSink } from '../../kafka/requests/record-types.js'
import type { Room } from './read-budget.js'

/** Makes the object that a reader gets for a record. */
export type Maker<T> = (...record: Parameters<RecordSink['add']>) => T

export type TimedRecord = FetchedRecord & { readonly timestamp: bigint }

export const timedRecord: Maker<TimedRecord> = (offset, timestamp, key, value, headers) => ({
  offset: BigInt(offset),
  key,
  value,
  headers,
  timestamp: BigInt(timestamp),
})

export class Taking<T> implements RecordSink {
  readonly records: T[] = []
  /** Whether a record at or behind the end has come since the last call of `wants`. */
  isAtEnd = false
  readonly #make: Maker<T>
  readonly #most: number
  readonly #room: Room
  /** The first offset that is wanted of the current batch. */
  #from: Int64 = 0
  /** The first offset that is not wanted. */
  #end: Int64 = 0
  /** The offset of the last of `records`. */
  #last: Int64 = 0

  /** Takes at most `most` records, and deducts their bytes from `room`. */
  constructor(make: Maker<T>, most: number, room: Room) {
    this.#make = make
    this.#most = most
    this.#room = room
  }

  get hasRoom(): boolean {
    return this.records.length < this.#most && this.#room.bytes > 0
  }

  get lastOffset(): bigint | undefined {
    return this.records.length === 0 ? undefined : BigInt(this.#last)
  }

  /** Call it before each batch. */
  wants(from: bigint, end: bigint | undefined): void {
    this.#from = asNumber(from)
    this.#end = end === undefined ? Number.POSITIVE_INFINITY : asNumber(end)
    this.isAtEnd = false
  }

  add(
    offset: Int64,
    timestamp: Int64,
    key: Buffer | null,
    value: Buffer | null,
    headers: readonly RecordHeader[],
  ): boolean {
    if (offset >= this.#end) {
      this.isAtEnd = true
      return false
    }
    // Brokers return whole batches, so the first one may hold records from before the offset that was asked for.
    if (offset < this.#from) return true
    let bytes = (key === null ? 0 : key.length) + (value === null ? 0 : value.length)
    for (let index = 0; index < headers.length; index++) bytes += headers[index]?.[1]?.length ?? 0
    this.#room.bytes -= bytes
    this.records.push(this.#make(offset, timestamp, key, value, headers))
    this.#last = offset
    return this.hasRoom
  }
}

/** Comparing a number with a bigint is slow. */
function asNumber(offset: bigint): Int64 {
  const number = Number(offset)
  return Number.isSafeInteger(number) ? number : offset
}
