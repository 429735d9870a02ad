/**
 * The codecs of the fleet's topic: round trips, and decoders that are total. That the bytes are the right ones is what the golden vectors prove.
 */

import fc from 'fast-check'
import { describe, expect, it, vi } from 'vitest'
import type { EntityRow } from '../../../src/format/fleet/entity.js'
import { decodeEntityRow, encodeEntityRow } from '../../../src/format/fleet/entity.js'
import type { FleetKey } from '../../../src/format/fleet/key.js'
import { decodeFleetKey, decodeKeyFor, encodeFleetKey, knownFleet } from '../../../src/format/fleet/key.js'
import type { MemberRow } from '../../../src/format/fleet/member.js'
import { decodeMemberRow, encodeMemberRow } from '../../../src/format/fleet/member.js'
import { parseEntityName, parseFleetName, shardName } from '../../../src/format/fleet/names.js'
import type { StoreKey } from '../../../src/format/fleet/store-key.js'
import { decodeStoreKey, encodeStoreKey } from '../../../src/format/fleet/store-key.js'
import type { LeaseRow, NodeRow } from '../../../src/format/fleet/store-rows.js'
import { decodeLeaseRow, decodeNodeRow, encodeLeaseRow, encodeNodeRow } from '../../../src/format/fleet/store-rows.js'
import { parseMemberId } from '../../../src/format/names.js'
import { decoded } from '../../../src/topics/table/rows.js'
import { rounds } from '../../support/form.js'
import { checkRefusal } from '../refusal.js'

// The long form runs ten times as often.
vi.setConfig({ testTimeout: 600_000 })

const name = fc.string({ unit: 'binary', minLength: 1, maxLength: 25 })
const member = name.map(parseMemberId)
const fleet = name.filter((text) => !text.includes('/')).map(parseFleetName)
const offset = fc.bigInt({ min: 0n, max: 2n ** 63n - 1n })
const text = fc.option(fc.string({ unit: 'binary', maxLength: 40 }), { nil: undefined })
const positive = fc.integer({ min: 1, max: 2 ** 31 - 1 })
const plain = { noNullPrototype: true } as const

const keys: fc.Arbitrary<FleetKey> = fc.oneof(
  fc.record({ kind: fc.constant('member' as const), fleet, member }, plain),
  fc
    .tuple(
      fleet,
      name.filter((one) => !one.startsWith('/')),
    )
    .map(([of, one]) => ({ kind: 'entity', fleet: of, entity: parseEntityName(of, one) }) as const),
  fc
    .tuple(fleet, name, fc.nat())
    .map(([of, set, shard]) => ({ kind: 'entity', fleet: of, entity: shardName(of, set, shard) }) as const),
)

const members: fc.Arbitrary<MemberRow> = fc.record(
  {
    session: fc.option(offset, { nil: undefined }),
    isGone: fc.boolean(),
    address: text,
    location: text,
    weight: fc.oneof(
      fc.constant(1),
      positive.map((steps) => steps / 1000),
    ),
    programVersion: text,
    protocolLevel: fc.oneof(fc.constant(0), fc.nat({ max: 32767 })),
    isJoined: fc.boolean(),
    isDraining: fc.boolean(),
    isSaturated: fc.boolean(),
    shardSets: fc.array(fc.tuple(name, positive), { maxLength: 3 }).map((sets) => new Map(sets)),
  },
  plain,
)

const entities: fc.Arbitrary<EntityRow> = fc.record(
  {
    owner: fc.option(fc.record({ member, session: offset }, plain), { nil: undefined }),
    since: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    term: fc.option(offset, { nil: undefined }),
    lastMember: fc.option(member, { nil: undefined }),
    isClean: fc.boolean(),
    note: text,
    reason: fc.constantFrom('placement', 'load', 'drain', 'operator', 'share', 'blocked', undefined),
  },
  plain,
)

/** One codec as the tests below need it, with the parts that its errors may name. */
interface Codec<T> {
  readonly thing: string
  readonly parts: readonly string[]
  readonly values: fc.Arbitrary<T>
  readonly encode: (value: T) => Uint8Array
  readonly decode: (bytes: Uint8Array) => T | { readonly kind: 'unknown' }
}

function suite<T>({ thing, parts, values, encode, decode }: Codec<T>): void {
  const encodings = values.map(encode)

  /** What a decoder makes of any bytes: a value that can be written and read again, or a refusal that says where. */
  function outcome(bytes: Uint8Array): 'read' | 'refused' | 'unknown' {
    let value: T | { readonly kind: 'unknown' }
    try {
      value = decode(bytes)
    } catch (error) {
      checkRefusal(error, thing, parts, bytes)
      return 'refused'
    }
    if (isUnknown(value)) return 'unknown'
    expect(decode(encode(value))).toStrictEqual(value)
    return 'read'
  }

  describe(`the codec of a ${thing}`, () => {
    it('reads what it wrote', () => {
      fc.assert(
        fc.property(values, (value) => {
          expect(decode(encode(value))).toStrictEqual(value)
        }),
        { numRuns: rounds(100, 2_000) },
      )
    })

    it('is total over random bytes behind a true beginning', () => {
      const bytes = fc
        .tuple(encodings, fc.nat(), fc.uint8Array({ maxLength: 40 }))
        .map(([sound, cut, tail]) => Uint8Array.from([...sound.subarray(0, cut % (sound.length + 1)), ...tail]))
      fc.assert(
        fc.property(bytes, (mutated) => {
          outcome(mutated)
        }),
        { numRuns: rounds(500, 20_000) },
      )
    })

    it('is total over sound bytes with one changed', () => {
      const seen = new Set<string>()
      fc.assert(
        fc.property(encodings, fc.nat(), fc.integer({ min: 1, max: 255 }), (sound, place, change) => {
          const mutated = Uint8Array.from(sound)
          const at = place % mutated.length
          mutated[at] = (mutated[at] ?? 0) ^ change
          seen.add(outcome(mutated))
        }),
        { numRuns: rounds(500, 20_000) },
      )
      expect(seen).toContain('read')
      expect(seen).toContain('refused')
    })

    it('refuses every prefix of sound bytes, and any byte behind them', () => {
      fc.assert(
        fc.property(encodings, fc.nat({ max: 255 }), (sound, extra) => {
          for (let size = 0; size < sound.length; size++) expect(outcome(sound.subarray(0, size))).toBe('refused')
          expect(outcome(Uint8Array.from([...sound, extra]))).toBe('refused')
        }),
        { numRuns: rounds(5, 500) },
      )
    })

    it('reads the part of a larger memory that it is given, and no more', () => {
      fc.assert(
        fc.property(encodings, fc.uint8Array({ maxLength: 9 }), (sound, around) => {
          const memory = Uint8Array.from([...around, ...sound, ...around])
          expect(decode(memory.subarray(around.length, around.length + sound.length))).toStrictEqual(decode(sound))
        }),
        { numRuns: rounds(100, 1_000) },
      )
    })
  })
}

function isUnknown(value: unknown): value is { readonly kind: 'unknown' } {
  return typeof value === 'object' && value !== null && 'kind' in value && value.kind === 'unknown'
}

suite({
  thing: 'key',
  parts: ['version', 'kind', 'fleet', 'name', 'end'],
  values: keys,
  encode: encodeFleetKey,
  decode: decodeFleetKey,
})

it('reads a key for a known fleet as for any other, also a damaged one', () => {
  fc.assert(
    fc.property(keys, fc.nat(), fc.nat({ max: 255 }), (key, place, byte) => {
      const sound = encodeFleetKey(key)
      const at = place % sound.length
      const asKnown = (bytes: Uint8Array) => decodeKeyFor(knownFleet(key.fleet), bytes)
      for (const bytes of [sound, sound.with(at, byte), sound.subarray(0, at), Uint8Array.of(...sound, byte)]) {
        expect(decoded(bytes, asKnown)).toEqual(decoded(bytes, decodeFleetKey))
      }
    }),
    { numRuns: rounds(200, 5_000) },
  )
})

suite({
  thing: 'member',
  parts: [
    'version',
    'session',
    'state',
    'tags',
    'end',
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
  ],
  values: members,
  encode: encodeMemberRow,
  decode: decodeMemberRow,
})

suite({
  thing: 'entity',
  parts: ['version', 'owner', 'session', 'since', 'tags', 'end', 'last_member', 'clean', 'note', 'reason', 'term'],
  values: entities,
  encode: encodeEntityRow,
  decode: decodeEntityRow,
})

suite<StoreKey>({
  thing: 'store-key',
  parts: ['version', 'kind', 'group', 'partition', 'service', 'node', 'end'],
  values: fc.oneof(
    fc.record({ kind: fc.constant('lease' as const), group: name, partition: fc.nat() }, plain),
    fc.record({ kind: fc.constant('node' as const), service: name, node: name }, plain),
  ),
  encode: encodeStoreKey,
  decode: decodeStoreKey,
})

suite<LeaseRow>({
  thing: 'store-lease',
  parts: ['version', 'ttl', 'written_at', 'owner', 'tags', 'epoch', 'end'],
  values: fc.record(
    { ttlMs: positive, writtenAt: offset, owner: name, epoch: fc.option(offset, { nil: undefined }) },
    plain,
  ),
  encode: encodeLeaseRow,
  decode: decodeLeaseRow,
})

suite<NodeRow>({
  thing: 'store-node',
  parts: ['version', 'ttl', 'written_at', 'address', 'tags', 'groups', 'end'],
  values: fc.record(
    { ttlMs: positive, writtenAt: offset, address: name, groups: fc.array(name, { maxLength: 3 }) },
    plain,
  ),
  encode: encodeNodeRow,
  decode: decodeNodeRow,
})

describe('encoders refuse what no decoder would read', () => {
  const member: MemberRow = {
    isGone: false,
    weight: 1,
    protocolLevel: 0,
    isJoined: true,
    isDraining: false,
    isSaturated: false,
    shardSets: new Map(),
  }
  const entity: EntityRow = { since: 0n, isClean: false }
  const node = parseMemberId('node-1')

  it.each<[string, () => unknown, string, string]>([
    ['a session below 0', () => encodeMemberRow({ ...member, session: -1n }), 'session', 'session -1 is not an offset'],
    ['a weight of 0', () => encodeMemberRow({ ...member, weight: 0 }), 'weight', 'weight 0 is out of range; use 0.001'],
    ['no number', () => encodeMemberRow({ ...member, weight: Number.NaN }), 'weight', 'weight NaN is out of range'],
    ['a high level', () => encodeMemberRow({ ...member, protocolLevel: 32768 }), 'protocolLevel', 'from 0 to 32767'],
    [
      'a long address',
      () => encodeMemberRow({ ...member, address: 'a'.repeat(513) }),
      'address',
      'is 513 bytes long; use at most 512 bytes',
    ],
    [
      'an empty set of shards',
      () => encodeMemberRow({ ...member, shardSets: new Map([['mail', 0]]) }),
      'shards',
      'shards 0 is out of range',
    ],
    [
      'too many sets of shards',
      () =>
        encodeMemberRow({
          ...member,
          shardSets: new Map(Array.from({ length: 129 }, (_, at) => [`${at}`.padStart(249, '0'), 1])),
        }),
      'set',
      'the names of 129 shard sets take 32895 bytes',
    ],
    [
      'an owner without a session',
      () => encodeEntityRow({ ...entity, owner: { member: node, session: -1n } }),
      'session',
      'session -1 is not an offset',
    ],
    ['a time above int64', () => encodeEntityRow({ ...entity, since: 2n ** 63n }), 'since', 'signed 64-bit'],
    ['a term below 0', () => encodeEntityRow({ ...entity, term: -1n }), 'term', 'term -1 is not an offset'],
    [
      'a note that is no text',
      () => encodeEntityRow({ ...entity, note: '\ud83d' }),
      'note',
      'note "\\ud83d" has a lone surrogate',
    ],
  ])('%s', (_what, encode, option, message) => {
    let thrown: unknown
    try {
      encode()
    } catch (error) {
      thrown = error
    }
    expect(thrown).toMatchObject({ code: 'CONFIG', option, message: expect.stringContaining(message) })
  })
})
