/** Record batches as `fast-check` draws them: what every reader and writer of batches is held to. */
import fc from 'fast-check'
import type { ProducedBatch, ProducedRecord, RecordHeader } from '../../src/kafka/requests/record-types.js'

export const int64: fc.Arbitrary<bigint> = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })

/** Bytes of a key, a value or a header, none included. */
export const bytes: fc.Arbitrary<Uint8Array | null> = fc.option(fc.uint8Array({ maxLength: 300 }))

/** Batches whose records have timestamps and bytes of that kind. */
export function batchOf(
  timestamp: fc.Arbitrary<bigint>,
  content: fc.Arbitrary<Uint8Array | null>,
): fc.Arbitrary<ProducedBatch> {
  const header: fc.Arbitrary<RecordHeader> = fc.tuple(fc.string({ unit: 'grapheme' }), content)
  const record: fc.Arbitrary<ProducedRecord> = fc.record({
    key: content,
    value: content,
    headers: fc.array(header, { maxLength: 4 }),
    timestamp,
  })
  return fc.record({
    producerId: int64,
    producerEpoch: fc.integer({ min: -1, max: 32767 }),
    baseSequence: fc.integer({ min: -1, max: 2 ** 31 - 1 }),
    transactional: fc.boolean(),
    records: fc.array(record, { minLength: 1, maxLength: 8 }),
  })
}
