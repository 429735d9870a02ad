/** Reads the pending messages of durable entities, for a process that need not be a member. It writes nothing. */
import { isCoordinationError } from '../../base/errors.js'
import { type ClientInternals, stampOf } from '../../client/internals.js'
import { isSameBytes } from '../../format/bytes.js'
import {
  decodeMessageValue,
  encodeDiscardKey,
  entityBytesOf,
  type MessageKey,
  mayBeMessageKey,
  parseMessageKey,
} from '../../format/fleet/message.js'
import type { EntityName, FleetName } from '../../format/fleet/names.js'
import type { AskOptions } from '../../index.js'
import { type StoredRecord, selectedRecords } from './stored-state.js'

/** A message that is committed, and that its entity has not received. */
export interface MessageStatus<Body = unknown> {
  /** Identifies the message. Pass it to `Fleet.discard` to delete the message. */
  readonly id: string
  /** The name of the entity that is to receive the message. */
  readonly entity: string
  /**
   * The body that was given to `Fleet.message`. Undefined if the stored value cannot be decoded; such a message keeps
   * failing until it is discarded.
   */
  readonly body: Body | undefined
  /** When the broker appended the message, in ms since 1970. */
  readonly sentAt: number
  /** The earliest time at which the message is received, in ms since 1970: `sentAt` plus `afterMs`. */
  readonly dueAt: number
  /**
   * Who sent the message: the role in the record's headers, which is `FLEET/ENTITY` for an entity. Undefined if the
   * record has no such header.
   */
  readonly sender: string | undefined
  /** True if `discard` was called for the message. It stays in the list until the entity's owner has deleted it. */
  readonly isDiscardRequested: boolean
}

/** The result of `Fleet.messages`. */
export interface MessageList<Body = unknown> {
  /** The number of all pending messages. If it exceeds the length of `messages`, that list is truncated. */
  readonly total: number
  /** At most 100 messages, the earliest `dueAt` first. */
  readonly messages: readonly MessageStatus<Body>[]
}

export interface StoredMessage extends MessageKey, Omit<MessageStatus, 'entity' | 'body'> {
  readonly value: Buffer
}

export interface StoredMessages {
  readonly total: number
  readonly messages: readonly StoredMessage[]
}

/** A message, or a request to discard one. */
export interface MessageEntry {
  readonly key: MessageKey & { readonly isDiscard: boolean }
  readonly record: StoredRecord
}

type KeptMessage = Omit<StoredMessage, 'isDiscardRequested'>

const maxListed = 100

/**
 * Counts the pending messages, and returns those that are due first. Without `entity` it returns only the first message
 * of each entity, so that one long backlog hides no other entity. Throws as `selectedRecords`.
 */
export async function earliestMessages(
  client: ClientInternals,
  fleet: FleetName,
  entity: EntityName | undefined,
  options: AskOptions,
): Promise<StoredMessages> {
  let total = 0
  const earliest: KeptMessage[] = []
  const discards = new Set<string>()
  for await (const entries of messageEntries(client, fleet, entity, options)) {
    for (const entry of entries) {
      if (entry.key.isDiscard) discards.add(encodeDiscardKey(entry.key))
      else {
        total += 1
        keepIfEarly(earliest, entry, entity === undefined)
      }
    }
  }
  const messages = earliest.map((one) => ({ ...one, isDiscardRequested: discards.has(encodeDiscardKey(one)) }))
  return { total, messages }
}

/** Yields what is pending for the entity, or else for the whole fleet. Throws as `selectedRecords`. */
export async function* messageEntries(
  client: ClientInternals,
  fleet: FleetName,
  entity: EntityName | undefined,
  options: AskOptions,
): AsyncGenerator<readonly MessageEntry[]> {
  const name = entity === undefined ? undefined : Buffer.from(entity)
  const isWanted = (key: Uint8Array): boolean =>
    mayBeMessageKey(key) && (name === undefined || isSameBytes(entityBytesOf(key), name))
  for await (const records of selectedRecords(client, fleet, { entity, isWanted, nameIn: entityBytesOf }, options)) {
    yield records.flatMap((record) => {
      const key = record.message.key && parseMessageKey(fleet, record.message.key)
      return key ? [{ key, record }] : []
    })
  }
}

export function statusOfMessage(message: StoredMessage): MessageStatus {
  const { id, entity, value, sentAt, dueAt, sender, isDiscardRequested } = message
  return { id, entity, body: bodyOf(value), sentAt, dueAt, sender, isDiscardRequested }
}

/** Keeps `earliest` sorted and short. Messages with equal times stay in the order of the log. */
function keepIfEarly(
  earliest: KeptMessage[],
  { key, record: { message } }: MessageEntry,
  isOnePerEntity: boolean,
): void {
  const { id, entity, afterMs } = key
  const sentAt = Number(message.timestamp)
  const dueAt = sentAt + afterMs
  const place = earliest.findLastIndex((other) => other.dueAt <= dueAt) + 1
  if (place === maxListed) return
  const rival = isOnePerEntity ? earliest.findIndex((other) => other.entity === entity) : -1
  if (rival >= 0 && rival < place) return
  earliest.splice(rival >= 0 ? rival : maxListed - 1, 1)
  // The value is a view of a whole Fetch answer, which a copy does not keep alive.
  const value = Buffer.from(message.value)
  earliest.splice(place, 0, { id, entity, afterMs, sentAt, dueAt, sender: stampOf(message)?.role, value })
}

function bodyOf(value: Uint8Array): unknown {
  try {
    return decodeMessageValue(value)
  } catch (error) {
    if (!isCoordinationError(error, 'FORMAT')) throw error
    return undefined
  }
}
