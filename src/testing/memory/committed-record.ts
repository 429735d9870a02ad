/** A committed record as a test reads it, in the shape of a message of a kafkajs consumer. */
import { decodeMessageValue, mayBeMessageKey, parseMessageKey } from '../../format/fleet/message.js'
import { parseFleetName } from '../../format/fleet/names.js'
import type { StoredBatch, StoredRecord } from './served.js'

/** The value of a header; a list if the record has several headers of one name. */
export type CommittedHeader = Buffer | null | readonly (Buffer | null)[]

/** A record as a consumer at `read_committed` sees it. `String(record.value)` gives its text. */
export interface CommittedRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: Readonly<Record<string, CommittedHeader>>
  readonly producerId: bigint
  readonly producerEpoch: number
  /** Only a record of `Fleet.message` has it: the arguments of that call. */
  readonly message?: { readonly entity: string; readonly body: unknown; readonly afterMs: number }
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
  if (key === null || value === null || !mayBeMessageKey(key)) return {}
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
