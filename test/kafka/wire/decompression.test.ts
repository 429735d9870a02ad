/** Packed batches that cannot be read. `test/consumer/shards` has each codec as a real broker writes it. */
import { expect, test } from 'vitest'
import { decompress } from '../../../src/kafka/wire/bytes/decompression.js'
import { encodedBatches } from '../../../src/kafka/wire/bytes/encoded-batches.js'
import { encodeBatch, sealBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { headerLength } from '../../../src/kafka/wire/bytes/record-buffer.js'
import { batchOf, recordsOf } from '../../system/hostile-bytes/batches.js'

test('a wrong checksum fails only its own batch, when that batch is decoded', async () => {
  const records = [{ key: null, value: Buffer.from('order'), headers: [], timestamp: 7n }]
  const whole = encodeBatch({ producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false, records })
  const damaged = Buffer.from(whole).fill(1, whole.length - 3, whole.length - 2)
  const batches = encodedBatches(Buffer.concat([damaged, whole]))
  await expect(recordsOf(batches.slice(0, 1))).rejects.toThrow('checksum')
  expect(await recordsOf(batches.slice(1))).toMatchObject(records)
})

/** Each call of the result reads up to `most` records, and gives their offsets and whether the batch is used up. */
async function readerOf(bytes: Buffer): Promise<(most: number) => unknown> {
  const decoded = await encodedBatches(bytes)[0]?.committed?.decode()
  return (most) => {
    const offsets: unknown[] = []
    return [offsets, decoded?.readInto({ add: (offset) => offsets.push(offset) < most })]
  }
}

test('a batch resumes where it stopped, and gives each record once', async () => {
  const read = await readerOf(batchOf(3, Buffer.from('order')))
  expect(read(1)).toEqual([[0], false])
  expect(read(2)).toEqual([[1, 2], true])
  expect(read(2)).toEqual([[], true])
})

test('a malformed record throws when it is reached, and at every later call', async () => {
  const bytes = batchOf(3, Buffer.from('order'))
  const secondAt = headerLength + (bytes.length - headerLength) / 3
  const read = await readerOf(sealBatch(bytes.fill(2, secondAt, secondAt + 1)))
  expect(read(1)).toEqual([[0], false])
  for (let call = 0; call < 3; call += 1) expect(() => read(1)).toThrow('offset 1 does not match its length')
})

test('a batch throws on trailing bytes after the last record', async () => {
  const read = await readerOf(sealBatch(Buffer.concat([batchOf(1, Buffer.from('order')), Buffer.of(0)])))
  expect(read(1)).toEqual([[0], false])
  expect(() => read(1)).toThrow('1 bytes are left over')
})

test.each([1, 2, 3, 4, 5])('codec %i rejects input that is not compressed', async (codec) => {
  await expect(decompress(codec, Buffer.from('these bytes were never compressed'))).rejects.toThrow()
})

test('a block of snappy that claims 2 GiB is refused before it is unpacked', async () => {
  await expect(decompress(2, Buffer.of(0xff, 0xff, 0xff, 0xff, 0x07))).rejects.toThrow('more than 134217728 bytes')
})
