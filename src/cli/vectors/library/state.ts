/** Checks this library against the vectors of durable state, of ownership by partition, and of erasure. */

import { Erasures } from '../../../fleet/durable/store/erasures.js'
import { emptyFleetFold, ownerOf, takeRecord } from '../../../fleet/log/fleet-view.js'
import { partitionOf, rowNameOf } from '../../../fleet/log/partitions.js'
import { utf8, utf8Text } from '../../../format/bytes.js'
import { Canaries } from '../../../format/fleet/canary.js'
import { hasLapsed, parseReceiptKey, receiptKey } from '../../../format/fleet/erasure.js'
import { decodeFleetKey, encodeFleetKey } from '../../../format/fleet/key.js'
import { decodeMemberRow, encodeMemberRow } from '../../../format/fleet/member.js'
import { type EntityName, type FleetName, partitionShard } from '../../../format/fleet/names.js'
import { decodeRequestRow, encodeRequestRow } from '../../../format/fleet/request.js'
import {
  decodeIdsRecord,
  decodeLayout,
  decodeStateHeader,
  encodeIdsRecord,
  encodeLayout,
  encodeStateHeader,
  fingerprintDigest,
  idsKey,
  placementKey,
  placementValue,
  type StateHeader,
  type StoredIds,
} from '../../../format/fleet/state.js'
import { keyPartition } from '../../../format/partition.js'
import { bothWays, type Checks, type Fields, refuses, same, unhex } from './check.js'
import { checkLayoutLog, type KeysAndValues, settledRecord } from './logs.js'

const decoders = { partitions: decodeLayout, headers: decodeStateHeader, records: decodeIdsRecord }

type Names = { readonly fleet: FleetName; readonly entity: EntityName }

export const stateChecks: Checks = {
  places({ entity, partitions, number, ...wanted }: Names & Fields<'idsKey', 'partitions' | 'partition' | 'number'>) {
    same([keyPartition(Buffer.from(entity), partitions), idsKey(entity, number)], [wanted.partition, wanted.idsKey])
  },
  partitions: ({ partitions, text }: Fields<'text', 'partitions'>) =>
    bothWays(encodeLayout, decodeLayout, { partitions, isByPartition: false }, text),
  headers: ({ fields, text }: { fields: StateHeader; text: string }) =>
    bothWays(encodeStateHeader, decodeStateHeader, fields, text),
  records: ({ ids, clocks, text }: StoredIds & Fields<'text'>) =>
    bothWays(encodeIdsRecord, decodeIdsRecord, { ids, clocks }, text),
  fingerprints: ({ text, digest }: Fields<'text' | 'digest'>) => same(fingerprintDigest(text), digest),
  invalid: ({ thing, text }: { thing: keyof typeof decoders; text: string }) => refuses(decoders[thing], text),
}

const plainMember = {
  isGone: false,
  isJoined: true,
  isDraining: false,
  isSaturated: false,
  weight: 1,
  protocolLevel: 0,
}

export const partitionChecks: Checks = {
  marks: ({ key, text }: Fields<'key' | 'text'>) => same([placementKey, placementValue], [key, text]),
  layouts: ({ ownedBy, partitions, text }: Fields<'ownedBy' | 'text', 'partitions'>) =>
    bothWays(encodeLayout, decodeLayout, { partitions, isByPartition: ownedBy === 'partition' }, text),
  invalid: ({ text }: Fields<'text'>) => refuses(decodeLayout, text),
  logs: checkLayoutLog,
  shards({ fleet, entity, partitions, shard, key }: Names & Fields<'shard' | 'key', 'partitions'>) {
    const found = partitionShard(partitionOf(entity, partitions))
    same([found, encodeFleetKey({ kind: 'entity', fleet, entity: found })], [shard, key])
  },
  members({
    session,
    shardSets,
    readyPartitions,
    hex,
  }: Fields<'session' | 'hex'> & { shardSets: [string, number][]; readyPartitions: number[] }) {
    const row = { ...plainMember, session: BigInt(session), shardSets: new Map(shardSets), readyPartitions }
    bothWays(encodeMemberRow, (bytes) => ({ readyPartitions: [], ...decodeMemberRow(bytes) }), row, unhex(hex))
  },
  rewritten: ({ hex, rewritten }: Fields<'hex' | 'rewritten'>) =>
    same(encodeMemberRow(decodeMemberRow(unhex(hex))), rewritten),
  shapes({ hex, shape, rewritten }: Fields<'hex' | 'rewritten', 'shape'>) {
    const row = decodeMemberRow(unhex(hex))
    same([row.shape, encodeMemberRow({ ...row, shape })], [shape || undefined, rewritten])
  },
  malformed: (vector: Fields<'hex' | 'part', 'offset'>) => refuses(decodeMemberRow, unhex(vector.hex), vector),
  owners({
    fleet,
    entity,
    records,
    row,
    owner,
    term,
  }: Names & Fields<'row' | 'owner' | 'term'> & { records: KeysAndValues }) {
    const fold = emptyFleetFold(fleet)
    for (const [offset, [key, hex]] of records.entries())
      takeRecord(fold, settledRecord(offset, unhex(key), hex === null ? null : unhex(hex)))
    const name = rowNameOf(fold, entity)
    const found = ownerOf(fold, name)
    same([name, found?.member ?? null, found?.term.toString() ?? null], [row, owner, term])
  },
}

interface CanaryVector {
  readonly topicId: string
  readonly records: readonly [offset: number, key: string, value: string | null][]
  readonly survivors: readonly string[]
  readonly position: number
  readonly batch: readonly [key: string, value: string | null][] | null
}

export const erasureChecks: Checks = {
  canaries({ topicId, records, survivors, position, batch }: CanaryVector) {
    const canaries = new Canaries(topicId)
    for (const [offset, key, value] of records) {
      canaries.take({ offset: BigInt(offset), key: utf8(key), value: value === null ? null : utf8(value) })
    }
    const denied = canaries.survivors.map(({ key }) => key)
    same(denied, survivors)
    const next = canaries
      .replacement(BigInt(position))
      .map(({ key, value }) => [utf8Text(key), value && utf8Text(value)])
    if (batch !== null) same(next, batch)
  },
  requests({
    fleet,
    entity,
    id,
    key,
    value,
    receipt,
    withMessages,
  }: Names & Fields<'id' | 'key' | 'value' | 'receipt'> & { withMessages: boolean }) {
    const [subject, row] = [BigInt(id), decodeRequestRow(unhex(value))]
    bothWays(encodeFleetKey, decodeFleetKey, { kind: 'forget', fleet, entity }, unhex(key))
    same(
      [encodeRequestRow({ subject, withMessages }), row.subject, row.withMessages === true],
      [value, subject, withMessages],
    )
    bothWays(receiptKey, parseReceiptKey, subject, receipt)
  },
  ignored: ({ key }: Fields<'key'>) => same(parseReceiptKey(Buffer.from(key)), undefined),
  lapses({ appendTime, now, ...wanted }: { appendTime: number; now: number; hasLapsed: boolean }) {
    same(hasLapsed({ id: 0n, withMessages: false, askedAt: appendTime }, now), wanted.hasLapsed)
  },
  rolls({
    records,
    segmentMs,
    needsRoll,
  }: {
    records: [number, string, boolean][]
    segmentMs: number
    needsRoll: boolean
  }) {
    const erasures = new Erasures()
    for (const [at, key, isTombstone] of records) {
      if (isTombstone) erasures.takeTombstone(Buffer.from(key), at)
      erasures.trackAppend(at)
    }
    same(erasures.needsRoll(segmentMs), needsRoll)
  },
}
