/** Encodes the rows of a fleet as Kafka records. */
import { type Runtime, wallNow } from '../../base/runtime.js'
import { type EntityRow, encodeEntityRow } from '../../format/fleet/entity.js'
import { encodeFleetKey, type FleetKey, type RequestKey } from '../../format/fleet/key.js'
import { encodeLoadRow, type LoadRow } from '../../format/fleet/load.js'
import { encodeMemberRow, type MemberRow } from '../../format/fleet/member.js'
import type { EntityName, FleetName } from '../../format/fleet/names.js'
import { encodeRequestRow, type RequestRow } from '../../format/fleet/request.js'
import type { MemberId } from '../../format/names.js'
import type { ProducedRecord } from '../../kafka/requests/record-types.js'
import type { FleetView } from './fleet-view.js'
import { isBarred } from './requests.js'

/** Each method builds one record. An undefined row gives a tombstone. */
export interface RowWriter {
  member(member: MemberId, row: MemberRow | undefined): ProducedRecord
  load(member: MemberId, row: LoadRow | undefined): ProducedRecord
  entity(entity: EntityName, row: EntityRow | undefined): ProducedRecord
  request(key: RequestKey, row: RequestRow | undefined): ProducedRecord
}

export function rowWriter(fleet: FleetName, runtime: Runtime): RowWriter {
  const record = <Row>(key: FleetKey, row: Row | undefined, encode: (row: Row) => Uint8Array): ProducedRecord => ({
    key: encodeFleetKey(key),
    value: row === undefined ? null : encode(row),
    headers: [],
    timestamp: wallNow(runtime),
  })
  return {
    member: (member, row) => record({ kind: 'member', fleet, member }, row, encodeMemberRow),
    load: (member, row) => record({ kind: 'load', fleet, member }, row, encodeLoadRow),
    entity: (entity, row) => record({ kind: 'entity', fleet, entity }, row, encodeEntityRow),
    request: (key, row) => record({ ...key, fleet }, row, encodeRequestRow),
  }
}

const goneRow: MemberRow = {
  isGone: true,
  weight: 1,
  protocolLevel: 0,
  isJoined: false,
  isDraining: false,
  isSaturated: false,
  shardSets: new Map(),
}

/**
 * The records that remove a member: tombstones for its requests, its load and its row. A decommissioned member gets a
 * `gone` row instead. The load is deleted even if `view` shows none, because `view` may lag behind the log.
 */
export function lastRowsOf(rows: RowWriter, view: FleetView, member: MemberId): readonly ProducedRecord[] {
  const requests = (['weight', 'drain', 'decommission'] as const)
    .filter((kind) => view.requests[kind].newest.has(member))
    .map((kind) => rows.request({ kind, member }, undefined))
  return [...requests, rows.load(member, undefined), rows.member(member, isBarred(view, member) ? goneRow : undefined)]
}
