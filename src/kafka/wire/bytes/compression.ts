/**
 * Compresses the records of the batches that ask for it, by Node's own zlib and beside the event loop.
 *
 * The bytes are kept for as long as the batch, so that a batch that is sent again is the same bytes (I9, unknown
 * outcome).
 */
import zlib from 'node:zlib'
import type { Compression, ProducedBatch } from '../../requests/record-types.js'
import { attributesAt } from './batch-header.js'
import { encodeBatch, encodeUnsealed, sealBatch } from './record-batch.js'
import { headerLength } from './record-buffer.js'

interface Compressor {
  /** Its number in the attributes of a batch. */
  readonly attribute: number
  readonly compress: ((bytes: Buffer, options: object, done: zlib.CompressCallback) => void) | undefined
  readonly options: object
}

/** `ZSTD_c_compressionLevel`. The types of Node.js 20 know nothing of zstd, which came with 22.15 and 23.8. */
const zstdLevel = 100

/** Level 1 of each: the next ones cost up to twice the time, and make JSON smaller by a tenth at most. */
const codecs: { readonly [Name in Compression]: Compressor } = {
  gzip: { attribute: 1, compress: zlib.gzip, options: { level: 1 } },
  zstd: {
    attribute: 4,
    compress: (zlib as { readonly zstdCompress?: Compressor['compress'] }).zstdCompress,
    options: { params: { [zstdLevel]: 1 } },
  },
}

export function isSupported(compression: Compression): boolean {
  return codecs[compression].compress !== undefined
}

const encoded = new WeakMap<ProducedBatch, Buffer>()

/** Resolves when `bytesOfBatch` has the bytes of all batches; undefined if it has them already. */
export function compressBatches(batches: readonly ProducedBatch[]): Promise<unknown> | undefined {
  const waiting = batches.flatMap((batch) => {
    const { compression } = batch
    return compression === undefined || encoded.has(batch) ? [] : [{ batch, codec: codecs[compression] }]
  })
  if (waiting.length === 0) return undefined
  return Promise.all(waiting.map(async ({ batch, codec }) => encoded.set(batch, await compress(batch, codec))))
}

/** The bytes of a batch. One that is to be compressed has to go through `compressBatches` before. */
export function bytesOfBatch(batch: ProducedBatch): Buffer {
  const known = encoded.get(batch)
  if (known !== undefined) return known
  const bytes = encodeBatch(batch)
  // Sealing again would write into memory that the socket of an earlier sending may still hold.
  if (batch.compression === undefined) encoded.set(batch, bytes)
  return bytes
}

/** Lets `bytesOfBatch` return at once for a batch that is not to be compressed. */
export function encodeAhead(batch: ProducedBatch): void {
  if (batch.compression === undefined) bytesOfBatch(batch)
}

/** A batch that does not get smaller stays as it is. */
async function compress(batch: ProducedBatch, codec: Compressor): Promise<Buffer> {
  const plain = encodeUnsealed(batch)
  const records = await run(codec, plain.subarray(headerLength))
  if (headerLength + records.length >= plain.length) return sealBatch(plain)
  const bytes = Buffer.concat([plain.subarray(0, headerLength), records])
  bytes.writeInt16BE(bytes.readInt16BE(attributesAt) | codec.attribute, attributesAt)
  return sealBatch(bytes)
}

function run(codec: Compressor, bytes: Buffer): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    if (codec.compress === undefined) throw new Error('This version of Node.js lacks the compression codec; use gzip')
    codec.compress(bytes, codec.options, (error, result) => (error === null ? resolve(result) : reject(error)))
  })
}
