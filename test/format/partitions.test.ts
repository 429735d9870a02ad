/** Ownership by partition against its golden vectors. */
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { emptyFleetFold, ownerOf, takeRecord } from '../../src/fleet/log/fleet-view.js'
import { partitionOf, rowNameOf } from '../../src/fleet/log/partitions.js'
import { encodeFleetKey } from '../../src/format/fleet/key.js'
import { decodeMemberRow, encodeMemberRow, type MemberRow } from '../../src/format/fleet/member.js'
import { type EntityName, type FleetName, partitionShard } from '../../src/format/fleet/names.js'
import { decodeLayout, encodeLayout, placementKey, placementValue } from '../../src/format/fleet/state.js'
import { overwrite, pod, stateTopic } from '../fleet/durable/wallets.js'
import { clock, cluster, failure, useCluster } from '../support/memory.js'
import { projectPath } from '../support/project-root.js'

type Records = readonly (readonly [key: string, value: string | null])[]
type Named = { name: string; fleet: FleetName; entity: EntityName }

const vectors: {
  marks: { key: string; text: string }[]
  layouts: { ownedBy: string; partitions: number; text: string }[]
  invalid: { text: string }[]
  logs: { name: string; partitions: number; records: Records; acceptedBy: string | null }[]
  shards: (Named & { partitions: number; shard: string; key: string })[]
  members: { name: string; session: string; shardSets: [string, number][]; readyPartitions: number[]; hex: string }[]
  rewritten: { name: string; hex: string; rewritten: string }[]
  shapes: { name: string; hex: string; shape: number; rewritten: string }[]
  malformed: { name: string; hex: string; part: string; offset: number }[]
  owners: (Named & { records: Records; row: string; owner: string | null; term: string | null })[]
} = JSON.parse(readFileSync(projectPath('golden-vectors', 'partitions-v0', 'vectors.json'), 'utf8'))

const bytesOf = (hex: string): Buffer => Buffer.from(hex, 'hex')
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
const flags = { isGone: false, isJoined: true, isDraining: false, isSaturated: false }
const plainRow: MemberRow = { ...flags, weight: 1, protocolLevel: 0, shardSets: new Map() }

test('the mark of a topic', () => {
  expect(vectors.marks).toMatchObject([{ key: placementKey, text: placementValue }])
})

test.each(vectors.layouts)('the layout $text', ({ ownedBy, partitions, text }) => {
  const layout = { partitions, isByPartition: ownedBy === 'partition' }
  expect([encodeLayout(layout), decodeLayout(Buffer.from(text))]).toEqual([text, layout])
})

test.each(vectors.invalid)('$text is refused', ({ text }) => {
  expect(() => decodeLayout(Buffer.from(text))).toThrow(expect.objectContaining({ code: 'FORMAT' }))
})

test.each(vectors.shards)('the shard of $entity among $partitions', ({ fleet, entity, partitions, shard, key }) => {
  const found = partitionShard(partitionOf(entity, partitions))
  expect([found, hexOf(encodeFleetKey({ kind: 'entity', fleet, entity: found }))]).toEqual([shard, key])
})

test.each(vectors.members)('the member row: $name', ({ session, shardSets, readyPartitions, hex }) => {
  const row = { ...plainRow, session: BigInt(session), shardSets: new Map(shardSets), readyPartitions }
  expect(hexOf(encodeMemberRow(row))).toBe(hex)
  expect({ readyPartitions: [], ...decodeMemberRow(bytesOf(hex)) }).toEqual(row)
})

test('ready partitions in any order give a row that can be read', () => {
  const bytes = encodeMemberRow({ ...plainRow, readyPartitions: [10, 2, 10] })
  expect(decodeMemberRow(bytes).readyPartitions).toEqual([2, 10])
})

test.each([
  [0, '000c000400000000'],
  [258, '000c000400000102'],
])('the progress %d of a read is tag 12', (readProgress, hex) => {
  const bytes = encodeMemberRow({ ...plainRow, readProgress })
  expect(hexOf(bytes)).toMatch(new RegExp(`${hex}$`))
  expect(decodeMemberRow(bytes).readProgress).toBe(readProgress)
})

test.each(vectors.rewritten)('the rewritten row: $name', ({ hex, rewritten }) => {
  expect(hexOf(encodeMemberRow(decodeMemberRow(bytesOf(hex))))).toBe(rewritten)
})

test.each(vectors.shapes)('the shape of a member: $name', ({ hex, shape, rewritten }) => {
  const row = decodeMemberRow(bytesOf(hex))
  expect(row.shape).toBe(shape === 0 ? undefined : shape)
  expect(hexOf(encodeMemberRow({ ...row, shape }))).toBe(rewritten)
})

test.each(vectors.malformed)('the malformed row: $name', ({ hex, part, offset }) => {
  expect(() => decodeMemberRow(bytesOf(hex))).toThrow(expect.objectContaining({ code: 'FORMAT', part, offset }))
})

test.each(vectors.owners)('the owner: $name', ({ fleet, entity, records, row, owner, term }) => {
  const fold = emptyFleetFold(fleet)
  const batch = { transactional: true, producerId: 1n, producerEpoch: 0, leaderEpoch: 0, receivedAt: 0, appendTime: 0n }
  for (const [offset, [key, hex]] of records.entries()) {
    const value = hex === null ? null : bytesOf(hex)
    takeRecord(fold, { ...batch, offset: BigInt(offset), key: bytesOf(key), value, headers: [] })
  }
  const rowName = rowNameOf(fold, entity)
  const found = ownerOf(fold, rowName)
  expect([rowName, found?.member ?? null, found?.term.toString() ?? null]).toEqual([row, owner, term])
})

describe('a state topic', () => {
  useCluster()

  test.each(vectors.logs)('$name: accepted by $acceptedBy', async ({ partitions, records, acceptedBy }) => {
    const configs = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
    cluster.createTopic(stateTopic, { partitions, configs })
    for (const [key, value] of records) await overwrite(key, value, 0)
    for (const way of ['entity', 'partition']) {
      const { fleet } = pod(way, { partitions, fleet: { placement: way === 'entity' ? 'here' : 'partition' } })
      const refusal = expect.objectContaining({ code: 'TOPIC', topic: stateTopic })
      expect(await failure(fleet.join()), way).toEqual(way === acceptedBy ? undefined : refusal)
      await clock.settle(fleet.leave())
    }
  })
})

test('a member publishes the shape that it can load only if that is above the one that it stores', () => {
  const row = { ...decodeMemberRow(bytesOf(vectors.shapes[0]?.hex ?? '')), shape: 1 }
  expect(encodeMemberRow({ ...row, readableShape: 1 })).toEqual(encodeMemberRow(row))
  const bytes = encodeMemberRow({ ...row, readableShape: 258 })
  expect([hexOf(bytes).slice(-16), decodeMemberRow(bytes).readableShape]).toEqual(['0011000400000102', 258])
})
