/** Metadata 0 to 12: brokers, topics and their leaders. It creates no topic, whatever the request allows. */
import type { MetadataPartition } from '../../../kafka/requests/api-table.js'
import type { FieldWriter } from '../../../kafka/wire/bytes/fields.js'
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { NoResponse, noThrottle, type ServerCodec } from '../server-codec.js'

const internalTopics: ReadonlySet<string> = new Set(['__consumer_offsets', '__transaction_state'])
const noTopicId = ''
const noOperations = -(2 ** 31)

export const metadata: ServerCodec<ServedRequest<'Metadata'>, ServedResponse<'Metadata'>> = {
  name: 'Metadata',
  apiKey: 3,
  minVersion: 0,
  maxVersion: 12,
  flexibleFrom: 9,
  decodeRequest: (fields, version) => {
    const topics = fields.nullableArray((topic) => {
      if (version >= 10) topic.uuid()
      const name = topic.nullableString()
      topic.end()
      return name
    })
    if (version >= 4) fields.boolean() // Whether topics may be created.
    if (version >= 8 && version <= 10) fields.boolean() // Whether the operations on the cluster are asked for.
    const withAuthorizedOperations = version >= 8 && fields.boolean()
    const request = { api: 'Metadata', withAuthorizedOperations } as const
    // Version 0 asks for all topics by an empty list, the later ones by none.
    if (topics === null || (version === 0 && topics.length === 0)) return { ...request, topics: null }
    return {
      ...request,
      topics: topics.map((topic) => {
        if (topic === null)
          throw new NoResponse('close', 'Metadata of a topic by its id is not served, only by its name')
        return topic
      }),
    }
  },
  serve: async (request, { ask, advertised }) => {
    const response = await ask<'Metadata'>(request)
    return { ...response, brokers: response.brokers.map(advertised) }
  },
  encodeResponse: (fields, { brokers, clusterId, controllerId, topics }, version) => {
    if (version >= 3) fields.int32(noThrottle)
    fields.array(brokers, (broker, { id, host, port }) => {
      broker.int32(id).string(host).int32(port)
      if (version >= 1) broker.string(null) // Rack.
      broker.end()
    })
    if (version >= 2) fields.string(clusterId)
    if (version >= 1) fields.int32(controllerId)
    fields.array(topics, (writer, topic) => {
      writer.int16(topic.errorCode).string(topic.topic)
      if (version >= 10) writer.uuid(topic.topicId ?? noTopicId)
      if (version >= 1) writer.boolean(internalTopics.has(topic.topic))
      writer.array(topic.partitions, (partition, data) => writePartition(partition, data, version))
      if (version >= 8) writer.int32(topic.authorizedOperations ?? noOperations)
      writer.end()
    })
    if (version >= 8 && version <= 10) fields.int32(noOperations)
  },
}

function writePartition(fields: FieldWriter, partition: MetadataPartition, version: number): void {
  fields.int16(partition.errorCode).int32(partition.partition).int32(partition.leaderId)
  if (version >= 7) fields.int32(partition.leaderEpoch)
  fields.array(partition.replicas, (replica, id) => replica.int32(id))
  fields.array(partition.inSyncReplicas, (replica, id) => replica.int32(id))
  if (version >= 5) fields.array([], () => {}) // Offline replicas.
  fields.end()
}
