/**
 * The state of a fleet according to its committed rows: the members, and the owner of each entity.
 *
 * For each key, the row with the highest offset wins, even if its transaction committed earlier. Compaction keeps that
 * same row, so it does not change the state. A view is mutated, because copying 100,000 entities would be slow.
 */
import { addCount } from '../../base/maps.js'
import { isSameBytes } from '../../format/bytes.js'
import { decodeEntityRow, type EntityRow } from '../../format/fleet/entity.js'
import type { ForgetRequest } from '../../format/fleet/erasure.js'
import { decodeKeyFor, type FleetKey, type KnownFleet, knownFleet } from '../../format/fleet/key.js'
import { decodeLoadRow, type LoadRow } from '../../format/fleet/load.js'
import { decodeMemberRow, type MemberRow } from '../../format/fleet/member.js'
import { type EntityName, type FleetName, isShard, partitionSet } from '../../format/fleet/names.js'
import { decodeRequestRow, type RequestRow } from '../../format/fleet/request.js'
import type { MemberId } from '../../format/names.js'
import type { SettledRecord } from '../../topics/read/markers.js'
import {
  decoded,
  emptyRows,
  forgetBelow,
  type MutableRows,
  type NewestRow,
  type Rows,
  type TakenRecord,
  takeRow,
} from '../../topics/table/rows.js'

export interface FleetView {
  readonly fleet: FleetName
  readonly members: Rows<MemberId, MemberRow>
  readonly entities: Rows<EntityName, EntityRow>
  readonly loads: Rows<MemberId, LoadRow>
  /** Operators' requests by kind, including outdated ones. `requests.ts` selects those that still apply. */
  readonly requests: Readonly<
    Record<'weight' | 'drain' | 'decommission', Rows<MemberId, RequestRow>> & {
      move: Rows<EntityName, RequestRow>
      forget: Rows<EntityName, ForgetRequest>
    }
  >
  /** For each session (one membership of a process), the number of entities and shards that it owns. */
  readonly owned: ReadonlyMap<bigint, number>
  /** For each session, the number of shards that it owns. */
  readonly ownedShards: ReadonlyMap<bigint, number>
  /** The broker's timestamp of the first row read of each member's current session, in ms since 1970. */
  readonly joinedAt: ReadonlyMap<MemberId, number>
  /** The broker's clock minus the monotonic one, by the last record that was read. Its delay makes this too low. */
  readonly brokerClockAheadMs: number
  /** The partition count of the state topic, if a member owns entities by partition. */
  readonly partitions?: number | undefined
}

export interface EntityOwner {
  /** Undefined if the entity's row cannot be decoded. The entity then counts as owned, and nobody may claim it. */
  readonly member: MemberId | undefined
  readonly session: bigint | undefined
  /** The offset of the row that made this member the owner. */
  readonly term: bigint
}

export function ownerOf({ members, entities }: FleetView, entity: EntityName): EntityOwner | undefined {
  const newest = entities.newest.get(entity)
  if (newest === undefined) return undefined
  const { row, offset } = newest
  if (row === undefined) return { member: undefined, session: undefined, term: offset }
  if (row.owner === undefined) return undefined
  const { member, session } = row.owner
  return mayHaveSession(members.newest.get(member), session) ? { member, session, term: row.term ?? offset } : undefined
}

/** The id of the member's current membership. Undefined if it is no member now, or if its row cannot be decoded. */
export function sessionOf({ members }: FleetView, member: MemberId): bigint | undefined {
  const newest = members.newest.get(member)
  return newest?.row === undefined ? undefined : sessionIn(newest.row, newest.offset)
}

export interface RunningMember {
  readonly member: MemberId
  readonly session: bigint
  readonly row: MemberRow
}

/** The members that have a session. */
export function runningIn(view: FleetView): readonly RunningMember[] {
  return [...view.members.newest].flatMap(([member, { row }]) => {
    const session = sessionOf(view, member)
    return row === undefined || session === undefined ? [] : [{ member, session, row }]
  })
}

/** The load that a member has published in its current session, or undefined if the member is idle. */
export function loadOf(view: FleetView, member: MemberId): LoadRow | undefined {
  const row = view.loads.newest.get(member)?.row
  return row !== undefined && row.session === sessionOf(view, member) ? row : undefined
}

/** The offset of the entity's newest row, or of the tombstone that deleted it. Undefined if the view holds neither. */
export function newestOffsetOf({ entities }: FleetView, entity: EntityName): bigint | undefined {
  return entities.newest.get(entity)?.offset ?? entities.tombstones.get(entity)
}

/** Whether `session` is the member's current one. An undecodable row counts as yes, so nobody claims its entities. */
function mayHaveSession(member: NewestRow<MemberRow> | undefined, session: bigint): boolean {
  if (member === undefined) return false
  return member.row === undefined || sessionIn(member.row, member.offset) === session
}

function sessionIn({ isGone, session }: MemberRow, offset: bigint): bigint | undefined {
  return isGone ? undefined : (session ?? offset)
}

export interface FleetFold extends FleetView, KnownFleet {
  readonly members: MutableRows<MemberId, MemberRow>
  readonly entities: MutableRows<EntityName, EntityRow>
  readonly loads: MutableRows<MemberId, LoadRow>
  readonly requests: Readonly<
    Record<'weight' | 'drain' | 'decommission', MutableRows<MemberId, RequestRow>> & {
      move: MutableRows<EntityName, RequestRow>
      forget: MutableRows<EntityName, ForgetRequest>
    }
  >
  readonly owned: Map<bigint, number>
  lastEntityRow?: { readonly bytes: Uint8Array; readonly row: EntityRow }
  readonly ownedShards: Map<bigint, number>
  readonly joinedAt: Map<MemberId, number>
  brokerClockAheadMs: number
  partitions: number | undefined
}

export function emptyFleetFold(fleet: FleetName): FleetFold {
  return {
    ...knownFleet(fleet),
    members: emptyRows(),
    entities: emptyRows(),
    loads: emptyRows(),
    requests: {
      weight: emptyRows(),
      drain: emptyRows(),
      decommission: emptyRows(),
      move: emptyRows(),
      forget: emptyRows(),
    },
    owned: new Map(),
    ownedShards: new Map(),
    joinedAt: new Map(),
    brokerClockAheadMs: Number.NEGATIVE_INFINITY,
    partitions: undefined,
  }
}

export function takeRecord(fold: FleetFold, record: SettledRecord): TakenRecord<FleetKey> {
  if (record.appendTime !== undefined) fold.brokerClockAheadMs = Number(record.appendTime) - record.receivedAt
  const { value: key, reason } = decoded(record.key ?? new Uint8Array(0), (bytes) => decodeKeyFor(fold, bytes))
  if (key === undefined) return { kind: 'unreadable', reason }
  if (key.kind === 'unknown' || key.fleet !== fold.fleet) return { kind: 'skipped' }
  if (!record.transactional && !(key.kind in fold.requests)) {
    const row = `${key.kind} '${'member' in key ? key.member : key.entity}'`
    return { kind: 'foreign', key, reason: `written outside a transaction, over the row of ${row}` }
  }
  const taken = takeByKind(fold, key, record)
  if (taken === 'older') return { kind: 'skipped' }
  return taken === undefined ? { kind: 'taken', key } : { kind: 'unreadable', key, reason: taken.reason }
}

function takeByKind(fold: FleetFold, key: FleetKey, record: SettledRecord): ReturnType<typeof takeRow> {
  switch (key.kind) {
    case 'member':
      return takeMember(fold, key.member, record)
    case 'entity':
      return takeEntity(fold, key.entity, record)
    case 'load':
      return takeRow(fold.loads, key.member, record, decodeLoadRow)
    case 'move':
      return takeRow(fold.requests.move, key.entity, record, decodeRequestRow)
    case 'forget':
      return takeRow(fold.requests.forget, key.entity, record, (bytes) => forgetRequestOf(bytes, record))
    case 'weight':
    case 'drain':
    case 'decommission':
      return takeRow(fold.requests[key.kind], key.member, record, decodeRequestRow)
  }
}

/** A request without an id or a time counts as lapsed. */
function forgetRequestOf(bytes: Uint8Array, { appendTime = 0n }: SettledRecord): ForgetRequest {
  const { subject, withMessages = false } = decodeRequestRow(bytes)
  return { id: subject ?? 0n, withMessages, askedAt: subject === undefined ? 0 : Number(appendTime) }
}

function takeMember(fold: FleetFold, member: MemberId, record: SettledRecord): ReturnType<typeof takeRow> {
  const before = sessionOf(fold, member)
  const taken = takeRow(fold.members, member, record, decodeMemberRow)
  const after = sessionOf(fold, member)
  if (after === undefined) fold.joinedAt.delete(member)
  else if (after !== before) fold.joinedAt.set(member, Number(record.appendTime ?? 0))
  fold.partitions =
    fold.members.newest.get(member)?.row?.shardSets.get(partitionSet) ?? (fold.partitions && partitionsIn(fold))
  return taken
}

function partitionsIn({ members }: FleetView): number | undefined {
  for (const { row } of members.newest.values())
    if (row?.shardSets.has(partitionSet)) return row.shardSets.get(partitionSet)
  return undefined
}

function takeEntity(fold: FleetFold, entity: EntityName, record: SettledRecord): ReturnType<typeof takeRow> {
  const { newest } = fold.entities
  const before = newest.get(entity)?.row?.owner?.session
  const taken = takeRow(fold.entities, entity, record, (bytes) => sharedEntityRow(fold, bytes))
  const after = newest.get(entity)?.row?.owner?.session
  if (before === after) return taken
  for (const counts of isShard(entity) ? [fold.owned, fold.ownedShards] : [fold.owned]) {
    if (before !== undefined) addCount(counts, before, -1)
    if (after !== undefined) addCount(counts, after, 1)
  }
  return taken
}

/** Decodes an entity's row, or reuses the previous result for equal bytes. Most rows of one transaction are equal. */
function sharedEntityRow(fold: FleetFold, bytes: Uint8Array): EntityRow {
  if (fold.lastEntityRow === undefined || !isSameBytes(fold.lastEntityRow.bytes, bytes)) {
    fold.lastEntityRow = { bytes: new Uint8Array(bytes), row: decodeEntityRow(bytes) }
  }
  return fold.lastEntityRow.row
}

/**
 * A tombstone is remembered so that an older row of its key is ignored if that row commits late. All transactions with
 * records below the offset `settledBelow` have ended, so the tombstones below it are no longer needed.
 */
export function forgetTombstones({ members, entities, loads, requests }: FleetFold, settledBelow: bigint): void {
  forgetBelow(members.tombstones, settledBelow)
  forgetBelow(entities.tombstones, settledBelow)
  forgetBelow(loads.tombstones, settledBelow)
  for (const { tombstones } of Object.values(requests)) forgetBelow<string>(tombstones, settledBelow)
}
