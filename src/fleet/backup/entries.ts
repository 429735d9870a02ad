/**
 * The entries of a backup, one for each line, and their JSON. `golden-vectors/backup.md` describes the format. Pure.
 */
import { isUtf8 } from 'node:buffer'
import { passes } from '../../base/passes.js'
import { maxInt32 } from '../../format/bytes.js'
import { isWithin } from '../../format/fleet/document.js'
import { isFedTopics, isSavedFeed, type SavedFeeds } from '../../format/fleet/feed-records.js'
import { isMessageId } from '../../format/fleet/message.js'
import { maxIdRecords } from '../../format/fleet/state.js'

export const backupVersion = 0

/** Text stands for its UTF-8. */
export type Bytes = string | { readonly base64: string }

export interface DatedId {
  readonly id: string
  /** When it was committed at the latest, in ms since 1970 on the brokers' clock. */
  readonly at: number
  /** JSON. */
  readonly result?: string | undefined
  readonly fingerprint?: string | undefined
}

export interface Head {
  readonly kind: 'backup'
  readonly version: number
  /** Random. */
  readonly id: string
  readonly fleet: string
  readonly placement: 'entity' | 'partition'
  readonly partitions: number
  readonly startedAt: number
}

/** Absent if the export could not look at the fleet topic. */
export interface BackupTerms {
  /** Above every term that the fleet had at the end of the export. */
  readonly termsBelow?: number | undefined
  /** The id of the topic whose offsets those terms are. */
  readonly fleetTopicId?: string | undefined
}

export interface End extends BackupTerms, SavedFeeds {
  readonly kind: 'end'
  readonly isSnapshot: boolean
}

export interface WithIds {
  readonly entity: string
  readonly ids?: readonly DatedId[] | undefined
  /** The stored bytes of ids that the export could not decode. */
  readonly undecoded?: Bytes | undefined
}

export interface StateEntry extends WithIds {
  readonly kind: 'state'
  readonly value: Bytes
  readonly shape?: number | undefined
  readonly idRecords?: readonly [first: number, next: number] | undefined
}

export interface MessageEntry {
  readonly kind: 'message'
  readonly entity: string
  readonly id: string
  /** Set for a timer. */
  readonly dueAt?: number | undefined
  /** Set for any other message. Old backups lack this field. */
  readonly sentAt?: number | undefined
  readonly value: Bytes
  readonly headers: readonly (readonly [name: string, value: Bytes | null])[]
}

/**
 * The record of attempts of the message or timer with this id. It is a kind and no field, because a reader skips
 * unknown fields, and would then repeat the message's inner calls.
 */
export interface AttemptsEntry {
  readonly kind: 'attempts'
  readonly entity: string
  readonly id: string
  readonly value: Bytes
}

/** An entry that becomes one record of the state topic. */
export type RecordEntry =
  | StateEntry
  | MessageEntry
  | AttemptsEntry
  | (WithIds & { readonly kind: 'ids'; readonly number: number })
  | { readonly kind: 'timers'; readonly entity: string; readonly value: Bytes }

export type Entry =
  | Head
  | RecordEntry
  /** The entity's earlier lines do not count. */
  | { readonly kind: 'again'; readonly entity: string }
  | End

type Check = (value: unknown) => boolean
type Checks = Readonly<Record<string, Check>>

const isText: Check = (value) => typeof value === 'string'
const isBoolean: Check = (value) => typeof value === 'boolean'
const isNumber: Check = (value) => isWithin(value, 0)
const isCount: Check = (value) => isWithin(value, 1, maxInt32)
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value)
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check)

function isBytes(value: unknown): boolean {
  if (typeof value === 'string') return true
  const { base64 } = Object(value)
  return typeof base64 === 'string' && base64.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(base64)
}

function isJson(value: unknown): boolean {
  return typeof value === 'string' && passes(() => JSON.parse(value))
}

const idChecks = Object.entries({ id: isText, at: isNumber, result: optional(isJson), fingerprint: optional(isText) })
const withIds: Checks = {
  entity: isText,
  ids: optional(listOf((id) => idChecks.every(([field, check]) => check(Object(id)[field])))),
  undecoded: optional(isBytes),
}

const checksByKind: Readonly<Record<Entry['kind'], Checks>> = {
  backup: {
    version: (value) => value === backupVersion,
    id: isMessageId,
    fleet: isText,
    placement: (value) => value === 'entity' || value === 'partition',
    partitions: isCount,
    startedAt: isNumber,
  },
  state: {
    ...withIds,
    value: isBytes,
    shape: optional(isCount),
    idRecords: optional(
      (pair) => Array.isArray(pair) && isNumber(pair[0]) && isWithin(pair[1], pair[0], pair[0] + maxIdRecords),
    ),
  },
  ids: { ...withIds, number: isNumber },
  message: {
    entity: isText,
    id: isMessageId,
    dueAt: optional(isNumber),
    sentAt: optional(isNumber),
    value: isBytes,
    headers: listOf((pair) => Array.isArray(pair) && isText(pair[0]) && (pair[1] === null || isBytes(pair[1]))),
  },
  attempts: { entity: isText, id: isMessageId, value: isBytes },
  timers: { entity: isText, value: isBytes },
  again: { entity: isText },
  end: {
    isSnapshot: isBoolean,
    termsBelow: optional(isNumber),
    fleetTopicId: optional(isText),
    feeds: optional(listOf(isSavedFeed)),
    fedTopics: optional(isFedTopics),
    hasAllFedTopics: optional(isBoolean),
    wasImported: optional(isBoolean),
  },
}
const checks = new Map<unknown, readonly (readonly [string, Check])[]>(
  Object.entries(checksByKind).map(([kind, fields]) => [kind, Object.entries(fields)]),
)

/** The entry of a parsed line, or the name of the first field that is wrong. */
export function entryIn(json: unknown): Entry | string {
  const fields: Readonly<Record<string, unknown>> = Object(json)
  const wanted = checks.get(fields.kind)
  if (wanted === undefined) return 'kind'
  for (const [field, check] of wanted) if (!check(fields[field])) return field
  return json as Entry
}

/** The JSON of an entry. The text is ASCII, because a shell on Windows may change any other character. */
export function entryText(entry: Entry): string {
  return JSON.stringify(entry).replace(/[\u007f-\uffff]/g, escaped)
}

function escaped(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
}

export function bytesFor(bytes: Uint8Array): Bytes {
  const buffer = Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const text = buffer.toString()
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they tell binary data from text
  const isPlain = !/[\u0000-\u001f\ufffd]/.test(text) || (!/[\u0000-\u001f]/.test(text) && isUtf8(buffer))
  return isPlain ? text : { base64: buffer.toString('base64') }
}

export function contentOf(bytes: Bytes): string | Uint8Array {
  return typeof bytes === 'string' ? bytes : Buffer.from(bytes.base64, 'base64')
}
