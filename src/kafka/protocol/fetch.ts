/**
 * Fetch 12, without a session. Version 12 is the last one that names topics by name.
 *
 * The library's own topics are read at isolation 0, and `cluster/read/markers.ts` resolves the markers. Users' topics are read at isolation 1.
 */
import type { ApiRequest, CommittedPartition } from '../../cluster/connection.js'
import type { Decompressed } from '../bytes/decompression.js'
import type { Reader } from '../bytes/reader.js'
import { decodeBatches, encodedBatches } from '../bytes/record-batch.js'
import type { Writer } from '../bytes/writer.js'
import type { Codec, Decoded } from './codec.js'
import { readPartitionsOfOneTopic, readTopics } from './topics.js'

const noReplica = -1
const readUncommitted = 0
const readCommitted = 1
const noSession = 0
const sessionlessEpoch = -1
const noLogStartOffset = -1n
const divergingEpochTag = 0

const api = { apiKey: 1, version: 12, responseHeaderVersion: 1 } as const

export const fetch: Codec<'Fetch'> = {
  name: 'Fetch',
  ...api,
  encodeRequest: (writer, request) => writeRequest(writer, { ...request, topics: [request] }, readUncommitted),
  decodeResponse: (reader) =>
    readResponse(reader, (decompressed) => ({
      partitions: readPartitionsOfOneTopic(reader, () => {
        const { lastStableOffset, abortedTransactions, ...partition } = readPartition(
          reader,
          decompressed,
          decodeBatches,
        )
        return partition
      }),
    })),
}

export const fetchCommitted: Codec<'FetchCommitted'> = {
  name: 'FetchCommitted',
  ...api,
  encodeRequest: (writer, request) => writeRequest(writer, request, readCommitted),
  decodeResponse: (reader) =>
    readResponse(reader, (decompressed) => ({
      topics: readTopics(reader, () => readPartition(reader, decompressed, encodedBatches)),
    })),
}

function writeRequest(writer: Writer, request: Omit<ApiRequest<'FetchCommitted'>, 'api'>, isolation: number): void {
  writer.int32(noReplica).int32(request.maxWaitMs).int32(request.minBytes).int32(request.maxBytes)
  writer.int8(isolation).int32(noSession).int32(sessionlessEpoch)
  writer.compactArray(request.topics, (_, { topic, partitions }) => {
    writer.compactString(topic).compactArray(partitions, (__, partition) => {
      writer.int32(partition.partition).int32(partition.currentLeaderEpoch).int64(partition.offset)
      writer.int32(partition.lastFetchedEpoch).int64(noLogStartOffset).int32(request.partitionMaxBytes)
      writer.noTaggedFields()
    })
    writer.noTaggedFields()
  })
  writer.compactArray([], () => {}) // Topics to forget, which only a session has.
  writer.compactString('').noTaggedFields()
}

function readResponse<Body>(
  reader: Reader,
  readBody: (decompressed: Decompressed) => Body,
): Decoded<Body & { readonly errorCode: number }> {
  const throttleMs = reader.int32()
  const errorCode = reader.int16()
  reader.int32() // Session.
  const body = readBody({ bytes: 0 })
  reader.taggedFields()
  return { throttleMs, response: { errorCode, ...body } }
}

function readPartition<Batch>(
  reader: Reader,
  decompressed: Decompressed,
  batchesIn: (bytes: Buffer, decompressed: Decompressed) => readonly Batch[],
): Omit<CommittedPartition, 'batches'> & { readonly batches: readonly Batch[] } {
  const partition = reader.int32()
  const errorCode = reader.int16()
  const highWatermark = reader.int64()
  const lastStableOffset = reader.int64()
  const logStartOffset = reader.int64()
  const abortedTransactions = reader.compactArray(() => {
    const aborted = { producerId: reader.int64(), firstOffset: reader.int64() }
    reader.taggedFields()
    return aborted
  })
  reader.int32() // Preferred read replica: never set, as no rack is sent.
  const records = reader.compactNullableBytes()
  const batches = records === null ? [] : batchesIn(records, decompressed)
  let divergingEpoch: CommittedPartition['divergingEpoch']
  reader.taggedFields((tag, field) => {
    if (tag === divergingEpochTag) divergingEpoch = { epoch: field.int32(), endOffset: field.int64() }
  })
  const data = { partition, errorCode, highWatermark, lastStableOffset, logStartOffset, abortedTransactions, batches }
  return divergingEpoch === undefined ? data : { ...data, divergingEpoch }
}
