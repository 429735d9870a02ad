/** A committed record as a test reads it, in the shape of a message of a kafkajs consumer. */
import { isMessageOrDiscard, keyKind } from '../../format/fleet/key-kind.js'
import { decodeMessageValue, parseMessageKey } from '../../format/fleet/message.js'
import { parseFleetName } from '../../format/fleet/names.js'
import type { StoredBatch, StoredRecord } from './served.js'

/** The value of a header; a list if the record has several headers of one name. */
export type CommittedHeader = Buffer | null | readonly (Buffer | null)[]

/** A record as a consumer at `read_committed` sees it. `String(record.value)` gives its text. */
export interface CommittedRecord {
  /** The topic that the record was written to. */
  readonly topic: string
  /** The number of the partition that the record was written to. */
  readonly partition: number
  /** The position of the record in that partition. */
  readonly offset: bigint
  /** The bytes of the key, or null if the record has no key. */
  readonly key: Buffer | null
  /** The bytes of the value, or null for a tombstone. */
  readonly value: Buffer | null
  /** The headers by name, including those with the writer's role, term and token. */
  readonly headers: Readonly<Record<string, CommittedHeader>>
  /** The id of the producer that wrote the record, or -1 if it had none. */
  readonly producerId: bigint
  /** The epoch of that producer id, or -1 if the producer had none. */
  readonly producerEpoch: number
  /** For a record that `Fleet.message` created, the arguments of that call. Absent for other records. */
  readonly message?: {
    /** The name of the entity that is to receive the message. */
    readonly entity: string
    /** The content of the message, decoded from JSON. */
    readonly body: unknown
    /** The delay of a timer, in ms. It is 0 for a message without a delay. */
    readonly afterMs: number
  }
}

/** A fleet's name only limits the length of an entity's name, and the shortest one limits it least. */
const anyFleet = parseFleetName('f')

export function committedRecord(
  { topic, partition }: { readonly topic: string; readonly partition: number },
  { producerId, producerEpoch }: Pick<StoredBatch, 'producerId' | 'producerEpoch'>,
  { offset, key, value, headers }: Omit<StoredRecord, 'timestamp'>,
): CommittedRecord {
  const named: Record<string, CommittedHeader> = {}
  for (const [name, content] of headers) {
    const one = bufferOf(content)
    const before = Object.hasOwn(named, name) ? named[name] : undefined
    const list = before === undefined ? one : [...(Array.isArray(before) ? before : [before]), one]
    // Header names come from the record, so `__proto__` must not set the prototype.
    Object.defineProperty(named, name, { value: list, enumerable: true, configurable: true })
  }
  const text = { key: bufferOf(key), value: bufferOf(value) }
  return { topic, partition, offset, ...text, headers: named, producerId, producerEpoch, ...messageIn(key, value) }
}

function messageIn(key: Uint8Array | null, value: Uint8Array | null): Pick<CommittedRecord, 'message'> {
  if (key === null || value === null || !isMessageOrDiscard(keyKind(key))) return {}
  const parsed = parseMessageKey(anyFleet, key)
  if (parsed?.isDiscard !== false) return {}
  try {
    return { message: { entity: parsed.entity, body: decodeMessageValue(value), afterMs: parsed.afterMs } }
  } catch {
    return {}
  }
}

function bufferOf(bytes: Uint8Array | null): Buffer | null {
  return bytes === null ? null : Buffer.from(bytes)
}
