/** The codec of positions against its golden vectors. */
import { expect, test } from 'vitest'
import * as codec from '../../src/format/position.js'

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
