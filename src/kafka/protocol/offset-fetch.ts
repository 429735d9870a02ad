/** OffsetFetch 7: a group's offsets. Those that an open transaction may still change are refused (KIP-447). */
import type { Codec } from './codec.js'
import { readTopics, writeTopicPartitions } from './topics.js'

const requireStable = 1

export const offsetFetch: Codec<'OffsetFetch'> = {
  name: 'OffsetFetch',
  apiKey: 9,
  version: 7,
  responseHeaderVersion: 1,
  encodeRequest: (writer, { groupId, topics }) => {
    writeTopicPartitions(writer.compactString(groupId), topics)
    writer.int8(requireStable).noTaggedFields()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const topics = readTopics(reader, () => {
      const partition = reader.int32()
      const offset = reader.int64()
      const leaderEpoch = reader.int32()
      const metadata = reader.compactNullableString()
      const errorCode = reader.int16()
      reader.taggedFields()
      return { partition, offset, leaderEpoch, metadata, errorCode }
    })
    const errorCode = reader.int16()
    reader.taggedFields()
    return { throttleMs, response: { errorCode, topics } }
  },
}
