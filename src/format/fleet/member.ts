/**
 * The row of a member: `version i16 = 0 | session i64 | state i16 (0 member, 1 gone) | tagged fields`.
 *
 * A tombstone of its key ends a member. The row of a decommissioned member stays as `gone`, until `prune` lifts the
 * decommission.
 */
import { coordinationError } from '../../base/errors.js'
import {
  type ByteReader,
  byteReader,
  byteWriter,
  expectEnd,
  formatError,
  maxInt16,
  maxInt32,
  readInt16,
  readInt32,
  readInt64,
  writeBytes,
  writeInt16,
  writeInt32,
  writeInt64,
  writeString,
} from '../bytes.js'
import { maxNameBytes, nameBytes, readName } from '../names.js'
import { formatVersion, readVersion } from '../version.js'
import {
  atLeast,
  checkedInteger,
  checkedOffset,
  contentOf,
  encodeTaggedFields,
  flagField,
  flagOf,
  int16Field,
  int32Field,
  readTaggedFields,
  textField,
  textOf,
} from './tagged-fields.js'

/** What a member publishes about itself. */
export interface MemberRow {
  /** The offset of the session's first row. The first row itself has none. */
  readonly session?: bigint | undefined
  /** The member was decommissioned. Its sessions are over, and nobody joins under its id again. */
  readonly isGone: boolean
  /** Where other processes reach the member. */
  readonly address?: string | undefined
  readonly location?: string | undefined
  /** The member's part of the work, relative to the others: 0.001 to 2147483.647, in steps of 0.001. */
  readonly weight: number
  /** The version of the user's program. */
  readonly programVersion?: string | undefined
  /** The newest rules that the member knows. A rule that all must follow begins when every member has its level. */
  readonly protocolLevel: number
  /** The member takes entities. Others serve shards only. */
  readonly isJoined: boolean
  readonly isDraining: boolean
  readonly isSaturated: boolean
  /** How many shards there are in each set that the member serves. */
  readonly shardSets: ReadonlyMap<string, number>
  /** Why the member's drain does not go on. */
  readonly blocked?: string | undefined
  /** The partitions of the state topic that the member has read ahead, and is ready to take. */
  readonly readyPartitions?: readonly number[] | undefined
  /** A count that changes while the member's reading ahead makes progress. */
  readonly readProgress?: number | undefined
  /** The shape in which the member stores durable state. Absent for 0. */
  readonly shape?: number | undefined
  /** The newest shape that the member can load. It is stored only if it is above `shape`. */
  readonly readableShape?: number | undefined
  /** Set if the member takes calls of methods at its address. */
  readonly calls?: CallAccess | undefined
  /** Set if the member carries out commands. `retry` leaves out `set`, which a member with a codec cannot do. */
  readonly commands?: 'retry' | 'all' | undefined
}

export interface CallAccess {
  /** Every member must set it, because some callers send no batch without it. Old records lack this field. */
  readonly takesBatches?: true
  /** The name of the member's host, if the member listens only on loopback. */
  readonly host?: string | undefined
  /** The random key of the member's refusals. It is also the key of calls, unless they need a secret. */
  readonly token: string
  readonly needsSecret: boolean
}

const noSession = -1n
const memberState = 0
const goneState = 1
const weightSteps = 1000

const tags = [
  'address',
  'location',
  'weight',
  'program_version',
  'protocol_level',
  'joined',
  'draining',
  'saturated',
  'shard_sets',
  'blocked',
  // The golden vectors use tag 10 as one that no reader knows.
  undefined,
  'ready_partitions',
  'read_progress',
  'shape',
  'call_token',
  'call_host',
  'needs_secret',
  'readable_shape',
  'takes_batches',
  'takes_retry',
  'takes_set',
] as const

/** The bytes of a member's row. Throws `CONFIG` for a field that does not fit. */
export function encodeMemberRow(row: MemberRow): Uint8Array {
  const { shape = 0, readableShape = 0 } = row
  const fields = encodeTaggedFields([
    textField('address', row.address),
    textField('location', row.location),
    row.weight === 1 ? undefined : weightField(row.weight),
    textField('version', row.programVersion),
    row.protocolLevel === 0 ? undefined : int16Field(checkedInteger('protocolLevel', row.protocolLevel, 0, maxInt16)),
    flagField(row.isJoined),
    flagField(row.isDraining),
    flagField(row.isSaturated),
    row.shardSets.size === 0 ? undefined : shardSetsField(row.shardSets),
    textField('blocked', row.blocked),
    undefined,
    readyPartitionsField(row.readyPartitions ?? []),
    row.readProgress === undefined
      ? undefined
      : int32Field(checkedInteger('readProgress', row.readProgress, 0, maxInt32)),
    row.shape ? int32Field(checkedInteger('shape', row.shape, 1, maxInt32)) : undefined,
    textField('token', row.calls?.token),
    textField('host', row.calls?.host),
    flagField(row.calls?.needsSecret === true),
    readableShape > shape ? int32Field(checkedInteger('readableShape', readableShape, 1, maxInt32)) : undefined,
    flagField(row.calls?.takesBatches === true),
    flagField(row.commands !== undefined),
    flagField(row.commands === 'all'),
  ])
  const writer = byteWriter(12 + fields.byteLength)
  writeInt16(writer, formatVersion)
  writeInt64(writer, 'session', row.session === undefined ? noSession : checkedOffset('session', row.session))
  writeInt16(writer, row.isGone ? goneState : memberState)
  writeBytes(writer, fields)
  return writer.bytes
}

/**
 * The member's row that `bytes` hold. Ask `isTombstone` first.
 *
 * @throws `FORMAT` for anything else, with one of the parts `member.version`, `.session`, `.state`, `.tags`, `.end`, or
 *   the name of a tag.
 */
export function decodeMemberRow(bytes: Uint8Array): MemberRow {
  const reader = byteReader('member', bytes)
  readVersion(reader)
  const session = atLeast(noSession, readInt64)(reader, 'session')
  const state = readInt16(reader, 'state')
  if (state !== memberState && state !== goneState) {
    throw formatError(reader, 'state', reader.offset - 2, `unknown state ${state}`)
  }
  const fields = readTaggedFields(reader, tags)
  expectEnd(reader)
  const blocked = textOf(fields, 'blocked')
  const readyPartitions = contentOf(fields, 'ready_partitions', readReadyPartitions) ?? []
  const readProgress = contentOf(fields, 'read_progress', atLeast(0, readInt32))
  const shape = contentOf(fields, 'shape', atLeast(0, readInt32)) ?? 0
  const readableShape = contentOf(fields, 'readable_shape', atLeast(0, readInt32)) ?? 0
  const token = textOf(fields, 'call_token')
  return {
    session: session === noSession ? undefined : session,
    isGone: state === goneState,
    address: textOf(fields, 'address'),
    location: textOf(fields, 'location'),
    weight: contentOf(fields, 'weight', readWeight) ?? 1,
    programVersion: textOf(fields, 'program_version'),
    protocolLevel: contentOf(fields, 'protocol_level', atLeast(0, readInt16)) ?? 0,
    isJoined: flagOf(fields, 'joined'),
    isDraining: flagOf(fields, 'draining'),
    isSaturated: flagOf(fields, 'saturated'),
    shardSets: contentOf(fields, 'shard_sets', readShardSets) ?? new Map(),
    ...(blocked !== undefined && { blocked }),
    ...(readyPartitions.length > 0 && { readyPartitions }),
    ...(readProgress !== undefined && { readProgress }),
    ...(shape > 0 && { shape }),
    ...(readableShape > shape && { readableShape }),
    ...(flagOf(fields, 'takes_retry') && { commands: flagOf(fields, 'takes_set') ? 'all' : 'retry' }),
    ...(token !== undefined && {
      calls: {
        host: textOf(fields, 'call_host'),
        token,
        needsSecret: flagOf(fields, 'needs_secret'),
        ...(flagOf(fields, 'takes_batches') && { takesBatches: true }),
      },
    }),
  }
}

export function readWeight(reader: ByteReader, field: string): number {
  return atLeast(1, readInt32)(reader, field) / weightSteps
}

export function weightField(weight: number): Uint8Array {
  const steps = Math.round(weight * weightSteps)
  if (steps >= 1 && steps <= maxInt32) return int32Field(steps)
  const message = `weight ${weight} is out of range; use 0.001 to ${maxInt32 / weightSteps}`
  throw coordinationError('CONFIG', message, { option: 'weight' })
}

/** `set string | shards i32` for each set. */
function shardSetsField(sets: ReadonlyMap<string, number>): Uint8Array {
  const rule = { thing: 'name of the shard set', option: 'set', maxBytes: maxNameBytes }
  const entries = [...sets].map(([set, shards]) => ({
    name: nameBytes(rule, set),
    shards: checkedInteger('shards', shards, 1, maxInt32),
  }))
  const size = entries.reduce((sum, { name }) => sum + 6 + name.byteLength, 0)
  if (size > maxInt16) {
    const message = `the names of ${sets.size} shard sets take ${size} bytes; use fewer sets or shorter names, at most ${maxInt16} bytes fit`
    throw coordinationError('CONFIG', message, { option: 'set' })
  }
  const writer = byteWriter(size)
  for (const { name, shards } of entries) {
    writeString(writer, name)
    writeInt32(writer, shards)
  }
  return writer.bytes
}

/** `partition i16` for each, rising. With any other order nobody could read the row. */
function readyPartitionsField(given: readonly number[]): Uint8Array | undefined {
  if (given.length === 0) return undefined
  const partitions = [...new Set(given)].sort((a, b) => a - b)
  const writer = byteWriter(2 * checkedInteger('readyPartitions', partitions.length, 1, Math.floor(maxInt16 / 2)))
  for (const partition of partitions) writeInt16(writer, checkedInteger('readyPartitions', partition, 0, maxInt16))
  return writer.bytes
}

function readReadyPartitions(reader: ByteReader, field: string): readonly number[] {
  const partitions: number[] = []
  while (reader.offset < reader.end) partitions.push(atLeast((partitions.at(-1) ?? -1) + 1, readInt16)(reader, field))
  return partitions
}

function readShardSets(reader: ByteReader, field: string): ReadonlyMap<string, number> {
  const sets = new Map<string, number>()
  while (reader.offset < reader.end) {
    const start = reader.offset
    const set = readName(reader, field)
    if (sets.has(set)) throw formatError(reader, field, start, `set ${JSON.stringify(set)} for the second time`)
    sets.set(set, atLeast(1, readInt32)(reader, field))
  }
  return sets
}
