/**
 * Fetch, without a session.
 *
 * The library's own topics are read at isolation 0, and `topics/read/markers.ts` resolves the markers. Users' topics
 * are read at isolation 1.
 */

import type { ApiRequest, CommittedPartition } from '../../requests/api-table.js'
import { borrow } from '../bytes/borrowing.js'
import type { Decompressed } from '../bytes/decompression.js'
import { encodedBatches } from '../bytes/encoded-batches.js'
import type { FieldReader, FieldWriter } from '../bytes/fields.js'
import { decodeBatches } from '../bytes/record-batch.js'
import type { ApiCodec, Decoded } from './codec.js'
import { rangeOf } from './messages.js'
import { partitionsOfOneTopic, readTopics, writeTopics } from './topics.js'

const noReplica = -1
const readUncommitted = 0
const readCommitted = 1
const noSession = 0
const sessionlessEpoch = -1
const noLogStartOffset = -1n
const divergingEpochTag = 0

export const fetch: ApiCodec<'Fetch'> = {
  name: 'Fetch',
  ...rangeOf('Fetch', 'sent'),
  encodeRequest: (writer, request, version) =>
    writeRequest(writer, { ...request, topics: [request] }, readUncommitted, version),
  decodeResponse: (reader, version, request) =>
    readResponse(reader, (decompressed) => ({
      partitions: partitionsOfOneTopic(
        readTopics(reader, () => {
          let giveBack: (() => void) | undefined
          const { lastStableOffset, abortedTransactions, ...partition } = readPartition(
            reader,
            version,
            (bytes, number) => {
              const needs = request?.partitions.find((asked) => asked.partition === number)?.needs
              if (needs !== undefined && !('length' in needs)) giveBack = borrow(bytes)
              return decodeBatches(bytes, decompressed, needs, request?.skipsMarkers, giveBack !== undefined)
            },
          )
          return giveBack === undefined ? partition : { ...partition, giveBack }
        }),
      ),
    })),
}

export const fetchCommitted: ApiCodec<'FetchCommitted'> = {
  name: 'FetchCommitted',
  ...rangeOf('Fetch', 'sent'),
  encodeRequest: (writer, request, version) => writeRequest(writer, request, readCommitted, version),
  decodeResponse: (reader, version, request) =>
    readResponse(reader, (decompressed) => ({
      topics: readTopics(reader, () =>
        readPartition(reader, version, (bytes, _, abortedTransactions) => {
          const { skipsMarkers, maxRunBytes } = request ?? {}
          return encodedBatches(bytes, { abortedTransactions, decompressed, skipsMarkers, maxRunBytes })
        }),
      ),
    })),
}

function writeRequest(
  writer: FieldWriter,
  request: Omit<ApiRequest<'FetchCommitted'>, 'api'>,
  isolation: number,
  version: number,
): void {
  writer.int32(noReplica).int32(request.maxWaitMs).int32(request.minBytes).int32(request.maxBytes)
  writer.int8(isolation).int32(noSession).int32(sessionlessEpoch)
  writeTopics(writer, request.topics, (_, partition) => {
    writer.int32(partition.partition).int32(partition.currentLeaderEpoch).int64(partition.offset)
    if (version >= 12) writer.int32(partition.lastFetchedEpoch)
    writer
      .int64(noLogStartOffset)
      .int32(partition.maxBytes ?? request.partitionMaxBytes)
      .end()
  })
  writer.array([], () => {}) // Topics to forget, which only a session has.
  writer.string('').end()
}

function readResponse<Body>(
  reader: FieldReader,
  readBody: (decompressed: Decompressed) => Body,
): Decoded<Body & { readonly errorCode: number }> {
  const throttleMs = reader.int32()
  const errorCode = reader.int16()
  reader.int32() // Session.
  const body = readBody({ bytes: 0 })
  reader.end()
  return { throttleMs, response: { errorCode, ...body } }
}

function readPartition<Batch>(
  reader: FieldReader,
  version: number,
  batchesIn: (bytes: Buffer, partition: number, aborted: CommittedPartition['abortedTransactions']) => readonly Batch[],
): Omit<CommittedPartition, 'batches'> & { readonly batches: readonly Batch[] } {
  const partition = reader.int32()
  const errorCode = reader.int16()
  const highWatermark = reader.int64()
  const lastStableOffset = reader.int64()
  const logStartOffset = reader.int64()
  const abortedTransactions = reader.array(() => {
    const aborted = { producerId: reader.int64(), firstOffset: reader.int64() }
    reader.end()
    return aborted
  })
  reader.int32() // Preferred read replica: never set, as no rack is sent.
  const records = reader.nullableBytes()
  const batches = records === null ? [] : batchesIn(records, partition, abortedTransactions)
  let divergingEpoch: CommittedPartition['divergingEpoch']
  reader.end((tag, field) => {
    if (tag === divergingEpochTag) divergingEpoch = { epoch: field.int32(), endOffset: field.int64() }
  })
  const data = { partition, errorCode, highWatermark, lastStableOffset, logStartOffset, abortedTransactions, batches }
  if (version < 12) return { ...data, ignoresLastFetchedEpoch: true }
  return divergingEpoch === undefined ? data : { ...data, divergingEpoch }
}
