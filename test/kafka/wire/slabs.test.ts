/** The batches of a large response share memory if their reader keeps no record. */
import { expect, test } from 'vitest'
import { MalformedError, Reader } from '../../../src/kafka/wire/bytes/reader.js'
import { decodeBatches, encodeBatch } from '../../../src/kafka/wire/bytes/record-batch.js'

const needs = { header: 'kept' }
const records = Array.from({ length: 200 }, (_, index) => ({
  key: Buffer.from(`key-${index}`),
  value: Buffer.alloc((index * 7_919) % 20_000, index),
  headers: [['kept', Buffer.from([index])] as const],
  timestamp: 0n,
}))
const producer = { transactional: false, producerId: -1n, producerEpoch: -1, baseSequence: 0 }
const response = (): Buffer => Buffer.concat(records.map((record) => encodeBatch({ ...producer, records: [record] })))

test('records stay intact when the memory of their response is used again', () => {
  const bytes = response()
  const decoded = decodeBatches(bytes, undefined, needs).flatMap((batch) => batch.records)
  bytes.fill(0)
  decodeBatches(response().subarray(0, 500_000), undefined, needs)
  const text = ({ key, value, headers }: Omit<(typeof decoded)[number], 'offset'>): string =>
    [key, value, headers[0]?.[1]].map((part) => Buffer.from(part ?? []).toString('latin1')).join()
  expect(decoded.map(text)).toEqual(records.map(text))
})

test('a wrong checksum is found', () => {
  const bytes = response()
  bytes.writeUInt8(255, bytes.indexOf('key-100'))
  expect(() => decodeBatches(bytes, undefined, needs)).toThrow(/wrong checksum/)
})

test('a view never reaches beyond its buffer into shared memory', () => {
  const part = Buffer.from('secret-part-secret').subarray(7, 11)
  expect(String(new Reader(part).view(4))).toBe('part')
  expect(() => new Reader(part).view(5)).toThrow(MalformedError)
  expect(String(new Reader(part, 0, 9).view(9))).toBe('part')
})
