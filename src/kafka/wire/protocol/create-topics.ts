/** CreateTopics: one topic with its configuration. */

import type { ApiCodec } from './codec.js'
import { onlyOne } from './responses.js'

export const createTopics: ApiCodec<'CreateTopics'> = {
  name: 'CreateTopics',
  apiKey: 19,
  minVersion: 5,
  maxVersion: 5,
  flexibleFrom: 5,
  encodeRequest: (writer, request) => {
    writer.array([request.topic], (_, topic) => {
      writer.string(topic).int32(request.partitions).int16(request.replicationFactor)
      writer.array([], () => {}) // Assignments: the cluster chooses them.
      writer.array([...request.configs], (__, [name, value]) => {
        writer.string(name).string(value).end()
      })
      writer.end()
    })
    const validateOnly = false
    writer.int32(request.timeoutMs).boolean(validateOnly).end()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const topics = reader.array((topic) => {
      topic.string()
      const errorCode = topic.int16()
      const errorMessage = topic.nullableString()
      const partitionCountAndReplicationFactor = 6
      topic.skip(partitionCountAndReplicationFactor)
      topic.array((config) => {
        config.string()
        config.nullableString()
        const readOnlySourceAndSensitive = 3
        config.skip(readOnlySourceAndSensitive)
        config.end()
      })
      topic.end()
      return { errorCode, errorMessage }
    })
    reader.end()
    return { throttleMs, response: onlyOne('topic', topics) }
  },
}
