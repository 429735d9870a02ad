/**
 * One call of `send`: records of any topics and consumer offsets, which are committed together or not at all.
 *
 * Prepares a call by `records.ts`, and lays those that share a transaction out by `layout.ts`.
 */

import { coordinationError, isCoordinationError } from '../../base/errors.js'
import type { GroupOffsets } from '../../cluster/transaction.js'
import { checkCallOptions } from '../options.js'
import { type AnyRecord, encoded, type Sendable } from './codec.js'
import { checkPartitions, type Layout, layOut, positionsOf } from './layout.js'
import { mergeOffsets } from './merge-offsets.js'
import {
  type GuardedOffsets,
  type GuardedRecord,
  type PreparedSend,
  prepareOffsets,
  type RecordPosition,
} from './records.js'
import { TopicWait } from './topic-waits.js'
import { TrackedOffsets } from './tracked-offsets.js'

/** Options of `send`. */
export interface SendOptions {
  /** Consumer offsets that are committed in the same transaction. The broker checks the token, not the group's generation (KIP-447). */
  readonly offsets?: GuardedOffsets | undefined
  /** The role's note, as `Leadership.note` stores it, committed in the same transaction. Entities and shards refuse it. */
  readonly note?: string | undefined
}

/** A call, checked and copied, before its partitions are known. */
export interface PreparedCall {
  readonly sends: readonly PreparedSend[]
  /** Records for topics of the library, which commit with the call. They have no stamp, and the caller gets no position of them. */
  readonly own: readonly PreparedSend[]
  readonly offsets: GroupOffsets | undefined
  readonly hasNote?: boolean
  /** About the size on the wire of what the caller gave. */
  readonly bytes: number
}

/** A call whose caller waits. */
export interface WaitingCall {
  readonly prepared: PreparedCall
  /** The partition, modulo the topic's count, of messages that have neither key nor partition. */
  readonly fallback: number
  /** Called with the positions of the messages before the commit of their transaction is answered, which it may never be. */
  readonly appended?: ((positions: readonly RecordPosition[]) => void) | undefined
  /** The call may not run before this wait is over. */
  readonly wait?: TopicWait
  /** Set once a coordinator has not known a topic of the call: since when, and what the caller gets if that is true. */
  readonly refused?: { readonly since: number; readonly error: Error }
  resolve(positions: readonly RecordPosition[]): void
  reject(error: unknown): void
}

/** Where calls wait that may not run yet. */
export interface Parking {
  /** Parks or rejects a call that may not run now. False if it may. */
  takes(call: WaitingCall): boolean
  park(call: WaitingCall): void
}

/** Calls that share a transaction. */
export interface SharedCalls {
  readonly calls: readonly WaitingCall[]
  readonly layout: Layout
  readonly offsets: readonly GroupOffsets[]
}

const noSends: readonly PreparedSend[] = []

/**
 * `prepare` makes the sends of one record.
 *
 * @throws `CONFIG` naming the field and its value.
 */
export function prepareCall(
  records: Sendable,
  options: SendOptions,
  prepare: (record: GuardedRecord) => PreparedSend,
): PreparedCall {
  checkCallOptions('send', options)
  const sends = isList(records)
    ? records.map((record, index) => inList(index, () => prepare(encoded(record))))
    : [prepare(encoded(records))]
  const tracked = options.offsets instanceof TrackedOffsets ? options.offsets : undefined
  const given = tracked ?? (options.offsets === undefined ? undefined : prepareOffsets(options.offsets))
  const offsets = given?.topics.length === 0 ? undefined : given
  const bytes = sends.reduce((sum, send) => sum + send.bytes, offsets === undefined ? 0 : offsetBytes(offsets))
  return { sends, own: tracked?.positions ?? noSends, offsets, bytes }
}

/** @throws `CONFIG` if the options of an entity's `send` have a note. */
export function checkNoNote(options: SendOptions | undefined): void {
  if (options?.note === undefined) return
  const message = 'send() of an entity or a shard takes no note; only a leadership does. Write the state as a record'
  throw coordinationError('CONFIG', message, { option: 'note' })
}

/**
 * Lays out the calls whose partitions exist, and rejects the others. Each topic is asked for once, also where the answer is an error.
 * `parking` is offered each call in order, and keeps those that may not run yet.
 */
export async function shareTransaction(
  waiting: readonly WaitingCall[],
  partitionCount: (topic: string, atLeast: number) => Promise<number>,
  parking?: Parking,
): Promise<SharedCalls> {
  const named = new Map<string, number>()
  for (const { prepared } of waiting) {
    for (const { topic, partitionsNamed } of allSends(prepared)) {
      if (partitionsNamed > (named.get(topic) ?? -1)) named.set(topic, partitionsNamed)
    }
  }
  const counts = new Map<string, PromiseSettledResult<number>>()
  await Promise.all(
    [...named].map(async ([topic, atLeast]) => {
      const [count] = await Promise.allSettled([partitionCount(topic, atLeast)])
      counts.set(topic, count)
    }),
  )
  const countOf = (topic: string): number => {
    const count = counts.get(topic)
    if (count?.status !== 'fulfilled') throw count?.reason
    return count.value
  }
  const calls = waiting.filter((call) => {
    if (parking?.takes(call) === true) return false
    try {
      for (const send of allSends(call.prepared)) checkPartitions(send, countOf(send.topic))
      return true
    } catch (error) {
      if (error instanceof TopicWait && parking !== undefined) parking.park({ ...call, wait: error })
      else call.reject(error)
      return false
    }
  })
  const offsets: GroupOffsets[] = []
  for (const { prepared } of calls) if (prepared.offsets !== undefined) offsets.push(prepared.offsets)
  const placeable = calls.map(({ prepared, fallback }) => ({ sends: allSends(prepared), fallback }))
  return { calls, layout: layOut(placeable, countOf), offsets: mergeOffsets(offsets) }
}

/** Finds the positions of each call from the offsets by entry and record, and calls its `appended`. Returns how to resolve the calls with them. */
export function reportAppended({ calls, layout }: SharedCalls, offsets: readonly (readonly bigint[])[]): () => void {
  const reported = calls.map(({ prepared, appended, resolve }, call) => {
    const all = positionsOf(layout, call, offsets)
    const positions = prepared.own.length === 0 ? all : all.slice(0, messageCount(prepared))
    appended?.(positions)
    return { resolve, positions }
  })
  return () => {
    for (const { resolve, positions } of reported) resolve(positions)
  }
}

export function resolveAll(shared: SharedCalls, offsets: readonly (readonly bigint[])[]): void {
  reportAppended(shared, offsets)()
}

/** How many messages the caller gave. */
export function messageCount({ sends }: PreparedCall): number {
  return sends.reduce((sum, { messages }) => sum + messages.length, 0)
}

function allSends({ sends, own }: PreparedCall): readonly PreparedSend[] {
  return own.length === 0 ? sends : [...sends, ...own]
}

function isList(records: Sendable): records is readonly AnyRecord[] {
  return Array.isArray(records)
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
