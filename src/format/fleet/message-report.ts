/** The report of pending and stuck messages in a member's load row. `golden-vectors/fleet.md` describes it. */
import { failureText } from '../../base/thrown.js'
import { discardAdvice, fleetCommand, pollAdvice, releaseAdvice } from '../../base/waiting-advice.js'
import { type ByteReader, byteWriter, readInt64, utf8, writeBytes, writeInt64, writeString } from '../bytes.js'
import { readName, readText } from '../names.js'
import { errorTextOf } from './attempts.js'
import { atLeast } from './tagged-fields.js'

/** A message that has failed three times, has ended a process, or is held. Its entity's later messages wait for it. */
export interface StuckMessage {
  /** The name of the entity that is to receive the message. */
  readonly entity: string
  /** Identifies the message. Pass it to `Fleet.discard` to delete the message. */
  readonly id: string
  /** The method that the message runs, if it names one. */
  readonly method?: string
  /** How many attempts to receive the message have failed, at least. */
  readonly attempts: number
  /**
   * The name of the last error, such as `TypeError`, or else `it is held` or `it postpones on a stored answer`. Every
   * fleet can read this report, so only `Fleet.messages` has the error's text.
   */
  readonly error: string
  /** The code of that error or of its cause, such as `ECONNREFUSED`. Absent if it has none. */
  readonly reason?: string
}

/** An entity that has many due messages. */
export interface DueEntity {
  /** The name of the entity. */
  readonly entity: string
  /** How many messages are due for it. */
  readonly due: number
}

/** The pending messages in the partitions of one member, or of a whole fleet. */
export interface MessageReport {
  /** The number of pending messages, including timers that are not due. */
  readonly pending: number
  /** For how long the oldest due message has been due, in ms, or 0. */
  readonly overdueMs: number
  /** As `overdueMs`, but a `receive` that fails or hangs does not raise it. It grows if senders outrun `receive`. */
  readonly lagMs: number
  /** The number of entities whose next message keeps failing. */
  readonly stuck: number
  /** The failing messages of the first ten of those entities on each member. */
  readonly stuckMessages: readonly StuckMessage[]
  /**
   * The number of messages that a stale replica has brought back after they were received or discarded. They are not
   * received again, and do not count as pending.
   */
  readonly stopped: number
  /** The number of partitions that were counted. A member does not count a partition that it is still reading. */
  readonly partitions: number
  /** About how many pending messages are due, including those behind a failing one. Old records lack this field. */
  readonly due?: number
  /** The five entities with the most due messages, among those that have at least 100. Set if `due` is. */
  readonly mostDue?: readonly DueEntity[]
  /** The number of entities that wait by the retry policy or by `turn.postpone`. Set if `due` is. */
  readonly paused?: number
  /** Ten of those on each member, the fullest first. Absent if there is none. */
  readonly pausedEntities?: readonly DueEntity[]
}

type NamedMessage = Pick<StuckMessage, 'entity' | 'id'> & { readonly method?: string | undefined }
type DueReport = Pick<MessageReport, 'due' | 'mostDue' | 'paused'>

/** The `error` of a held message. No error's name is reported with a space. */
export const heldError = 'it is held'
/** The `error` of a message that seems to poll the stored answer of an inner call. */
export const pollError = 'it postpones on a stored answer'

const maxMostDue = 5
const counts = ['pending', 'overdueMs', 'lagMs', 'stuck', 'stopped', 'partitions'] as const
/** `errorTextOf` leaves 300 characters, of up to four bytes each. */
const maxErrorBytes = 1_200

export function encodeMessageReport(report: MessageReport): Uint8Array {
  const entries = report.stuckMessages.map(({ entity, id, attempts, error }) => ({
    attempts,
    texts: [entity, id, errorTextOf(error)].map((text) => utf8(text)),
  }))
  const textBytes = entries.flatMap(({ texts }) => texts).reduce((size, text) => size + 2 + text.byteLength, 0)
  const writer = byteWriter(8 * (counts.length + entries.length) + textBytes)
  for (const count of counts) writeInt64(writer, count, BigInt(Math.max(0, Math.round(report[count]))))
  for (const { attempts, texts } of entries) {
    writeInt64(writer, 'attempts', BigInt(attempts))
    for (const text of texts) writeString(writer, text)
  }
  return writer.bytes
}

/** Uses up the reader. @throws `FORMAT` */
export function readMessageReport(reader: ByteReader, field: string): MessageReport {
  const count = (): number => Number(atLeast(0n, readInt64)(reader, field))
  const numbers = {
    pending: count(),
    overdueMs: count(),
    lagMs: count(),
    stuck: count(),
    stopped: count(),
    partitions: count(),
  }
  const stuckMessages: StuckMessage[] = []
  while (reader.offset < reader.end) {
    const attempts = count()
    const [entity, id] = [readName(reader, field), readName(reader, field)]
    stuckMessages.push({ entity, id, attempts, error: readText(reader, field, maxErrorBytes) })
  }
  return { ...numbers, stuckMessages }
}

/** These figures have a field of their own, because the stuck messages reach to the end of theirs. */
export function encodeDueReport({ due, paused = 0, mostDue = [] }: DueReport): Uint8Array | undefined {
  if (due === undefined) return undefined
  const entities = encodeDueEntities(mostDue)
  const writer = byteWriter(16 + entities.length)
  writeInt64(writer, 'due', BigInt(due))
  writeInt64(writer, 'paused', BigInt(paused))
  writeBytes(writer, entities)
  return writer.bytes
}

export function encodeDueEntities(entities: readonly DueEntity[]): Uint8Array {
  const entries = entities.map((one) => ({ count: one.due, name: utf8(one.entity) }))
  const writer = byteWriter(entries.reduce((size, { name }) => size + 10 + name.byteLength, 0))
  for (const { count, name } of entries) {
    writeInt64(writer, 'due', BigInt(count))
    writeString(writer, name)
  }
  return writer.bytes
}

/** Uses up the reader. @throws `FORMAT` */
export function readDueReport(reader: ByteReader, field: string): DueReport {
  const count = (): number => Number(atLeast(0n, readInt64)(reader, field))
  const [due, paused] = [count(), count()]
  return { due, mostDue: readDueEntities(reader, field), paused }
}

/** Uses up the reader. @throws `FORMAT` */
export function readDueEntities(reader: ByteReader, field: string): readonly DueEntity[] {
  const entities: DueEntity[] = []
  while (reader.offset < reader.end)
    entities.push({ due: Number(atLeast(0n, readInt64)(reader, field)), entity: readName(reader, field) })
  return entities
}

/** The methods or the reasons of the stuck messages, in their order. A message without one has an empty text. */
export function encodeStuckTexts({ stuckMessages }: MessageReport, field: 'method' | 'reason'): Uint8Array | undefined {
  if (stuckMessages.every((one) => one[field] === undefined)) return undefined
  const names = stuckMessages.map((one) => utf8(one[field] ?? ''))
  const writer = byteWriter(names.reduce((size, name) => size + 2 + name.byteLength, 0))
  for (const name of names) writeString(writer, name)
  return writer.bytes
}

/** Uses up the reader. @throws `FORMAT` */
export function readStuckTexts(reader: ByteReader, field: string): readonly string[] {
  const texts: string[] = []
  while (reader.offset < reader.end) texts.push(readText(reader, field, maxErrorBytes))
  return texts
}

/** Names a message for people, as in `4fQz (deposit) to 'carol'`. */
export function messageText({ entity, id, method }: NamedMessage): string {
  return `${id}${method === undefined ? '' : ` (${method})`} to '${entity}'`
}

export function mostDueOf(entities: readonly DueEntity[], most: number = maxMostDue): readonly DueEntity[] {
  return entities.toSorted((one, next) => next.due - one.due || (one.entity < next.entity ? -1 : 1)).slice(0, most)
}

/** A sentence without its full stop, for people. */
export function stuckText({ attempts, ...message }: StuckMessage): string {
  if (message.error === heldError) return `The message ${messageText(message)} is held`
  if (message.error === pollError)
    return `The message ${messageText(message)} keeps postponing itself on the stored answer of an inner call`
  return `The message ${messageText(message)} has failed ${attempts === 1 ? 'once' : `${attempts} times`}: ${failureText(message)}`
}

/** What the reader of a report can do about its stuck message. It has no full stop. */
export function stuckAdvice(fleet: string, { entity, id, error }: StuckMessage): string {
  if (error === pollError) return pollAdvice
  const listing = fleetCommand('messages', [fleet, entity])
  return error === heldError
    ? `${listing} shows why. ${releaseAdvice(fleet, entity)}`
    : `${listing} shows the error's text. Correct the cause. ${discardAdvice(fleet, entity, id)}`
}

/** A sentence without its full stop, for people. */
export function stoppedText(count: number): string {
  return `Stopped messages: ${count}. They were processed or discarded before, and a stale replica has brought them back`
}

export function dueEntitiesText(entities: readonly DueEntity[]): string {
  return entities.map(({ entity, due }) => `'${entity}' (${due})`).join(', ')
}
