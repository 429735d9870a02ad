/**
 * One call of `send`: records of any topics and consumer offsets, which are committed together or not at all.
 *
 * `records.ts` checks its records, and `accumulator.ts` encodes them. A call that cannot be encoded at once is *kept*: it gets copies of them.
 */

import { coordinationError, isCoordinationError } from '../base/errors.js'
import { recordOverheadBytes } from '../kafka/requests/batches.js'
import type { GroupOffsets } from '../kafka/requests/transaction.js'
import { contentLength, type EncodedStamp, type FieldHeader } from '../kafka/wire/bytes/record-buffer.js'
import { checkCallOptions } from '../options/call-options.js'
import { copyOf } from './byte-copy.js'
import { type AnyRecord, encoded, type Sendable } from './codec.js'
import {
  type GuardedOffsets,
  type GuardedRecord,
  type PreparedSend,
  prepareOffsets,
  type RecordPosition,
} from './records.js'
import type { TopicWait } from './topic-waits.js'
import { TrackedOffsets } from './tracked-offsets.js'

/** Options of `send`. */
export interface SendOptions {
  /** Consumer offsets that are committed in the same transaction. The broker checks the token, not the group's generation (KIP-447). */
  readonly offsets?: GuardedOffsets | undefined
  /** The role's note, as `Leadership.note` stores it, committed in the same transaction. Entities and shards refuse it. */
  readonly note?: string | undefined
}

/** A call, checked, before its partitions are known. */
export interface PreparedCall {
  readonly sends: readonly PreparedSend[]
  /** Records for topics of the library, which commit with the call. They have no stamp, and the caller gets no position of them. */
  readonly own: readonly PreparedSend[]
  readonly offsets: GroupOffsets | undefined
  readonly hasNote: boolean
  readonly stamp: EncodedStamp
  /** False while the records still have the caller's own bytes, which are valid only until `send` returns. */
  readonly isKept: boolean
  /** About the size on the wire of what the caller gave. */
  readonly bytes: number
}

/** Receives the outcome of one call of `send`, once. No method may throw. */
export interface Caller {
  /** Called with the positions of the messages before the commit of their transaction is answered, which it may never be. */
  appended?(positions: readonly RecordPosition[]): void
  resolve(positions: readonly RecordPosition[]): void
  /** `readBack` gives the call, kept, to a caller that wants to repeat it. */
  reject(error: unknown, readBack: () => PreparedCall): void
}

/** A call whose caller waits. */
export interface WaitingCall {
  readonly prepared: PreparedCall
  /** Rises with each call of a term. Modulo the topic's count, it is the partition of messages that have neither key nor partition. */
  readonly number: number
  readonly caller: Caller
  /** The call may not run before this wait is over. */
  readonly wait?: TopicWait
  /** Set once a coordinator has not known a topic of the call: since when, and what the caller gets if that is true. */
  readonly refused?: { readonly since: number; readonly error: Error }
}

/** The options of a call that gives none. They need no check. */
export const noOptions: SendOptions = Object.freeze({})

const noSends: readonly PreparedSend[] = []

type PrepareSend = (record: GuardedRecord, stamp: EncodedStamp) => PreparedSend

/** @throws `CONFIG` naming the field and its value. */
export function prepareCall(
  records: Sendable,
  options: SendOptions,
  stamp: EncodedStamp,
  prepare: PrepareSend,
): PreparedCall {
  if (options !== noOptions) checkCallOptions('send', options)
  const sends = isList(records) ? prepareList(records, stamp, prepare) : [prepare(encoded(records), stamp)]
  const tracked = options.offsets instanceof TrackedOffsets ? options.offsets : undefined
  const given = tracked ?? (options.offsets === undefined ? undefined : prepareOffsets(options.offsets))
  const offsets = given?.topics.length === 0 ? undefined : given
  const bytes = bytesOf(sends, stamp) + (offsets === undefined ? 0 : offsetBytes(offsets))
  return { sends, own: tracked?.positions ?? noSends, offsets, hasNote: false, stamp, isKept: false, bytes }
}

/** One call of records whose bytes nobody changes any more. */
export function callOfKept(sends: readonly PreparedSend[], stamp: EncodedStamp): PreparedCall {
  return { sends, own: noSends, offsets: undefined, hasNote: false, stamp, isKept: true, bytes: bytesOf(sends, stamp) }
}

function bytesOf(sends: readonly PreparedSend[], stamp: EncodedStamp): number {
  let bytes = 0
  for (const { messages } of sends) {
    for (const message of messages) bytes += recordOverheadBytes + contentLength(message, stamp)
  }
  return bytes
}

/** @throws `CONFIG` if the options of an entity's `send` have a note. */
export function checkNoNote(options: SendOptions | undefined): void {
  if (options?.note === undefined) return
  const message = 'send() of an entity or a shard takes no note; only a leadership does. Write the state as a record'
  throw coordinationError('CONFIG', message, { option: 'note' })
}

/** The call with copies of the caller's bytes. */
export function kept(call: PreparedCall): PreparedCall {
  if (call.isKept) return call
  const keptHeader = ([name, value]: FieldHeader): FieldHeader => [name, value === null ? null : copyOf(value)]
  const sends = call.sends.map(({ topic, partitionsNamed, messages }) => ({
    topic,
    messages: messages.map(({ partition, key, value, headers, timestamp }) => ({
      partition,
      key: key && copyOf(key),
      value: value === null ? null : copyOf(value),
      headers: headers.length === 0 ? headers : headers.map(keptHeader),
      timestamp,
    })),
    partitionsNamed,
  }))
  return { ...call, sends, isKept: true }
}

export function rejectCall({ caller, prepared }: Pick<WaitingCall, 'caller' | 'prepared'>, error: unknown): void {
  caller.reject(error, () => kept(prepared))
}

/** How many messages the caller gave. */
export function messageCount({ sends }: PreparedCall): number {
  let count = 0
  for (const { messages } of sends) count += messages.length
  return count
}

/** About the memory of a call that waits: its bytes, and its objects on the heap. */
export function memoryOf(call: PreparedCall): number {
  return call.bytes + 1_024 + 256 * messageCount(call)
}

function isList(records: Sendable): records is readonly AnyRecord[] {
  return Array.isArray(records)
}

function prepareList(
  records: readonly AnyRecord[],
  stamp: EncodedStamp,
  prepare: PrepareSend,
): readonly PreparedSend[] {
  return records.map((record, index) => inList(index, () => prepare(encoded(record), stamp)))
}

/** Adds to a `CONFIG` which record of a list it is about. */
function inList<T>(index: number, prepare: () => T): T {
  try {
    return prepare()
  } catch (error) {
    if (!isCoordinationError(error, 'CONFIG')) throw error
    throw coordinationError('CONFIG', `records[${index}]: ${error.message}`, {
      option: `records[${index}].${error.option}`,
    })
  }
}

/** About what a commit of offsets takes on the wire. */
function offsetBytes({ consumerGroupId, topics }: GroupOffsets): number {
  let bytes = consumerGroupId.length
  for (const { topic, partitions } of topics) {
    bytes += topic.length
    for (const { metadata } of partitions) bytes += 32 + (metadata?.length ?? 0)
  }
  return bytes
}
