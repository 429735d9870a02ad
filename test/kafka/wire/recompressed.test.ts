/** Batches of the library's own topics in the asynchronous codecs. `../requests/restricted.live.test.ts` has those of a real broker. */
import { compressFrameSync } from 'lz4-napi'
import { compressSync } from 'snappy'
import { expect, test } from 'vitest'
import type { Decoders, FetchedBatch } from '../../../src/kafka/requests/record-types.js'
import { decodeBatches, decompressBatches } from '../../../src/kafka/wire/bytes/record-batch.js'
import { batchOf, packed, zstdFrame } from '../../system/hostile-bytes/batches.js'

const plain = batchOf(3, Buffer.from('lease'), 1)

function read(batches: readonly Buffer[], decoders: Decoders = {}): Promise<FetchedBatch[]> {
  return decompressBatches(decodeBatches(Buffer.concat(batches)), decoders, { bytes: 0 })
}

test.each([
  ['snappy', (bytes: Buffer) => compressSync(bytes)],
  ['lz4', (bytes: Buffer) => compressFrameSync(bytes)],
  ['zstd', zstdFrame],
] as const)('a %s batch decodes like the uncompressed batch', async (codec, pack) => {
  expect(await read([packed(plain, codec, pack), plain])).toEqual(decodeBatches(Buffer.concat([plain, plain])))
})

test('a decoder that throws is reported as a missing codec', async () => {
  const lz4 = (): never => {
    throw new Error('out of order')
  }
  expect(await read([packed(plain, 'lz4', compressFrameSync)], { lz4 })).toMatchObject([
    { missingCodec: { codec: 'lz4', reason: expect.stringContaining('out of order') } },
  ])
})

test('a batch that decompresses to invalid records is undecodable, and no codec is reported missing', async () => {
  const [batch] = await read([packed(plain, 'lz4', () => compressFrameSync(Buffer.from('no records')))])
  expect(batch).toMatchObject({ records: [], undecodable: expect.any(String) })
  expect(batch?.missingCodec).toBeUndefined()
})

test('decompression stops after 8 MiB, and leaves the remaining batches for the next Fetch', async () => {
  const large = packed(batchOf(5, Buffer.alloc(1024 * 1024)), 'lz4', compressFrameSync)
  expect(await read([large, large, large])).toHaveLength(2)
})
