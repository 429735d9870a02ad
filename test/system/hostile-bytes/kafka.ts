/** The decoders of Kafka's responses and record batches. `programs/record.ts` has taken the samples from a real broker. */
import { readFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'
import { compressFrameSync } from 'lz4-napi'
import { compressSync } from 'snappy'
import type { ApiName } from '../../../src/kafka/requests/api-table.js'
import { decompress, longestDecompressed } from '../../../src/kafka/wire/bytes/decompression.js'
import { MalformedError } from '../../../src/kafka/wire/bytes/reader.js'
import { decodeBatches, decompressBatches, sealBatch } from '../../../src/kafka/wire/bytes/record-batch.js'
import { headerLength } from '../../../src/kafka/wire/bytes/record-buffer.js'
import type { ApiCodec } from '../../../src/kafka/wire/protocol/codec.js'
import { codecs } from '../../../src/kafka/wire/protocol/codecs.js'
import { decodePayload } from '../../../src/kafka/wire/protocol/frame.js'
import { decodeProduced } from '../../../src/testing/dev-broker/produced-batch.js'
import { projectPath } from '../../support/project-root.js'
import { WireWriter } from '../../support/wire.js'
import { batchOf, codecNames, packed, recordsOfRun, usersRecords, zstdFrame } from './batches.js'
import type { Decoder } from './fuzz.js'

const lines = readFileSync(projectPath('test/system/hostile-bytes/recorded.tsv'), 'utf8')
  .split('\n')
  .map((line) => line.split('\t'))

function recorded(...names: readonly string[]): readonly Buffer[] {
  const found = lines.filter(([name = '']) => names.includes(name))
  if (found.length === 0) throw new Error(`recorded.tsv has no ${names.join(', ')}; add it to programs/record.ts`)
  return found.map(([, hex = '']) => Buffer.from(hex, 'hex'))
}

const isOwnError = (error: unknown): boolean => error instanceof MalformedError
const seal = (bytes: Buffer): Buffer => (bytes.length < headerLength ? bytes : sealBatch(bytes))
const value = Buffer.alloc(30, 'order')
const records = (size: number): Buffer => batchOf(size / 40, value)
const packers = {
  uncompressed: (bytes: Buffer) => bytes,
  gzip: gzipSync,
  snappy: compressSync,
  lz4: compressFrameSync,
  zstd: zstdFrame,
}

function transactions(size: number): Buffer {
  const count = size / 20
  const writer = new WireWriter()
    .tags()
    .int32(0)
    .int16(0)
    .unsignedVarint(1)
    .unsignedVarint(count + 1)
  for (let index = 0; index < count; index++) writer.compactString('role').int64(7n).compactString('Empty').tags()
  return writer.tags().toBuffer()
}

/** The recorded broker has no authorizer. */
function oneAcl(): Buffer {
  const writer = new WireWriter().tags().int32(0).int16(0).compactString(null)
  writer.unsignedVarint(2).int8(2).compactString('orders').int8(3)
  writer.unsignedVarint(2).compactString('User:a').compactString('*').int8(4).int8(3)
  return writer.tags().tags().tags().toBuffer()
}

/** kafkajs, which made the recorded groups, does not speak the new group protocol. */
function oneConsumer(): Buffer {
  const writer = new WireWriter().tags().int32(0).unsignedVarint(2).int16(0).compactString(null)
  writer.compactString('readers').compactString('Stable').int32(1).int32(1).compactString('uniform')
  writer.unsignedVarint(2).compactString('member').compactString(null).compactString(null).int32(1)
  writer.compactString('client').compactString('host').unsignedVarint(2).compactString('orders').compactString(null)
  writer.unsignedVarint(2).bytes(Buffer.alloc(16, 9)).compactString('orders').unsignedVarint(2).int32(0).tags().tags()
  return writer.unsignedVarint(1).tags().tags().int32(0).tags().tags().toBuffer()
}

function oneStreamsMember(): Buffer {
  const writer = new WireWriter().tags().int32(0).unsignedVarint(2).int16(0).compactString(null)
  const one = (): WireWriter => writer.unsignedVarint(2)
  const none = (): WireWriter => writer.unsignedVarint(1)
  writer.compactString('readers').compactString('Stable').int32(1).int32(1).int8(1).int32(0)
  one().compactString('0').unsignedVarint(2).compactString('orders').unsignedVarint(1)
  one()
    .compactString('changelog')
    .int32(1)
    .int16(1)
    .unsignedVarint(2)
    .compactString('k')
    .compactString('v')
    .tags()
    .tags()
  none().tags().tags()
  one().compactString('member').int32(1).compactString(null).compactString(null).compactString('client')
  writer.compactString('host').int32(0).compactString('process').int8(1).compactString('host').int16(80).tags()
  none().unsignedVarint(2).compactString('0').int32(0).int64(7n).tags().unsignedVarint(1)
  one().compactString('0').unsignedVarint(2).int32(0).tags().unsignedVarint(1).unsignedVarint(1).tags()
  none().unsignedVarint(1).unsignedVarint(1).tags()
  return writer.boolean(false).tags().int32(0).tags().tags().toBuffer()
}

function oneListedGroup(): Buffer {
  const writer = new WireWriter().tags().int32(0).int16(0).unsignedVarint(2).compactString('readers')
  return writer.compactString('streams').compactString('Empty').compactString('streams').tags().tags().toBuffer()
}

function refusedRecord(): Buffer {
  const writer = new WireWriter().tags().unsignedVarint(2).compactString('orders')
  writer.unsignedVarint(2).int32(0).int16(87).int64(-1n).int64(-1n).int64(0n)
  writer.unsignedVarint(2).int32(4).compactString('no key').tags()
  return writer.compactString('refused').tags().tags().int32(0).tags().toBuffer()
}

function responsesTo(api: ApiName): readonly Buffer[] {
  if (api === 'ConsumerGroupDescribe') return [oneConsumer()]
  if (api === 'StreamsGroupDescribe') return [oneStreamsMember()]
  if (api === 'ListGroups') return [oneListedGroup()]
  if (api === 'Produce') return [...recorded(api), refusedRecord()]
  return api === 'DescribeAcls' ? [...recorded(api), oneAcl()] : recorded(api)
}

// zstddec reserves its room at the first use, which must not count against one input.
await decompress(4, zstdFrame(Buffer.of(1)))

export const decoders: readonly Decoder[] = [
  ...Object.values(codecs).map(
    (codec): Decoder => ({
      name: `response to ${codec.name}`,
      samples: responsesTo(codec.name),
      decode: (bytes) => decodePayload(codec as ApiCodec<ApiName>, codec.maxVersion, bytes),
      isOwnError,
      ...(codec.name === 'ListTransactions' && { shapes: { transactions } }),
    }),
  ),
  ...codecNames.map(
    (codec): Decoder => ({
      name: `user's batch, ${codec}`,
      samples: [...recorded(codec), packed(records(400), codec, packers[codec])],
      decode: usersRecords,
      isOwnError,
      seal,
      // snappy announces how much room it needs, and a few bytes of zstd can fill the limit.
      limitBytes: codec === 'snappy' || codec === 'zstd' ? longestDecompressed : 0,
      shapes: { records: (size) => packed(records(size), codec, packers[codec]) },
    }),
  ),
  ...codecNames.map(
    (codec): Decoder => ({
      name: `run of small batches, ${codec}`,
      samples: [packed(records(400), codec, packers[codec])],
      decode: recordsOfRun,
      isOwnError,
      seal,
    }),
  ),
  {
    name: 'batches of own topics',
    samples: recorded('uncompressed', 'gzip', 'marker'),
    decode: decodeBatches,
    isOwnError,
    seal,
    shapes: {
      records,
      batches: (size) => Buffer.concat(Array(size / 100).fill(batchOf(1, value))),
      headers: (size) => batchOf(1, value, size / 2),
    },
  },
  ...([{ keysAndValuesOf: ['/received', '/t/'] }, { header: 'mandate-ids' }, [0n, 2n]] as const).map(
    (needs): Decoder => ({
      name: `batches of which ${'header' in needs ? 'values and one header' : 'keysAndValuesOf' in needs ? 'keys' : needs} are needed`,
      samples: recorded('uncompressed', 'gzip'),
      decode: (bytes) => decodeBatches(bytes, { bytes: 0 }, needs),
      isOwnError,
      seal,
    }),
  ),
  {
    name: 'batches of own topics that a server has compressed',
    samples: recorded('snappy', 'lz4', 'zstd'),
    decode: (bytes) => decompressBatches(decodeBatches(bytes), {}, { bytes: 0 }),
    isOwnError,
    seal,
    limitBytes: longestDecompressed,
    shapes: { records: (size) => packed(records(size), 'lz4', packers.lz4) },
  },
  {
    name: 'batch sent to the dev broker',
    samples: recorded('uncompressed', 'gzip'),
    decode: (bytes) => [decodeProduced(bytes)].find((decoded) => 'batch' in decoded),
    seal,
    shapes: { records },
  },
]
