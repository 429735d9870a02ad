/** ListOffsets 7 at isolation 0: the first offset of a partition, its high watermark, or the offset of a time. */
import type { ApiResponse } from '../../cluster/connection.js'
import type { Reader } from '../bytes/reader.js'
import type { Codec } from './codec.js'
import { readPartitionsOfOneTopic } from './topics.js'

const noReplica = -1
const readUncommitted = 0
const timestampOf = { latest: -1n, earliest: -2n } as const

export const listOffsets: Codec<'ListOffsets'> = {
  name: 'ListOffsets',
  apiKey: 2,
  version: 7,
  responseHeaderVersion: 1,
  encodeRequest: (writer, request) => {
    writer.int32(noReplica).int8(readUncommitted)
    writer.compactArray([request.topic], (_, topic) => {
      writer.compactString(topic).compactArray(request.partitions, (__, { partition, currentLeaderEpoch, at }) => {
        const timestamp = typeof at === 'bigint' ? at : timestampOf[at]
        writer.int32(partition).int32(currentLeaderEpoch).int64(timestamp).noTaggedFields()
      })
      writer.noTaggedFields()
    })
    writer.noTaggedFields()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const partitions = readPartitionsOfOneTopic(reader, readPartition)
    reader.taggedFields()
    return { throttleMs, response: { partitions } }
  },
}

function readPartition(reader: Reader): ApiResponse<'ListOffsets'>['partitions'][number] {
  const partition = reader.int32()
  const errorCode = reader.int16()
  reader.int64() // Timestamp.
  const offset = reader.int64()
  const leaderEpoch = reader.int32()
  reader.taggedFields()
  return { partition, errorCode, offset, leaderEpoch }
}
