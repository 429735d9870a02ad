/** The messages and batches that users get, in kafkajs's shape. */

import { readStamp, type Stamp } from '../format/stamp.js'
import type { GuardedOffsets } from '../producer/records.js'
import type { FeedRecord } from './fetch/feed.js'

/** Committed messages of one partition, in their order. There is at least one. */
export interface ReadBatch {
  readonly topic: string
  readonly partition: number
  readonly messages: readonly ReadMessage[]
  /** Where reading goes on after this batch. Give it to `from` to resume there. */
  readonly nextOffset: string
}

/** A batch of a loop that has a consumer group. */
export interface GroupBatch extends ReadBatch {
  /** Pass these offsets to `send` with the results, so that each message takes effect in Kafka exactly once. */
  readonly offsets: GuardedOffsets
}

/** A message in the shape that kafkajs consumers get, so that existing message handlers accept it unchanged. */
export interface ConsumedMessage {
  readonly key: Buffer | null
  readonly value: Buffer | null
  /** A repeated header has an array of values. A header without a value is left out. */
  readonly headers: { [name: string]: Buffer | Buffer[] | undefined }
  readonly offset: string
  readonly timestamp: string
  readonly attributes: number
}

/** A message that a client or a leader has read. It keeps a header without a value, so that a copy loses nothing. */
export interface ReadMessage extends Omit<ConsumedMessage, 'headers'> {
  /** A repeated header has an array of values. */
  readonly headers: { [name: string]: Buffer | null | (Buffer | null)[] | undefined }
}

export function messageOf({ key, value, headers, offset, timestamp }: FeedRecord, keepsNull: boolean): ReadMessage {
  return {
    key: key && bufferOf(key),
    value: value && bufferOf(value),
    headers: headers.length === 0 ? {} : headersOf(headers, keepsNull),
    offset: offset.toString(),
    timestamp: timestamp.toString(),
    attributes: 0,
  }
}

export function stampOf({ headers }: ReadMessage): Stamp | undefined {
  return readStamp(
    Object.entries(headers).flatMap(([name, values = []]) => [values].flat().map((value) => [name, value] as const)),
  )
}

// Uses a `Map`, because on a plain object the header names `constructor` and `__proto__` would hit inherited values.
function headersOf(headers: FeedRecord['headers'], keepsNull: boolean): ReadMessage['headers'] {
  const named = new Map<string, Buffer | null | (Buffer | null)[]>()
  for (const [name, bytes] of headers) {
    if (bytes === null && !keepsNull) continue
    const value = bytes && bufferOf(bytes)
    const earlier = named.get(name)
    if (Array.isArray(earlier)) earlier.push(value)
    else named.set(name, earlier === undefined ? value : [earlier, value])
  }
  return Object.fromEntries(named)
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes)
}
