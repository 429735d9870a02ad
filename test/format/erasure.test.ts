/** The records of erasure, against the vectors of the Python implementation. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { Erasures } from '../../src/fleet/durable/erasures.js'
import { hasLapsed, parseReceiptKey, receiptKey } from '../../src/format/fleet/erasure.js'
import { decodeFleetKey, encodeFleetKey } from '../../src/format/fleet/key.js'
import { parseEntityName, parseFleetName } from '../../src/format/fleet/names.js'
import { decodeRequestRow, encodeRequestRow } from '../../src/format/fleet/request.js'

const vectors: {
  requests: (Record<'name' | 'fleet' | 'entity' | 'id' | 'key' | 'value' | 'receipt', string> & {
    withMessages: boolean
  })[]
  ignored: { key: string }[]
  lapses: { appendTime: number; now: number; hasLapsed: boolean }[]
  rolls: { name: string; records: [number, string, boolean][]; segmentMs: number; needsRoll: boolean }[]
} = JSON.parse(readFileSync(new URL('../../golden-vectors/erasures-v0/vectors.json', import.meta.url), 'utf8'))

test.each(vectors.requests)('the request $name', ({ id, withMessages, value, receipt, ...given }) => {
  const [fleet, subject] = [parseFleetName(given.fleet), BigInt(id)]
  const key = { kind: 'forget', fleet, entity: parseEntityName(fleet, given.entity) } as const
  const encoded = [encodeFleetKey(key), encodeRequestRow({ subject, withMessages })]
  expect(encoded.map((bytes) => Buffer.from(bytes).toString('hex'))).toEqual([given.key, value])
  expect(decodeFleetKey(Buffer.from(given.key, 'hex'))).toEqual(key)
  const row = decodeRequestRow(Buffer.from(value, 'hex'))
  expect([row.subject, row.withMessages === true]).toEqual([subject, withMessages])
  expect([receiptKey(subject), parseReceiptKey(Buffer.from(receipt))]).toEqual([receipt, subject])
})

test.each(vectors.ignored)('$key is no receipt', ({ key }) => {
  expect(parseReceiptKey(Buffer.from(key))).toBeUndefined()
})

test.each(vectors.lapses)('at $now a request has lapsed: $hasLapsed', ({ appendTime, now, hasLapsed: wanted }) => {
  expect(hasLapsed({ id: 0n, withMessages: false, askedAt: appendTime }, now)).toBe(wanted)
})

test.each(vectors.rolls)('after $name a roll is needed: $needsRoll', ({ records, segmentMs, needsRoll }) => {
  const erasures = new Erasures()
  for (const [at, key, isTombstone] of records) {
    if (isTombstone) erasures.takeTombstone(Buffer.from(key), at)
    erasures.noteAppend(at)
  }
  expect(erasures.needsRoll(segmentMs)).toBe(needsRoll)
})
