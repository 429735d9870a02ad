/** What the rows of a fleet mean, and that no reader knows anything else than another. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { FleetFold } from '../../../src/fleet/log/fleet-view.js'
import {
  emptyFleetFold,
  forgetTombstones,
  newestOffsetOf,
  ownerOf,
  sessionOf,
  takeRecord,
} from '../../../src/fleet/log/fleet-view.js'
import { encodeEntityRow } from '../../../src/format/fleet/entity.js'
import type { FleetKey } from '../../../src/format/fleet/key.js'
import { encodeFleetKey } from '../../../src/format/fleet/key.js'
import { encodeMemberRow } from '../../../src/format/fleet/member.js'
import { parseEntityName, parseFleetName } from '../../../src/format/fleet/names.js'
import { parseMemberId } from '../../../src/format/names.js'
import type { SettledRecord } from '../../../src/topics/read/markers.js'

const fleet = parseFleetName('tenants')
const entity = parseEntityName(fleet, 'acme')
const member = parseMemberId('m')
const entityKey: FleetKey = { kind: 'entity', fleet, entity }
const memberKey: FleetKey = { kind: 'member', fleet, member }

function settled(
  offset: bigint,
  key: FleetKey | Uint8Array,
  value: Uint8Array | null,
  transactional = true,
): SettledRecord {
  const producer = { transactional, producerId: transactional ? 7n : -1n, producerEpoch: transactional ? 0 : -1 }
  const receipt = { receivedAt: 0, leaderEpoch: 0, appendTime: 0n, headers: [] }
  return { offset, key: key instanceof Uint8Array ? key : encodeFleetKey(key), value, ...producer, ...receipt }
}

const memberValue = (session?: bigint, isGone = false): Uint8Array =>
  encodeMemberRow({
    ...{ session, isGone, weight: 1, protocolLevel: 0, shardSets: new Map() },
    ...{ isJoined: true, isDraining: false, isSaturated: false },
  })

const entityValue = (session: bigint | undefined, term?: bigint): Uint8Array =>
  encodeEntityRow({ owner: session === undefined ? undefined : { member, session }, since: 0n, term, isClean: false })

function folded(...records: readonly SettledRecord[]): FleetFold {
  const fold = emptyFleetFold(fleet)
  for (const record of records) takeRecord(fold, record)
  return fold
}

describe('an entity', () => {
  const joined = settled(3n, memberKey, memberValue())
  const claimed = settled(5n, entityKey, entityValue(3n))

  test('without a row is vacant', () => {
    expect(ownerOf(folded(joined), entity)).toBeUndefined()
  })

  test('belongs to the session that its row names, while the member has that session', () => {
    expect(ownerOf(folded(joined, claimed), entity)).toEqual({ member, session: 3n, term: 5n })
    expect(ownerOf(folded(claimed), entity)).toBeUndefined()
    const rewritten = settled(6n, memberKey, memberValue(3n))
    expect(ownerOf(folded(joined, claimed, rewritten), entity)).toEqual({ member, session: 3n, term: 5n })
    expect(ownerOf(folded(joined, claimed, settled(6n, memberKey, null)), entity)).toBeUndefined()
    expect(ownerOf(folded(joined, claimed, settled(6n, memberKey, memberValue())), entity)).toBeUndefined()
    expect(ownerOf(folded(joined, claimed, settled(6n, memberKey, memberValue(3n, true))), entity)).toBeUndefined()
  })

  test('keeps its term when the owner writes the row again', () => {
    const again = settled(8n, entityKey, entityValue(3n, 5n))
    expect(ownerOf(folded(joined, claimed, again), entity)?.term).toBe(5n)
  })

  test('is vacant after a release, with a row or without', () => {
    for (const value of [null, new Uint8Array(0), entityValue(undefined)]) {
      const fold = folded(joined, claimed, settled(6n, entityKey, value))
      expect(ownerOf(fold, entity)).toBeUndefined()
      expect(newestOffsetOf(fold, entity)).toBe(6n)
    }
  })

  test('has somebody for its owner where the row cannot be read, or that of the member', () => {
    const later = new Uint8Array([0, 1, 0])
    const fold = folded(joined, settled(6n, entityKey, later))
    expect(ownerOf(fold, entity)).toEqual({ member: undefined, session: undefined, term: 6n })
    expect(ownerOf(folded(claimed, settled(6n, memberKey, later)), entity)).toMatchObject({ member, session: 3n })
  })
})

describe('a member', () => {
  test('has the session of its first row, until a tombstone, a new session or its end for good', () => {
    const first = settled(3n, memberKey, memberValue())
    const sessionAfter = (...more: readonly SettledRecord[]) => sessionOf(folded(first, ...more), member)
    expect(sessionAfter()).toBe(3n)
    expect(sessionAfter(settled(9n, memberKey, memberValue(3n)))).toBe(3n)
    expect(sessionAfter(settled(9n, memberKey, memberValue()))).toBe(9n)
    expect(sessionAfter(settled(9n, memberKey, null))).toBeUndefined()
    expect(sessionAfter(settled(9n, memberKey, memberValue(3n, true)))).toBeUndefined()
  })
})

describe('a record', () => {
  const taken = (record: SettledRecord) => takeRecord(folded(settled(5n, entityKey, entityValue(3n))), record)

  test('of another fleet or an unknown kind is skipped', () => {
    const other = parseFleetName('devices')
    expect(taken(settled(6n, { ...entityKey, fleet: other }, null)).kind).toBe('skipped')
    const key = encodeFleetKey(entityKey)
    key[3] = 7
    expect(taken(settled(6n, key, null)).kind).toBe('skipped')
  })

  test('that was written outside a transaction is reported and changes nothing', () => {
    const fold = folded(settled(5n, entityKey, entityValue(3n)))
    expect(takeRecord(fold, settled(6n, entityKey, null, false))).toEqual({
      kind: 'foreign',
      key: entityKey,
      reason: "written outside a transaction, over the row of entity 'acme'",
    })
    expect(newestOffsetOf(fold, entity)).toBe(5n)
  })

  test('that cannot be read is reported with the reason', () => {
    expect(taken(settled(6n, new Uint8Array(0), null))).toMatchObject({ kind: 'unreadable', reason: /key/ })
    const unreadable = { kind: 'unreadable', key: entityKey, reason: expect.stringContaining('version') }
    expect(taken(settled(6n, entityKey, new Uint8Array([0, 9])))).toEqual(unreadable)
  })
})

/** The terms in which the entities are owned. */
function ownersOf(records: readonly SettledRecord[], names: readonly string[]): readonly (bigint | undefined)[] {
  return names.map((name) => ownerOf(folded(...records), parseEntityName(fleet, name))?.term)
}

test('every reader knows the same: of the whole log, of a compacted one, and in whatever order rows settle', () => {
  const names = ['a', 'b', 'c']
  const entities = names.map((name) => ({ ...entityKey, entity: parseEntityName(fleet, name) }))
  const row = fc.oneof(
    {
      weight: 1,
      arbitrary: fc.record({
        key: fc.constant<FleetKey>(memberKey),
        value: fc.constantFrom(null, memberValue(), memberValue(0n), memberValue(1n), memberValue(1n, true)),
      }),
    },
    {
      weight: 5,
      arbitrary: fc.record({
        key: fc.constantFrom<FleetKey>(...entities),
        value: fc.constantFrom(null, entityValue(undefined), entityValue(0n), entityValue(0n), entityValue(1n)),
      }),
    },
  )
  let owned = 0
  const log = fc.array(row, { maxLength: 12 })
  fc.assert(
    fc.property(log, fc.infiniteStream(fc.nat()), (drawn, order) => {
      const rows = [{ key: memberKey, value: memberValue(0n) }, ...drawn]
      const records = rows.map(({ key, value }, offset) => settled(BigInt(offset), key, value))
      const keyOf = (record: SettledRecord) => Buffer.from(record.key ?? []).toString('hex')
      const newest = new Map(records.map((record) => [keyOf(record), record]))
      const ranks = new Map(records.map((record) => [record, order.next().value]))
      const shuffled = records.toSorted((one, next) => Number(ranks.get(one)) - Number(ranks.get(next)))
      const expected = ownersOf(records, names)
      owned += expected.filter((term) => term !== undefined).length
      expect(ownersOf([...newest.values()], names)).toEqual(expected)
      expect(ownersOf(shuffled, names)).toEqual(expected)
    }),
    { numRuns: 300 },
  )
  expect(owned).toBeGreaterThan(30)
})

test('a tombstone is remembered while an older row may still settle, and no longer', () => {
  const fold = folded(settled(9n, entityKey, null))
  forgetTombstones(fold, 9n)
  takeRecord(fold, settled(4n, entityKey, entityValue(undefined)))
  expect(newestOffsetOf(fold, entity)).toBe(9n)
  forgetTombstones(fold, 10n)
  expect(newestOffsetOf(fold, entity)).toBeUndefined()
})
