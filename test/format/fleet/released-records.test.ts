/** Bytes that release 0.7.0 stores, and that no golden vector covers. Later releases must read them, so change none. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../src/format/bytes.js'
import { decodeAttempts, encodeAttempts } from '../../../src/format/fleet/attempts.js'
import { decodeCommand, encodeCommand } from '../../../src/format/fleet/command.js'
import { decodeFeedRecord, encodeFeedRecord } from '../../../src/format/fleet/feed-records.js'
import { decodeStateHeader, encodeStateHeader } from '../../../src/format/fleet/state.js'

test.each([
  ['"postponed":{"count":2,"until":1767225600000}', { postponed: { count: 2, until: 1_767_225_600_000 } }],
  ['"postponed":{"count":1,"until":null}', { postponed: { count: 1, until: Number.POSITIVE_INFINITY } }],
  ['"postponed":{"count":3},"cutOff":1', { postponed: { count: 3 }, cutOff: 1 }],
])('attempts with %s', (fields, more) => {
  const text = `{"version":0,"failures":2,"caused":1,"deaths":0,"unfinished":0,${fields}}`
  const attempts = { failures: 2, caused: 1, deaths: 0, unfinished: 0, ...more }
  expect(decodeAttempts(utf8(text))).toEqual(attempts)
  expect(encodeAttempts(attempts)).toBe(text)
})

test.each([
  ['{"version":0,"kind":"retry"}', { kind: 'retry' }],
  ['{"version":0,"kind":"wake","term":"17","runs":4}', { kind: 'wake', term: '17', runs: 4 }],
  ['{"version":0,"kind":"set","digest":"c0ffee","state":{"n":1}}', { kind: 'set', digest: 'c0ffee', state: { n: 1 } }],
] as const)('the command %s', (text, command) => {
  expect(decodeCommand(utf8(text))).toEqual(command)
  expect(encodeCommand(command)).toBe(text)
})

test.each([
  ['/source/orders', '{"version":0,"groupId":"g"}', { kind: 'source', topic: 'orders', groupId: 'g' }],
  [
    '/start/3/orders',
    '{"version":0,"partitions":12}',
    { kind: 'start', topic: 'orders', partition: 3, partitions: 12 },
  ],
] as const)('the record %s of a feed', (key, value, record) => {
  expect(decodeFeedRecord(utf8(key), utf8(value))).toEqual(record)
  expect(encodeFeedRecord(record)).toEqual({ key: utf8(key), value: utf8(value) })
})

test("a state's header with the summary of its calls", () => {
  const text = '{"version":0,"first":0,"next":2,"ids":[],"calls":[1767225600000,7,900]}'
  const header = { first: 0, next: 2, ids: [], summary: { deadline: 1_767_225_600_000, count: 7, characters: 900 } }
  expect(decodeStateHeader(utf8(text))).toEqual(header)
  expect(encodeStateHeader(header)).toBe(text)
})
