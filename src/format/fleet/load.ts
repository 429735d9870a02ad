/**
 * The load of a member: `version i16 = 0 | session i64 | bytes i64 | records i64 | event_loop i16 | cpu i16 | sends i16 | custom i16 | tagged fields`.
 *
 * It has a key of its own, so that its churn never rewrites the row that routing depends on.
 */
import {
  byteReader,
  byteWriter,
  expectEnd,
  readInt16,
  readInt64,
  writeBytes,
  writeInt16,
  writeInt64,
} from '../bytes.js'
import { formatVersion, readVersion } from '../version.js'
import {
  atLeast,
  checkedInteger,
  checkedOffset,
  encodeTaggedFields,
  readTaggedFields,
  textField,
  textOf,
} from './tagged-fields.js'

/** The resources that a handoff relieves, in the order of the row. */
export const axes = ['event_loop', 'cpu', 'sends', 'custom'] as const

/** The use of each resource: 0 to 1, in steps of 0.001. */
export type Axes = { readonly [Axis in (typeof axes)[number]]: number }

export interface LoadRow {
  /** The row counts only while the member has this session. */
  readonly session: bigint
  /** Sent and read per second by the member's entities and shards. */
  readonly bytes: number
  readonly records: number
  readonly axes: Axes
  /** The member is saturated, and no other can take any of its entities. This is the hottest one. */
  readonly stranded?: string | undefined
}

const steps = 1000
const tags = ['stranded'] as const

/** The bytes of a load row. Throws `CONFIG` for a field that does not fit. */
export function encodeLoadRow(row: LoadRow): Uint8Array {
  const fields = encodeTaggedFields([textField('stranded', row.stranded)])
  const writer = byteWriter(34 + fields.byteLength)
  writeInt16(writer, formatVersion)
  writeInt64(writer, 'session', checkedOffset('session', row.session))
  for (const rate of ['bytes', 'records'] as const) {
    writeInt64(writer, rate, BigInt(checkedInteger(rate, Math.round(row[rate]), 0, Number.MAX_SAFE_INTEGER)))
  }
  for (const axis of axes) writeInt16(writer, checkedInteger(axis, Math.round(row.axes[axis] * steps), 0, steps))
  writeBytes(writer, fields)
  return writer.bytes
}

/**
 * The load row that `bytes` hold. Ask `isTombstone` first.
 *
 * @throws `FORMAT` for anything else, with one of the parts `load.version`, `.session`, `.bytes`, `.records`, `.tags`, `.stranded`, `.end`, or the name
 * of an axis.
 */
export function decodeLoadRow(bytes: Uint8Array): LoadRow {
  const reader = byteReader('load', bytes)
  const count = (name: string): bigint => atLeast(0n, readInt64)(reader, name)
  const use = (name: keyof Axes): number => Math.min(atLeast(0, readInt16)(reader, name), steps) / steps
  readVersion(reader)
  const row = {
    session: count('session'),
    bytes: Number(count('bytes')),
    records: Number(count('records')),
    axes: { event_loop: use('event_loop'), cpu: use('cpu'), sends: use('sends'), custom: use('custom') },
    stranded: textOf(readTaggedFields(reader, tags), 'stranded'),
  }
  expectEnd(reader)
  return row
}
