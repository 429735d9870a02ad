/** CreatePartitions 0 to 3. Requests that assign replicas or only validate are refused. */
import { code } from '../../memory/codes.js'
import type { ServedResponse } from '../../memory/served.js'
import { inSequence, noThrottle, type ServerCodec } from '../server-codec.js'

export interface CreatePartitionsQuestion {
  readonly validateOnly: boolean
  readonly topics: readonly { readonly topic: string; readonly count: number; readonly hasAssignments: boolean }[]
}

export interface GrownTopic extends ServedResponse<'CreatePartitions'> {
  readonly topic: string
}

export const createPartitions: ServerCodec<CreatePartitionsQuestion, readonly GrownTopic[]> = {
  name: 'CreatePartitions',
  apiKey: 37,
  minVersion: 0,
  maxVersion: 3,
  flexibleFrom: 2,
  decodeRequest: (fields) => {
    const topics = fields.array((topicFields) => {
      const topic = topicFields.string()
      const count = topicFields.int32()
      const assignments = topicFields.array((assignment) => {
        assignment.array((broker) => broker.int32())
        assignment.end()
      })
      topicFields.end()
      return { topic, count, hasAssignments: assignments.length > 0 }
    })
    fields.int32() // Timeout.
    const validateOnly = fields.boolean()
    return { topics, validateOnly }
  },
  serve: ({ topics, validateOnly }, { ask }) =>
    inSequence(topics, async ({ topic, count, hasAssignments }) => {
      if (validateOnly || hasAssignments) {
        const errorMessage = `the dev broker does not ${validateOnly ? 'validate only' : 'take assignments of replicas'}`
        return { topic, errorCode: code.invalidRequest, errorMessage }
      }
      return { topic, ...(await ask({ api: 'CreatePartitions', topic, count })) }
    }),
  encodeResponse: (fields, grown) => {
    fields.int32(noThrottle).array(grown, (writer, { topic, errorCode, errorMessage }) => {
      writer.string(topic).int16(errorCode).string(errorMessage).end()
    })
  },
}
