/**
 * The records of one batch in Kafka's wire format, behind room for the batch's header. Each is encoded when it is
 * appended.
 */
import { giveBack, takeBuffer } from '../../../base/buffer-pool.js'
import type { EncodedRecords, ProducedRecord } from '../../requests/record-types.js'
import { Reader } from './reader.js'
import { readRecordContent, readRecordEnd } from './record-reading.js'
import { putVarint, putVarlong, varintLength } from './varint.js'

/** Text becomes UTF-8. */
export type Field = string | Uint8Array | null
export type FieldHeader = readonly [name: string, value: Field]

export interface RecordToEncode {
  readonly key: Uint8Array | null
  readonly value: Field
  readonly headers: readonly FieldHeader[]
  readonly timestamp: bigint
}

/** The last headers of many records, encoded once. */
export interface EncodedStamp {
  readonly count: number
  readonly bytes: Uint8Array
}

export const headerLength = 61
/** The most that a record's length, attributes, time and offset take. */
const maxPrefixBytes = 21
/** A buffer grows fourfold, because each step copies it, but not beyond the usual limit of a batch. */
const maxGrownBytes = 1024 * 1024

export const noStamp: EncodedStamp = { count: 0, bytes: Buffer.alloc(0) }

/** `rest` follows the headers. */
export function encodeStamp(
  headers: readonly FieldHeader[],
  isBrief = false,
  rest: EncodedStamp = noStamp,
): EncodedStamp {
  // Node's pool is much cheaper, but a small buffer keeps all of it alive.
  const bytes = (isBrief ? Buffer.allocUnsafe : Buffer.allocUnsafeSlow)(headersLength(headers) + rest.bytes.length)
  bytes.set(rest.bytes, putHeaders(bytes, 0, headers))
  return { count: headers.length + rest.count, bytes }
}

/** The bytes of a record from its key to its last header. */
export function contentLength({ key, value, headers }: RecordToEncode, stamp: EncodedStamp): number {
  const count = varintLength(headers.length + stamp.count)
  return fieldLength(key) + fieldLength(value) + count + headersLength(headers) + stamp.bytes.length
}

export class RecordBuffer implements EncodedRecords {
  memory: Buffer
  length: number = headerLength
  count = 0
  readonly baseTimestamp: bigint
  maxTimestamp: bigint
  isPinned = false
  /** The time of the last record, and its distance from `baseTimestamp` as a varint. */
  #timestamp: bigint
  readonly #delta = new Uint8Array(10)
  #deltaLength = 1

  /** `memory` is replaced from the pool when it is full. */
  constructor(memory: Buffer, baseTimestamp: bigint) {
    this.memory = memory
    this.baseTimestamp = this.maxTimestamp = this.#timestamp = baseTimestamp
  }

  /** Whether the batch has at most `limit` bytes with a further record, whose `contentLength` is `content`. */
  hasRoom(content: number, limit: number): boolean {
    return this.length + maxPrefixBytes + content <= limit
  }

  append(
    { key, value, headers, timestamp }: RecordToEncode,
    stamp: EncodedStamp,
    content: number,
    offsetDelta: number = this.count,
  ): void {
    if (!this.hasRoom(content, this.memory.length)) this.#grow(maxPrefixBytes + content)
    if (timestamp !== this.#timestamp) this.#setTime(timestamp)
    const { memory } = this
    let at = putVarint(memory, this.length, 1 + this.#deltaLength + varintLength(offsetDelta) + content)
    const attributes = 0
    memory[at++] = attributes
    for (let index = 0; index < this.#deltaLength; index++) memory[at++] = this.#delta[index] ?? 0
    at = putField(memory, putField(memory, putVarint(memory, at, offsetDelta), key), value)
    at = putHeaders(memory, putVarint(memory, at, headers.length + stamp.count), headers)
    memory.set(stamp.bytes, at)
    this.length = at + stamp.bytes.length
    this.count += 1
  }

  /** Copies of the records, with their stamps. It is slow, and for rare cases. */
  readBack(): ProducedRecord[] {
    const reader = new Reader(Buffer.from(this.memory.subarray(headerLength, this.length)))
    const noLimit = (): void => undefined
    return Array.from({ length: this.count }, () => {
      const end = readRecordEnd(reader)
      const timestamp = this.baseTimestamp + reader.varlong()
      const { key, value, headers } = readRecordContent(reader, 0n, end, noLimit)
      return { key, value, headers, timestamp }
    })
  }

  /**
   * Lets other batches use the memory, unless it is pinned. Call it only after the batch's last request has its
   * response (I9, unknown outcome).
   */
  recycle(): void {
    if (!this.isPinned) giveBack(this.memory)
  }

  #setTime(timestamp: bigint): void {
    this.#timestamp = timestamp
    this.#deltaLength = putVarlong(this.#delta, 0, timestamp - this.baseTimestamp)
    if (timestamp > this.maxTimestamp) this.maxTimestamp = timestamp
  }

  #grow(bytes: number): void {
    const smaller = this.memory
    this.memory = takeBuffer(Math.max(this.length + bytes, Math.min(4 * smaller.length, maxGrownBytes)))
    smaller.copy(this.memory, 0, 0, this.length)
    giveBack(smaller)
  }
}

/** A buffer that fits these records, which must be at least one. */
export function bufferOf(records: readonly ProducedRecord[]): RecordBuffer {
  const [first] = records
  if (first === undefined) throw new Error('a record batch without records cannot be produced')
  const lengths = records.map((record) => contentLength(record, noStamp))
  const room = lengths.reduce((sum, length) => sum + maxPrefixBytes + length, headerLength)
  const buffer = new RecordBuffer(Buffer.allocUnsafe(room), first.timestamp)
  for (const [index, record] of records.entries()) buffer.append(record, noStamp, lengths[index] ?? 0)
  return buffer
}

function byteLength(field: string | Uint8Array): number {
  return typeof field === 'string' ? Buffer.byteLength(field) : field.length
}

function fieldLength(field: Field): number {
  if (field === null) return 1
  const length = byteLength(field)
  return varintLength(length) + length
}

function putField(memory: Buffer, at: number, field: Field): number {
  if (field === null) return putVarint(memory, at, -1)
  const length = byteLength(field)
  const from = putVarint(memory, at, length)
  if (typeof field === 'string') memory.write(field, from, length)
  else memory.set(field, from)
  return from + length
}

function headersLength(headers: readonly FieldHeader[]): number {
  let length = 0
  for (const [name, value] of headers) length += fieldLength(name) + fieldLength(value)
  return length
}

function putHeaders(memory: Buffer, at: number, headers: readonly FieldHeader[]): number {
  let end = at
  for (const [name, value] of headers) end = putField(memory, putField(memory, end, name), value)
  return end
}
