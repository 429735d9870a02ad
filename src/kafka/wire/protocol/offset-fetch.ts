/** OffsetFetch: a group's offsets. Those that an open transaction may still change are refused (KIP-447). */
import type { ApiCodec } from './codec.js'
import { readTopics, writeTopicPartitions } from './topics.js'

const requireStable = 1

export const offsetFetch: ApiCodec<'OffsetFetch'> = {
  name: 'OffsetFetch',
  apiKey: 9,
  minVersion: 7,
  maxVersion: 7,
  flexibleFrom: 6,
  encodeRequest: (writer, { groupId, topics }) => {
    writeTopicPartitions(writer.string(groupId), topics)
    writer.int8(requireStable).end()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const topics = readTopics(reader, () => {
      const partition = reader.int32()
      const offset = reader.int64()
      const leaderEpoch = reader.int32()
      const metadata = reader.nullableString()
      const errorCode = reader.int16()
      reader.end()
      return { partition, offset, leaderEpoch, metadata, errorCode }
    })
    const errorCode = reader.int16()
    reader.end()
    return { throttleMs, response: { errorCode, topics } }
  },
}
