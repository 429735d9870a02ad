/** Checks this library against the vectors of the fleet topic. */

import { decodeEntityRow, type EntityReason, type EntityRow, encodeEntityRow } from '../../../format/fleet/entity.js'
import { decodeFleetKey, encodeFleetKey, type FleetKey } from '../../../format/fleet/key.js'
import { decodeLoadRow, encodeLoadRow } from '../../../format/fleet/load.js'
import { decodeMemberRow, encodeMemberRow, type MemberRow } from '../../../format/fleet/member.js'
import { parseEntityName, parseFleetName, shardName } from '../../../format/fleet/names.js'
import { decodeRequestRow, encodeRequestRow } from '../../../format/fleet/request.js'
import { decodeStoreKey, encodeStoreKey } from '../../../format/fleet/store-key.js'
import { decodeLeaseRow, decodeNodeRow, encodeLeaseRow, encodeNodeRow } from '../../../format/fleet/store-rows.js'
import { parseMemberId } from '../../../format/names.js'
import { bothWays, type Checks, hex, refuses, same, unhex } from './check.js'

type Columns = readonly string[]

const textOf = (column = ''): string => Buffer.from(column, 'hex').toString('utf8')
const optional = <T>(column = '', read: (column: string) => T): T | undefined =>
  column === '-' ? undefined : read(column)

const rewrite = {
  request: (bytes: Uint8Array) => encodeRequestRow(decodeRequestRow(bytes)),
  load: (bytes: Uint8Array) => encodeLoadRow(decodeLoadRow(bytes)),
  'store-lease': (bytes: Uint8Array) => encodeLeaseRow(decodeLeaseRow(bytes)),
  'store-node': (bytes: Uint8Array) => encodeNodeRow(decodeNodeRow(bytes)),
  member: (bytes: Uint8Array) => encodeMemberRow(decodeMemberRow(bytes)),
  entity: (bytes: Uint8Array) => encodeEntityRow(decodeEntityRow(bytes)),
}

export const fleetDecoders: Readonly<Record<string, (bytes: Uint8Array) => unknown>> = {
  key: decodeFleetKey,
  member: decodeMemberRow,
  entity: decodeEntityRow,
  load: decodeLoadRow,
  request: decodeRequestRow,
  'store-key': decodeStoreKey,
  'store-lease': decodeLeaseRow,
  'store-node': decodeNodeRow,
}

export const fleetChecks: Checks = {
  'fleet-keys'([kind, fleetColumn, nameColumn, bytes = '']: Columns) {
    const fleet = parseFleetName(textOf(fleetColumn))
    const name = textOf(nameColumn)
    const [, set, shard] = /^\/(.+)\/(\d+)$/s.exec(name) ?? []
    const entity = set === undefined ? () => parseEntityName(fleet, name) : () => shardName(fleet, set, Number(shard))
    const named = kind === 'entity' || kind === 'move' ? { entity: entity() } : { member: parseMemberId(name) }
    const key = { kind, fleet, ...named } as FleetKey
    bothWays(encodeFleetKey, decodeFleetKey, key, unhex(bytes))
  },
  'fleet-kinds'([number, bytes = '']: Columns) {
    same(decodeFleetKey(unhex(bytes)), { kind: 'unknown', number: Number(number) })
  },
  members(columns: Columns) {
    const [session = '', state, address, location, weight, programVersion, protocolLevel, ...more] = columns
    const [isJoined, isDraining, isSaturated, shardSets = '', blocked, bytes = ''] = more
    const row: MemberRow = {
      session: session === '-1' ? undefined : BigInt(session),
      isGone: state === 'gone',
      address: optional(address, textOf),
      location: optional(location, textOf),
      weight: Number(weight) / 1000,
      programVersion: optional(programVersion, textOf),
      protocolLevel: Number(protocolLevel),
      isJoined: isJoined === 'true',
      isDraining: isDraining === 'true',
      isSaturated: isSaturated === 'true',
      ...optional(blocked, (column) => ({ blocked: textOf(column) })),
      shardSets: new Map(
        shardSets
          .split(';')
          .filter((set) => set !== '')
          .map((set) => set.split(','))
          .map(([set, shards]) => [textOf(set), Number(shards)]),
      ),
    }
    bothWays(encodeMemberRow, decodeMemberRow, row, unhex(bytes))
  },
  entities(columns: Columns) {
    const [owner = '', session = '', since = '', lastMember, clean, note, reason, term, bytes = ''] = columns
    const row: EntityRow = {
      owner: owner === '' ? undefined : { member: parseMemberId(textOf(owner)), session: BigInt(session) },
      since: BigInt(since),
      term: optional(term, BigInt),
      lastMember: optional(lastMember, (column) => parseMemberId(textOf(column))),
      isClean: clean === 'true',
      note: optional(note, textOf),
      reason: optional(reason, (column) => column as EntityReason),
    }
    bothWays(encodeEntityRow, decodeEntityRow, row, unhex(bytes))
  },
  loads(columns: Columns) {
    const use = (column: number): number => Number(columns[column]) / 1000
    const row = {
      session: BigInt(columns[0] ?? ''),
      bytes: Number(columns[1]),
      records: Number(columns[2]),
      axes: { event_loop: use(3), cpu: use(4), sends: use(5), custom: use(6) },
      stranded: optional(columns[7], textOf),
      hottest: (columns[8] ? columns[8].split(';') : [])
        .map((hot) => hot.split(','))
        .map(([entity, load, bytes]) => ({ entity: textOf(entity), load: Number(load) / 1e6, bytes: Number(bytes) })),
    }
    bothWays(encodeLoadRow, decodeLoadRow, row, unhex(columns[9]))
  },
  requests([subject = '', weight, to, forced, bytes = '']: Columns) {
    const row = {
      subject: subject === '-1' ? undefined : BigInt(subject),
      weight: optional(weight, (column) => Number(column) / 1000),
      to: optional(to, (column) => parseMemberId(textOf(column))),
      isForced: forced === 'true',
    }
    bothWays(encodeRequestRow, decodeRequestRow, row, unhex(bytes))
  },
  'lease-keys'([group, partition, bytes = '']: Columns) {
    const key = { kind: 'lease', group: textOf(group), partition: Number(partition) } as const
    bothWays(encodeStoreKey, decodeStoreKey, key, unhex(bytes))
  },
  'node-keys'([service, node, bytes = '']: Columns) {
    const key = { kind: 'node', service: textOf(service), node: textOf(node) } as const
    bothWays(encodeStoreKey, decodeStoreKey, key, unhex(bytes))
  },
  'store-leases'([ttl, at = '', owner, epoch, bytes = '']: Columns) {
    const row = { ttlMs: Number(ttl), writtenAt: BigInt(at), owner: textOf(owner), epoch: optional(epoch, BigInt) }
    bothWays(encodeLeaseRow, decodeLeaseRow, row, unhex(bytes))
  },
  'store-nodes'([ttl, at = '', address, list, bytes = '']: Columns) {
    const groups = list ? list.split(';').map(textOf) : []
    const row = { ttlMs: Number(ttl), writtenAt: BigInt(at), address: textOf(address), groups }
    bothWays(encodeNodeRow, decodeNodeRow, row, unhex(bytes))
  },
  'fleet-rewritten'([thing, bytes = '', rewritten]: Columns) {
    same(hex(rewrite[thing as keyof typeof rewrite](unhex(bytes))), rewritten)
  },
  'fleet-malformed'([thing = '', bytes, part = '', offset]: Columns) {
    refuses((given) => fleetDecoders[thing]?.(given), unhex(bytes), { part, offset: Number(offset) })
  },
}
