/** Packed batches that cannot be read. `test/consumer/shards` has each codec as a real broker writes it. */
import { expect, test } from 'vitest'
import type { DecodedBatch } from '../../../src/kafka/requests/record-types.js'
import { decompress } from '../../../src/kafka/wire/bytes/decompression.js'
import { encodeBatch, encodedBatches, sealBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { headerLength } from '../../../src/kafka/wire/bytes/record-buffer.js'
import { batchOf } from '../../system/hostile-bytes/batches.js'

test('a wrong checksum fails only its own batch, when that batch is decoded', async () => {
  const records = [{ key: null, value: Buffer.from('order'), headers: [], timestamp: 7n }]
  const whole = encodeBatch({ producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false, records })
  const damaged = Buffer.from(whole).fill(1, whole.length - 3, whole.length - 2)
  const [first, second] = encodedBatches(Buffer.concat([damaged, whole]))
  await expect(first?.decode()).rejects.toThrow('checksum')
  expect([...((await second?.decode())?.records ?? [])]).toMatchObject(records)
})

async function recordsOf(bytes: Buffer): Promise<DecodedBatch['records']> {
  const [batch] = encodedBatches(bytes)
  if (batch === undefined) throw new Error('the bytes hold no batch')
  return (await batch.decode()).records
}

test('the record iterator resumes where it stopped, and yields each record once', async () => {
  const records = await recordsOf(batchOf(3, Buffer.from('order')))
  const [first] = records
  expect(first?.offset).toBe(0n)
  expect([...records].map(({ offset }) => offset)).toEqual([1n, 2n])
  expect([...records]).toEqual([])
})

test('a malformed record throws when it is reached, and at every later call', async () => {
  const bytes = batchOf(3, Buffer.from('order'))
  const secondAt = headerLength + (bytes.length - headerLength) / 3
  const records = await recordsOf(sealBatch(bytes.fill(2, secondAt, secondAt + 1)))
  expect(records.next().value).toMatchObject({ offset: 0n })
  for (let call = 0; call < 3; call += 1) expect(() => records.next()).toThrow('offset 1 does not match its length')
})

test('the record iterator throws on trailing bytes after the last record', async () => {
  const records = await recordsOf(sealBatch(Buffer.concat([batchOf(1, Buffer.from('order')), Buffer.of(0)])))
  expect(records.next().done).toBe(false)
  expect(() => records.next()).toThrow('1 bytes are left over')
})

test.each([1, 2, 3, 4, 5])('codec %i rejects input that is not compressed', async (codec) => {
  await expect(decompress(codec, Buffer.from('these bytes were never compressed'))).rejects.toThrow()
})

test('a block of snappy that claims 2 GiB is refused before it is unpacked', async () => {
  await expect(decompress(2, Buffer.of(0xff, 0xff, 0xff, 0xff, 0x07))).rejects.toThrow('more than 134217728 bytes')
})
