/** CreateTopics 2 to 5. Requests that assign replicas or only validate are refused. */
import { code } from '../../memory/codes.js'
import type { ServedResponse } from '../../memory/served.js'
import type { NewTopic } from '../../memory/topics.js'
import { inSequence, noThrottle, type ServerCodec } from '../server-codec.js'

export interface CreateTopicsQuestion {
  readonly timeoutMs: number
  readonly validateOnly: boolean
  readonly topics: readonly (NewTopic & { readonly hasAssignments: boolean })[]
}

export interface CreatedTopic extends ServedResponse<'CreateTopics'> {
  readonly topic: string
}

const unknownPartitions = -1
const unknownReplicationFactor = -1

export const createTopics: ServerCodec<CreateTopicsQuestion, readonly CreatedTopic[]> = {
  name: 'CreateTopics',
  apiKey: 19,
  minVersion: 2,
  maxVersion: 5,
  flexibleFrom: 5,
  decodeRequest: (fields) => {
    const topics = fields.array((topicFields) => {
      const topic = topicFields.string()
      const partitions = topicFields.int32()
      const replicationFactor = topicFields.int16()
      const assignments = topicFields.array((assignment) => {
        assignment.int32()
        assignment.array((broker) => broker.int32())
        assignment.end()
      })
      const configs = new Map<string, string>()
      topicFields.array((config) => {
        const name = config.string()
        const value = config.nullableString()
        config.end()
        if (value !== null) configs.set(name, value)
      })
      topicFields.end()
      return { topic, partitions, replicationFactor, hasAssignments: assignments.length > 0, configs }
    })
    const timeoutMs = fields.int32()
    const validateOnly = fields.boolean()
    return { topics, timeoutMs, validateOnly }
  },
  serve: ({ topics, timeoutMs, validateOnly }, { ask }) =>
    inSequence(topics, async ({ topic, partitions, replicationFactor, hasAssignments, configs }) => {
      if (validateOnly || hasAssignments) {
        const errorMessage = `the dev broker does not ${validateOnly ? 'validate only' : 'take assignments of replicas'}`
        return { topic, errorCode: code.invalidRequest, errorMessage }
      }
      const request = { api: 'CreateTopics', topic, partitions, replicationFactor, configs, timeoutMs } as const
      return { topic, ...(await ask<'CreateTopics'>(request)) }
    }),
  encodeResponse: (fields, created, version) => {
    fields.int32(noThrottle).array(created, (writer, { topic, errorCode, errorMessage }) => {
      writer.string(topic).int16(errorCode).string(errorMessage)
      if (version >= 5) {
        writer.int32(unknownPartitions).int16(unknownReplicationFactor)
        writer.array([], () => {}) // Configuration.
      }
      writer.end()
    })
  },
}
