/** The codec of positions against its golden vectors. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { decodeFleetKey } from '../../src/format/fleet/key.js'
import { decodeNotesKey } from '../../src/format/notes/key.js'
import * as codec from '../../src/format/position.js'
import { projectPath } from '../support/project-root.js'

const { keys, values } = JSON.parse(
  readFileSync(projectPath('golden-vectors', 'positions-v0', 'vectors.json'), 'utf8'),
  (name, value) => (name === 'offset' ? BigInt(value) : value),
) as { keys: { fields: codec.PositionKey; hex: string }[]; values: { fields: codec.PositionRow; hex: string }[] }

test.each(keys)('the key $hex holds in both directions, and other readers skip it', ({ fields, hex }) => {
  const bytes = Buffer.from(hex, 'hex')
  expect(Buffer.from(codec.encodePositionKey(fields))).toEqual(bytes)
  expect(codec.decodePositionKey(bytes)).toEqual(fields)
  expect([decodeNotesKey(bytes), decodeFleetKey(bytes)]).toEqual([undefined, { kind: 'unknown', number: 9 }])
})

test.each(values)('the value $hex holds in both directions', ({ fields, hex }) => {
  expect(Buffer.from(codec.encodePositionRow(fields)).toString('hex')).toBe(hex)
  expect(codec.decodePositionRow(Buffer.from(hex, 'hex'))).toEqual(fields)
})

test('a landmark is stored only in place of a topic id', () => {
  const row = { offset: 8n, leaderEpoch: 0, landmark: { lastOffset: 7n, producerId: -1n, maxTimestamp: 5n } }
  const bytes = codec.encodePositionRow({ ...row, topicId: undefined })
  expect(Buffer.from(bytes).toString('hex')).toBe('00000000000000000008000000000000000100000006373a2d313a35')
  expect(codec.decodePositionRow(bytes)).toEqual(row)
  expect(codec.decodePositionRow(codec.encodePositionRow({ ...row, topicId: 'id' })).landmark).toBeUndefined()
})

test('the partition count is tag 1', () => {
  const row = { offset: 8n, leaderEpoch: 0, topicId: undefined, firstPartitions: 3 }
  const bytes = codec.encodePositionRow(row)
  expect(Buffer.from(bytes).toString('hex')).toBe('0000000000000000000800000000000000010001000400000003')
  expect(codec.decodePositionRow(bytes)).toEqual(row)
})
