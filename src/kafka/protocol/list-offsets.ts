/** ListOffsets: the first offset of a partition, its high watermark or last stable offset, or the offset of a time. */

import type { ApiResponse } from '../../cluster/connection.js'
import type { FieldReader } from '../bytes/fields.js'
import type { Codec } from './codec.js'
import { readPartitionsOfOneTopic } from './topics.js'

const noReplica = -1
const readUncommitted = 0
const timestampOf = { latest: -1n, earliest: -2n } as const

export const listOffsets: Codec<'ListOffsets'> = {
  name: 'ListOffsets',
  apiKey: 2,
  minVersion: 4,
  maxVersion: 7,
  flexibleFrom: 6,
  encodeRequest: (writer, request) => {
    writer.int32(noReplica).int8(request.isolation ?? readUncommitted)
    writer.array([request.topic], (_, topic) => {
      writer.string(topic).array(request.partitions, (__, { partition, currentLeaderEpoch, at }) => {
        const timestamp = typeof at === 'bigint' ? at : timestampOf[at]
        writer.int32(partition).int32(currentLeaderEpoch).int64(timestamp).end()
      })
      writer.end()
    })
    writer.end()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const partitions = readPartitionsOfOneTopic(reader, readPartition)
    reader.end()
    return { throttleMs, response: { partitions } }
  },
}

function readPartition(reader: FieldReader): ApiResponse<'ListOffsets'>['partitions'][number] {
  const partition = reader.int32()
  const errorCode = reader.int16()
  reader.int64() // Timestamp.
  const offset = reader.int64()
  const leaderEpoch = reader.int32()
  reader.end()
  return { partition, errorCode, offset, leaderEpoch }
}
