/** The messages of one write, as `answers.ts` compares them. Checksums are computed only when they are asked for. */
import { isCoordinationError } from '../base/errors.js'
import { isObject } from '../base/option-checks.js'
import { entityBytesOf } from '../format/fleet/message.js'
import { stateTopicPrefix } from '../format/fleet/state.js'
import { crc32c } from '../kafka/wire/bytes/crc32c.js'
import { maxChecksums } from './answers.js'
import type { Sendable } from './codec.js'
import type { GuardedRecord, PreparedSend } from './records.js'

export interface Contents {
  /** How many messages the caller has given, with the malformed ones. */
  messages: number
  /** How many of them have a bad field, or a value that their codec refuses. */
  malformed: number
  /** As in `PreparedSend`. */
  isDated: boolean
  /** The size of the others' keys and values, and 256 bytes for each. */
  bytes: number
  /** The messages whose checksums are not computed yet. */
  readonly sends: PreparedSend[]
  /** The checksums of the rest. */
  readonly checksums: number[]
}

/** A larger `transact` computes the checksums as it goes, so that it need not keep its records until it ends. */
const maxKeptBytes = 4 * 2 ** 20
/** MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE and INVALID_RECORD. Other refusals may concern every record of a topic. */
const faultsOfRecords: readonly (number | undefined)[] = [10, 18, 87]
/** INVALID_TIMESTAMP. If this machine's clock has given the timestamp, Kafka refuses every record. */
const faultOfTimestamp = 32
const inStateTopics = stateTopicPrefix('')

export function contentsOf(sends: readonly PreparedSend[], contents?: Contents): Contents {
  const all = contents ?? { messages: 0, malformed: 0, isDated: false, bytes: 0, sends: [], checksums: [] }
  for (const send of sends) {
    all.sends.push(send)
    all.messages += send.messages.length
    all.isDated ||= send.isDated === true
    for (const { key, value } of send.messages) all.bytes += 256 + (key?.length ?? 0) + (value?.length ?? 0)
  }
  if (contents !== undefined && all.bytes > maxKeptBytes) checksumsOf(all)
  return all
}

/** For a call that was refused as a whole. Checks each message alone, to find those that could have been written. */
export function salvagedContents(
  records: Sendable,
  prepare: (records: Sendable) => readonly PreparedSend[],
  all: Contents = contentsOf([]),
): Contents {
  for (const record of [records].flat() as readonly GuardedRecord[]) {
    const messages = isObject(record) && Array.isArray(record.messages) ? record.messages : [undefined]
    for (const message of messages) {
      try {
        contentsOf(prepare({ ...record, topic: record.topic, messages: [message] }), all)
      } catch {
        all.messages += 1
        all.malformed += 1
      }
    }
  }
  return all
}

/** The list ends one past `maxChecksums`. */
export function checksumsOf({ sends, checksums }: Contents): readonly number[] {
  for (const { topic, messages } of sends.splice(0)) {
    const ofTopic = checksumOf(topic)
    const isToEntity = topic.includes(inStateTopics)
    for (const { key, value } of messages.slice(0, maxChecksums + 1 - checksums.length)) {
      // The key of a message to an entity has a new id in each call.
      const ofKey = checksumOf(isToEntity && key instanceof Uint8Array ? entityBytesOf(key) : key)
      checksums.push(mixed(mixed(ofTopic, ofKey), checksumOf(value)))
    }
  }
  return checksums
}

/** Whether the write has one message, which Kafka can never take. To send it again would not help. */
export function isLoneBadRecord({ messages, malformed, isDated }: Contents, error: unknown): boolean {
  const refusal = isCoordinationError(error, 'TRANSACTION_ABORTED') ? error.cause : error
  const code = isCoordinationError(refusal, 'REFUSED') ? refusal.kafkaCode : undefined
  const isRefused = faultsOfRecords.includes(code) || (isDated && code === faultOfTimestamp)
  return messages === 1 && (malformed === 1 || isRefused)
}

function checksumOf(field: string | Uint8Array | null): number {
  if (field === null) return -1
  return crc32c(typeof field === 'string' ? Buffer.from(field) : field)
}

/** The result has 32 bits with a sign, which V8 stores without an allocation. */
function mixed(one: number, other: number): number {
  return Math.imul(one, 0x9e3779b1) ^ other
}
