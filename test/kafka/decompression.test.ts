/** Packed batches that cannot be read. `test/fleet/reading` has each codec as a real broker writes it. */
import { expect, test } from 'vitest'
import { decompress } from '../../src/kafka/bytes/decompression.js'
import { encodeBatch, encodedBatches } from '../../src/kafka/bytes/record-batch.js'

test('a wrong checksum fails its own batch only, when that is unpacked', async () => {
  const records = [{ key: null, value: Buffer.from('order'), headers: [], timestamp: 7n }]
  const whole = encodeBatch({ producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false, records })
  const damaged = Buffer.from(whole).fill(1, whole.length - 3, whole.length - 2)
  const [first, second] = encodedBatches(Buffer.concat([damaged, whole]))
  await expect(first?.decode()).rejects.toThrow('checksum')
  expect(await second?.decode()).toMatchObject({ records })
})

test.each([1, 2, 3, 4, 5])('codec %i refuses bytes that it has not written', async (codec) => {
  await expect(decompress(codec, Buffer.from('these bytes were never compressed'))).rejects.toThrow()
})

test('a block of snappy that claims 2 GiB is refused before it is unpacked', async () => {
  await expect(decompress(2, Buffer.of(0xff, 0xff, 0xff, 0xff, 0x07))).rejects.toThrow('more than 134217728 bytes')
})
