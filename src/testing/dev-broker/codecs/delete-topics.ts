/** DeleteTopics 1 to 5: topics by their names. */
import { inSequence, noThrottle, type ServerCodec } from '../server-codec.js'

export interface DeletedTopic {
  readonly topic: string
  readonly errorCode: number
}

export const deleteTopics: ServerCodec<readonly string[], readonly DeletedTopic[]> = {
  name: 'DeleteTopics',
  apiKey: 20,
  minVersion: 1,
  maxVersion: 5,
  flexibleFrom: 4,
  decodeRequest: (fields) => {
    const topics = fields.array((topic) => topic.string())
    fields.int32() // Timeout.
    return topics
  },
  serve: (topics, { ask }) =>
    inSequence(topics, async (topic) => ({ topic, ...(await ask({ api: 'DeleteTopics', topic })) })),
  encodeResponse: (fields, deleted, version) => {
    fields.int32(noThrottle).array(deleted, (writer, { topic, errorCode }) => {
      writer.string(topic).int16(errorCode)
      if (version >= 5) writer.string(null) // No message.
      writer.end()
    })
  },
}
