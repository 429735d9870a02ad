/**
 * The row of an entity:
 * `version i16 = 0 | owner string ("" for none) | session i64 (-1 for none) | since i64 ms | tagged fields`.
 *
 * An entity has an owner while the member's row still has the session that is named here. So nothing is written per
 * entity when a member dies.
 */
import {
  byteReader,
  byteWriter,
  expectEnd,
  formatError,
  readInt16,
  readInt64,
  writeBytes,
  writeInt16,
  writeInt64,
  writeString,
} from '../bytes.js'
import { type MemberId, memberBytes, readMember, readMemberOrNone } from '../names.js'
import { formatVersion, readVersion } from '../version.js'
import {
  atLeast,
  checkedOffset,
  contentOf,
  encodeTaggedFields,
  flagField,
  flagOf,
  int16Field,
  offsetField,
  readTaggedFields,
  stringOf,
  textField,
  textOf,
} from './tagged-fields.js'

/**
 * Why a member became the owner of an entity.
 *
 * - `placement`: the entity had no owner, and placement chose this member.
 * - `load`: the entity was moved to spread the load.
 * - `drain`: the previous owner was drained or has left.
 * - `operator`: an operator moved the entity.
 * - `share`: the entity is a shard, and belongs to this member's share of its set.
 * - `blocked`: the entity is a shard that its previous owner could not start, because the work of a lost term still ran
 *   there.
 */
export type EntityReason = 'placement' | 'load' | 'drain' | 'operator' | 'share' | 'blocked'

/** Who serves an entity, and how its last term ended. */
export interface EntityRow {
  /** The member that serves the entity, for as long as its session lasts. */
  readonly owner?: { readonly member: MemberId; readonly session: bigint } | undefined
  /** When the owner got the entity, or the last one gave it up: milliseconds since 1970 by the writer's wall clock. */
  readonly since: bigint
  /** The offset of the row that made this member the owner. That row itself has none. */
  readonly term?: bigint | undefined
  /** The member that served the entity before. */
  readonly lastMember?: MemberId | undefined
  /** The last term ended in order. */
  readonly isClean: boolean
  /** What the last owner left for the next one. */
  readonly note?: string | undefined
  /** Absent too where a later version of the format has a reason of its own. */
  readonly reason?: EntityReason | undefined
}

const noSession = -1n
const noOwner = new Uint8Array(0)
/** By number. A published golden vector has 5 as its unknown reason, so no reason may get that number. */
const reasons: readonly (EntityReason | undefined)[] = [
  'placement',
  'load',
  'drain',
  'operator',
  'share',
  undefined,
  'blocked',
]
const tags = ['last_member', 'clean', 'note', 'reason', 'term'] as const

/** The bytes of an entity's row. Throws `CONFIG` for a field that does not fit. */
export function encodeEntityRow(row: EntityRow): Uint8Array {
  const owner = row.owner === undefined ? noOwner : memberBytes(row.owner.member)
  const fields = encodeTaggedFields([
    row.lastMember === undefined ? undefined : memberBytes(row.lastMember),
    flagField(row.isClean),
    textField('note', row.note),
    row.reason === undefined ? undefined : int16Field(reasons.indexOf(row.reason)),
    row.term === undefined ? undefined : offsetField('term', row.term),
  ])
  const writer = byteWriter(20 + owner.byteLength + fields.byteLength)
  writeInt16(writer, formatVersion)
  writeString(writer, owner)
  writeInt64(writer, 'session', row.owner === undefined ? noSession : checkedOffset('session', row.owner.session))
  writeInt64(writer, 'since', row.since)
  writeBytes(writer, fields)
  return writer.bytes
}

/**
 * The entity's row that `bytes` hold. Ask `isTombstone` first. An entity whose row cannot be read has an owner that is
 * not known.
 *
 * @throws `FORMAT` for anything else, with one of the parts `entity.version`, `.owner`, `.session`, `.since`, `.tags`,
 *   `.end`, or the name of a tag.
 */
export function decodeEntityRow(bytes: Uint8Array): EntityRow {
  const reader = byteReader('entity', bytes)
  readVersion(reader)
  const member = readMemberOrNone(reader, 'owner')
  const session = readInt64(reader, 'session')
  if (member === undefined ? session !== noSession : session < 0n) {
    const why = member === undefined ? `session ${session} without an owner` : `an owner with session ${session}`
    throw formatError(reader, 'session', reader.offset - 8, why)
  }
  const since = readInt64(reader, 'since')
  const fields = readTaggedFields(reader, tags)
  expectEnd(reader)
  return {
    owner: member && { member, session },
    since,
    term: contentOf(fields, 'term', atLeast(0n, readInt64)),
    lastMember: stringOf(fields, 'last_member', readMember),
    isClean: flagOf(fields, 'clean'),
    note: textOf(fields, 'note'),
    reason: reasons[contentOf(fields, 'reason', readInt16) ?? -1],
  }
}
