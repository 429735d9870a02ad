/** Tag 4 of a load row, as `golden-vectors/fleet.md` describes it. */
import { expect, test } from 'vitest'
import { decodeLoadRow, encodeLoadRow, type LoadRow } from '../../../src/format/fleet/load.js'

test('the due messages follow the bytes that release 0.5.0 reads, in a field of their own', () => {
  const released = { pending: 300, overdueMs: 0, lagMs: 0, stuck: 0, stopped: 0, partitions: 2, stuckMessages: [] }
  const messages = { ...released, due: 256, paused: 1, mostDue: [{ entity: 'bob', due: 255 }] }
  const row = { session: 7n, bytes: 0, records: 0, axes: { event_loop: 0, cpu: 0, sends: 0, custom: 0 }, hottest: [] }
  const fieldsOf = (one: LoadRow): string => Buffer.from(encodeLoadRow(one)).subarray(36).toString('hex')
  const field = '0004 001d 0000000000000100 0000000000000001 00000000000000ff 0003626f62'.replaceAll(' ', '')
  expect(fieldsOf({ ...row, messages })).toBe(fieldsOf({ ...row, messages: released }) + field)
  for (const one of [released, messages])
    expect(decodeLoadRow(encodeLoadRow({ ...row, messages: one })).messages).toEqual(one)
})
