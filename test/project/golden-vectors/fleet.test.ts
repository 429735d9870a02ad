/**
 * The library's codecs of the fleet's topic against every golden vector of them, both ways.
 *
 * The expected values come from the file alone; nothing here computes one with the code under test.
 */
import { describe, expect, it, test } from 'vitest'
import { isCoordinationError } from '../../../src/base/errors.js'
import type { EntityReason, EntityRow } from '../../../src/format/fleet/entity.js'
import { decodeEntityRow, encodeEntityRow } from '../../../src/format/fleet/entity.js'
import type { FleetKey } from '../../../src/format/fleet/key.js'
import { decodeFleetKey, encodeFleetKey, paddingKey } from '../../../src/format/fleet/key.js'
import { decodeLoadRow, encodeLoadRow } from '../../../src/format/fleet/load.js'
import type { MemberRow } from '../../../src/format/fleet/member.js'
import { decodeMemberRow, encodeMemberRow } from '../../../src/format/fleet/member.js'
import { parseEntityName, parseFleetName, shardName } from '../../../src/format/fleet/names.js'
import { decodeRequestRow, encodeRequestRow } from '../../../src/format/fleet/request.js'
import { decodeStoreKey, encodeStoreKey } from '../../../src/format/fleet/store-key.js'
import { decodeLeaseRow, decodeNodeRow, encodeLeaseRow, encodeNodeRow } from '../../../src/format/fleet/store-rows.js'
import { parseMemberId } from '../../../src/format/names.js'
import { fleetVectorsOf } from './fleet.js'
import { hex, unhex } from './vectors.js'

const textOf = (column = ''): string => Buffer.from(column, 'hex').toString('utf8')
const optional = <T>(column = '', read: (column: string) => T): T | undefined =>
  column === '-' ? undefined : read(column)

describe('keys', () => {
  it.each(fleetVectorsOf('fleet-keys'))('$id', ({ columns: [kind, fleetColumn, nameColumn, bytes = ''] }) => {
    const fleet = parseFleetName(textOf(fleetColumn))
    const name = textOf(nameColumn)
    const [, set, shard] = /^\/(.+)\/(\d+)$/s.exec(name) ?? []
    const entity = set === undefined ? () => parseEntityName(fleet, name) : () => shardName(fleet, set, Number(shard))
    const named = kind === 'entity' || kind === 'move' ? { entity: entity() } : { member: parseMemberId(name) }
    const key = { kind, fleet, ...named } as FleetKey
    expect(hex(encodeFleetKey(key))).toBe(bytes)
    expect(decodeFleetKey(unhex(bytes))).toStrictEqual(key)
  })
})

describe('keys of unknown kinds', () => {
  it.each(fleetVectorsOf('fleet-kinds'))('$id', ({ columns: [number, bytes = ''] }) => {
    expect(decodeFleetKey(unhex(bytes))).toStrictEqual({ kind: 'unknown', number: Number(number) })
  })
})

test('the key of padding is published', () => {
  const padding = fleetVectorsOf('fleet-kinds').find(({ id }) => id === 'padding')
  expect(hex(paddingKey)).toBe(padding?.columns[1])
})

describe('members', () => {
  it.each(fleetVectorsOf('members'))('$id', ({ columns }) => {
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
    expect(hex(encodeMemberRow(row))).toBe(bytes)
    expect(decodeMemberRow(unhex(bytes))).toStrictEqual(row)
  })
})

describe('entities', () => {
  it.each(fleetVectorsOf('entities'))('$id', ({ columns }) => {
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
    expect(hex(encodeEntityRow(row))).toBe(bytes)
    expect(decodeEntityRow(unhex(bytes))).toStrictEqual(row)
  })
})

describe('loads', () => {
  it.each(fleetVectorsOf('loads'))('$id', ({ columns }) => {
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
    expect(hex(encodeLoadRow(row))).toBe(columns[9])
    expect(decodeLoadRow(unhex(columns[9] ?? ''))).toStrictEqual(row)
  })
})

describe('requests', () => {
  it.each(fleetVectorsOf('requests'))('$id', ({ columns: [subject = '', weight, to, forced, bytes = ''] }) => {
    const row = {
      subject: subject === '-1' ? undefined : BigInt(subject),
      weight: optional(weight, (column) => Number(column) / 1000),
      to: optional(to, (column) => parseMemberId(textOf(column))),
      isForced: forced === 'true',
    }
    expect(hex(encodeRequestRow(row))).toBe(bytes)
    expect(decodeRequestRow(unhex(bytes))).toStrictEqual(row)
  })
})

describe('the lease store', () => {
  it.each(fleetVectorsOf('lease-keys'))('key of a lease: $id', ({ columns: [group, partition, bytes = ''] }) => {
    const key = { kind: 'lease', group: textOf(group), partition: Number(partition) } as const
    expect(hex(encodeStoreKey(key))).toBe(bytes)
    expect(decodeStoreKey(unhex(bytes))).toStrictEqual(key)
  })

  it.each(fleetVectorsOf('node-keys'))('key of a node: $id', ({ columns: [service, node, bytes = ''] }) => {
    const key = { kind: 'node', service: textOf(service), node: textOf(node) } as const
    expect(hex(encodeStoreKey(key))).toBe(bytes)
    expect(decodeStoreKey(unhex(bytes))).toStrictEqual(key)
  })

  it.each(fleetVectorsOf('store-leases'))('lease: $id', ({ columns: [ttl, at = '', owner, epoch, bytes = ''] }) => {
    const row = { ttlMs: Number(ttl), writtenAt: BigInt(at), owner: textOf(owner), epoch: optional(epoch, BigInt) }
    expect(hex(encodeLeaseRow(row))).toBe(bytes)
    expect(decodeLeaseRow(unhex(bytes))).toStrictEqual(row)
  })

  it.each(fleetVectorsOf('store-nodes'))('node: $id', ({ columns: [ttl, at = '', address, list, bytes = ''] }) => {
    const groups = list ? list.split(';').map(textOf) : []
    const row = { ttlMs: Number(ttl), writtenAt: BigInt(at), address: textOf(address), groups }
    expect(hex(encodeNodeRow(row))).toBe(bytes)
    expect(decodeNodeRow(unhex(bytes))).toStrictEqual(row)
  })

  it('skips the keys of fleets', () => {
    for (const { columns } of fleetVectorsOf('fleet-keys'))
      expect(decodeStoreKey(unhex(columns[3] ?? '')).kind).toBe('unknown')
  })
})

const rewrite = {
  request: (bytes: Uint8Array) => encodeRequestRow(decodeRequestRow(bytes)),
  load: (bytes: Uint8Array) => encodeLoadRow(decodeLoadRow(bytes)),
  'store-lease': (bytes: Uint8Array) => encodeLeaseRow(decodeLeaseRow(bytes)),
  'store-node': (bytes: Uint8Array) => encodeNodeRow(decodeNodeRow(bytes)),
  member: (bytes: Uint8Array) => encodeMemberRow(decodeMemberRow(bytes)),
  entity: (bytes: Uint8Array) => encodeEntityRow(decodeEntityRow(bytes)),
}

describe('rows with fields that are unknown or say the default, written anew', () => {
  it.each(fleetVectorsOf('fleet-rewritten'))('$id', ({ columns: [thing, bytes = '', rewritten] }) => {
    expect(bytes).not.toBe(rewritten)
    expect(hex(rewrite[thing as keyof typeof rewrite](unhex(bytes)))).toBe(rewritten)
  })
})

/** What our messages say for each reason; the file holds the words that all implementations share. */
const saysReason: Readonly<Record<string, RegExp>> = {
  truncated: /: truncated, \d+ bytes are needed/,
  'trailing-bytes': /: trailing bytes, \d+ of them/,
  'unknown-version': /: unknown version -?\d+/,
  'unknown-state': /: unknown state -?\d+/,
  'negative-length': /: negative length -\d+/,
  'negative-count': /: negative count -\d+/,
  'empty-name': /: empty name/,
  'overlong-name': /: overlong name of \d+ bytes/,
  'overlong-text': /: overlong text of \d+ bytes/,
  'invalid-utf8': /: invalid UTF-8/,
  slash: /: a slash in the name of a fleet/,
  'too-small': /: -?\d+ is below -?\d+/,
  'owner-and-session': /: (an owner with session -\d+|session -?\d+ without an owner)/,
  'tag-order': /: tag -?\d+ after -?\d+/,
  'set-twice': /: set ".*" for the second time/,
}

const decoders = {
  key: decodeFleetKey,
  member: decodeMemberRow,
  entity: decodeEntityRow,
  load: decodeLoadRow,
  request: decodeRequestRow,
  'store-key': decodeStoreKey,
  'store-lease': decodeLeaseRow,
  'store-node': decodeNodeRow,
}

describe('malformed bytes', () => {
  const vectors = fleetVectorsOf('fleet-malformed')

  it.each(vectors)('$id', ({ columns: [thing, bytes = '', part, offset, reason = ''] }) => {
    let thrown: unknown
    try {
      decoders[thing as keyof typeof decoders](unhex(bytes))
    } catch (error) {
      thrown = error
    }
    if (!isCoordinationError(thrown, 'FORMAT')) throw thrown ?? new Error('these bytes were accepted')
    expect({ part: thrown.part, offset: thrown.offset }).toStrictEqual({ part, offset: Number(offset) })
    expect(thrown.message).toMatch(saysReason[reason] ?? `no message is known for ${reason}`)
  })

  it('have every reason', () => {
    expect([...new Set(vectors.map(({ columns }) => columns[4]))].sort()).toStrictEqual(Object.keys(saysReason).sort())
  })
})
