/** The format of durable state against its golden vectors. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { EntityName } from '../../src/format/fleet/names.js'
import * as codec from '../../src/format/fleet/state.js'
import { keyPartition } from '../../src/format/partition.js'
import { projectPath } from '../support/project-root.js'

const decoders = { partitions: codec.decodeLayout, headers: codec.decodeStateHeader, records: codec.decodeIdsRecord }
const vectors: {
  places: { entity: EntityName; partitions: number; partition: number; idsKey: string; number: number }[]
  partitions: { partitions: number; text: string }[]
  headers: { fields: codec.StateHeader; text: string }[]
  records: (codec.StoredIds & { text: string })[]
  fingerprints: { text: string; digest: string }[]
  invalid: { thing: keyof typeof decoders; text: string }[]
} = JSON.parse(readFileSync(projectPath('golden-vectors', 'state-v0', 'vectors.json'), 'utf8'))

test.each(vectors.places)('the place of $entity', ({ entity, partitions, partition, idsKey, number }) => {
  expect([keyPartition(Buffer.from(entity), partitions), codec.idsKey(entity, number)]).toEqual([partition, idsKey])
})

test.each(vectors.partitions)('the partition count $text', ({ partitions, text }) => {
  const layout = { partitions, isByPartition: false }
  expect([codec.encodeLayout(layout), codec.decodeLayout(Buffer.from(text))]).toEqual([text, layout])
})

test.each(vectors.headers)('the header $text', ({ fields, text }) => {
  expect([codec.encodeStateHeader(fields), codec.decodeStateHeader(Buffer.from(text))]).toEqual([text, fields])
})

test.each(vectors.records)('the id record $text', ({ ids, clocks, text }) => {
  const fields = { ids, clocks }
  expect([codec.encodeIdsRecord(fields), codec.decodeIdsRecord(Buffer.from(text))]).toEqual([text, fields])
})

test.each(vectors.fingerprints)('the digest of the fingerprint $text', ({ text, digest }) => {
  expect(codec.fingerprintDigest(text)).toBe(digest)
})

test.each(vectors.invalid)('$text is refused', ({ thing, text }) => {
  expect(() => decoders[thing](Buffer.from(text))).toThrow(expect.objectContaining({ code: 'FORMAT' }))
})

test('a field of a later release is skipped', () => {
  expect(codec.decodeIdsRecord(Buffer.from('{"version":0,"later":1,"ids":[["a",1,2,"later"]]}')).ids).toEqual([
    { id: 'a', ageMs: 1, answer: '2' },
  ])
})
