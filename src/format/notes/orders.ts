/**
 * The orders of a job's operators, and its leader's acknowledgement. golden-vectors/notes.md has the bytes.
 *
 * Decoders throw `FORMAT`.
 */
import {
  type ByteReader,
  byteReader,
  expectEnd,
  formatError,
  isWellFormed,
  readInt16,
  readInt32,
  utf8Length,
} from '../bytes.js'
import {
  atLeast,
  contentOf,
  flagField,
  flagOf,
  int16Field,
  int32Field,
  joinedFields,
  readTaggedFields,
  stringField,
  stringOf,
  textField,
} from '../fleet/tagged-fields.js'
import { readText } from '../names.js'
import { encodeRow, type NoteAuthor, numberField, optionalNumberField, readAuthor, readNumber } from './rows.js'

/** All times are the broker's. They are in the row, because each operator writes the whole row again. */
export interface PauseOrder {
  /** Of the newest order to pause or to resume. */
  readonly id: string
  readonly pausedAt: number
  /** Absent while the job is paused. */
  readonly resumedAt?: number | undefined
}

export interface RunRequest {
  readonly id: string
  readonly orderedAt: number
  /** The due time to repeat. Absent for an extra run. */
  readonly dueAt?: number | undefined
  /** The request needs no run once its due time has one that is done. */
  readonly onlyIfFailed?: true | undefined
}

export interface Orders {
  readonly pause?: PauseOrder | undefined
  readonly request?: RunRequest | undefined
}

export interface ServedRequest {
  readonly id: string
  readonly dueAt: number
  /** 0 if the request needed no run. */
  readonly attempt: number
}

export interface Ack {
  /** The id of the newest `PauseOrder` that a leader has obeyed. */
  readonly pauseId?: string | undefined
  /** Newest first. */
  readonly served: readonly ServedRequest[]
}

export type OrdersRow = Orders & NoteAuthor
export type AckRow = Ack & NoteAuthor

export const maxIdBytes = 128

export function isOrderId(value: unknown): boolean {
  return typeof value === 'string' && value !== '' && isWellFormed(value) && utf8Length(value) <= maxIdBytes
}

export function encodeOrdersRow(row: OrdersRow): Uint8Array {
  const { pause, request } = row
  return encodeRow(
    row,
    [],
    [
      pause && idWithTime(pause.id, pause.pausedAt),
      optionalNumberField(pause?.resumedAt),
      request && idWithTime(request.id, request.orderedAt),
      optionalNumberField(request?.dueAt),
      flagField(request?.onlyIfFailed === true),
    ],
  )
}

export function decodeOrdersRow(bytes: Uint8Array): OrdersRow {
  const reader = byteReader('orders', bytes)
  const author = readAuthor(reader)
  const fields = readTaggedFields(reader, ['pause', 'resumed_at', 'request', 'due_at', 'only_if_failed'])
  expectEnd(reader)
  const pause = contentOf(fields, 'pause', (field, name) => ({
    id: readId(field, name),
    pausedAt: readNumber(field, name),
    resumedAt: contentOf(fields, 'resumed_at', readNumber),
  }))
  const request = contentOf(
    fields,
    'request',
    (field, name): RunRequest => ({
      id: readId(field, name),
      orderedAt: readNumber(field, name),
      dueAt: contentOf(fields, 'due_at', readNumber),
      onlyIfFailed: flagOf(fields, 'only_if_failed') || undefined,
    }),
  )
  return { ...author, pause, request }
}

export function encodeAckRow(row: AckRow): Uint8Array {
  const served = row.served.flatMap(({ id, dueAt, attempt }) => [idWithTime(id, dueAt), int32Field(attempt)])
  return encodeRow(row, [int16Field(row.served.length), ...served], [textField('id', row.pauseId)])
}

export function decodeAckRow(bytes: Uint8Array): AckRow {
  const reader = byteReader('ack', bytes)
  const author = readAuthor(reader)
  const served = Array.from({ length: atLeast<number>(0, readInt16)(reader, 'served') }, () => ({
    id: readId(reader, 'served'),
    dueAt: readNumber(reader, 'served'),
    attempt: atLeast<number>(0, readInt32)(reader, 'served'),
  }))
  const fields = readTaggedFields(reader, ['pause_id'])
  expectEnd(reader)
  return { ...author, served, pauseId: stringOf(fields, 'pause_id', readId) }
}

function idWithTime(id: string, at: number): Uint8Array {
  return joinedFields([stringField('id', id), numberField(at)])
}

function readId(reader: ByteReader, field: string): string {
  const start = reader.offset
  const id = readText(reader, field, maxIdBytes)
  if (id === '') throw formatError(reader, field, start, 'the id is empty')
  return id
}
