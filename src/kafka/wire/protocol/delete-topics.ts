/** DeleteTopics: one topic by its name. */

import type { ApiCodec } from './codec.js'
import { onlyOne } from './responses.js'

export const deleteTopics: ApiCodec<'DeleteTopics'> = {
  name: 'DeleteTopics',
  apiKey: 20,
  minVersion: 1,
  maxVersion: 4,
  flexibleFrom: 4,
  encodeRequest: (writer, request) => {
    writer.array([request.topic], (_, topic) => {
      writer.string(topic)
    })
    writer.int32(request.timeoutMs).end()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const topics = reader.array((topic) => {
      topic.string()
      const errorCode = topic.int16()
      topic.end()
      return { errorCode }
    })
    reader.end()
    return { throttleMs, response: onlyOne('topic', topics) }
  },
}
