/** A Fetch that needs only keys, or some records, gets what a whole decoding would give for them. */
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { FetchedRecord, RecordSelection } from '../../../src/kafka/requests/record-types.js'
import { decodeBatches, encodeBatch } from '../../../src/kafka/wire/bytes/record-batch.js'

const bytes = fc.option(fc.uint8Array({ maxLength: 200 }))
const wholeKey = Buffer.from('/received')
const record = fc.record({
  key: fc.oneof(bytes, fc.constant(wholeKey)),
  value: bytes,
  headers: fc.array(fc.tuple(fc.string(), bytes), { maxLength: 3 }),
  timestamp: fc.bigInt(0n, 2n ** 40n),
})

test('decoding only keys or selected offsets agrees with a full decoding, for any log', () => {
  const batches = fc.array(fc.array(record, { minLength: 1, maxLength: 8 }), { maxLength: 5 })
  fc.assert(
    fc.property(batches, fc.uniqueArray(fc.bigInt(0n, 50n)), (lists, offsets) => {
      const log = Buffer.concat(
        lists.map((records, index) => {
          const batch = encodeBatch({ producerId: 1n, producerEpoch: 0, baseSequence: 0, transactional: true, records })
          batch.writeBigInt64BE(BigInt(10 * index))
          return Buffer.from(batch)
        }),
      )
      const read = (needs?: RecordSelection): FetchedRecord[] =>
        decodeBatches(log, { bytes: 0 }, needs).flatMap(({ records }) => records)
      const keyOf = ({ offset, key, value }: FetchedRecord): unknown => [offset, key, value === null]
      const keys = read({ keysAndValuesOf: [wholeKey.toString()] })
      const isWhole = ({ key }: FetchedRecord): boolean =>
        key !== null && wholeKey.equals(key.subarray(0, wholeKey.length))
      expect(keys.map(keyOf)).toEqual(read().map(keyOf))
      expect(keys.map(({ value }) => value?.length)).toEqual(
        read().map((one) => (isWhole(one) || one.value === null ? one.value?.length : 0)),
      )
      expect(read(offsets.toSorted((a, b) => Number(a - b)))).toEqual(
        read().filter(({ offset }) => offsets.includes(offset)),
      )
    }),
  )
})
