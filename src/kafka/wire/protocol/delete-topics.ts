/** DeleteTopics: one topic by its name. */

import { MalformedError } from '../bytes/reader.js'
import type { ApiCodec } from './codec.js'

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
    const [response] = topics
    if (response === undefined || topics.length !== 1) {
      throw new MalformedError(`expected one topic in the response, but got ${topics.length}`)
    }
    return { throttleMs, response }
  },
}
