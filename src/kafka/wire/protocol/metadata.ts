/** Metadata: brokers, and the ids and partition leaders of topics. Never creates a topic. Ids come with version 10. */

import type { MetadataPartition } from '../../requests/api-table.js'
import type { FieldReader } from '../bytes/fields.js'
import type { ApiCodec } from './codec.js'

/** The topic id in a request by name, and in the response for a topic that has no id. */
const noTopicId = '0'.repeat(32)
/** The value that the broker returns if the request did not ask for the authorized operations. */
const notAsked = -(2 ** 31)

export const metadata: ApiCodec<'Metadata'> = {
  name: 'Metadata',
  apiKey: 3,
  minVersion: 8,
  maxVersion: 12,
  flexibleFrom: 9,
  encodeRequest: (writer, request, version) => {
    writer.array(request.withAllTopics === true ? null : request.topics, (_, topic) => {
      if (version >= 10) writer.uuid(noTopicId)
      writer.string(topic).end()
    })
    writer.boolean(false) // Whether topics may be created.
    if (version <= 10) writer.boolean(false) // Whether the operations on the cluster are asked for.
    writer.boolean(request.withAuthorizedOperations ?? false).end()
  },
  decodeResponse: (reader, version) => {
    const throttleMs = reader.int32()
    const brokers = reader.array((broker) => {
      const node = { id: broker.int32(), host: broker.string(), port: broker.int32() }
      broker.nullableString()
      broker.end()
      return node
    })
    const clusterId = reader.nullableString()
    const controllerId = reader.int32()
    const topics = reader.array((topic) => {
      const errorCode = topic.int16()
      const name = topic.nullableString() ?? ''
      const id = version >= 10 ? topic.uuid() : noTopicId
      topic.boolean()
      const partitions = topic.array(readPartition)
      const authorizedOperations = topic.int32()
      topic.end()
      return {
        errorCode,
        topic: name,
        partitions,
        ...(id === noTopicId ? {} : { topicId: id }),
        ...(authorizedOperations === notAsked ? {} : { authorizedOperations }),
      }
    })
    if (version <= 10) reader.int32() // Operations on the cluster.
    reader.end()
    return { throttleMs, response: { brokers, clusterId, controllerId, topics } }
  },
}

function readPartition(reader: FieldReader): MetadataPartition {
  const partition = {
    errorCode: reader.int16(),
    partition: reader.int32(),
    leaderId: reader.int32(),
    leaderEpoch: reader.int32(),
    replicas: reader.array((replica) => replica.int32()),
    inSyncReplicas: reader.array((replica) => replica.int32()),
  }
  reader.array((offlineReplica) => offlineReplica.int32())
  reader.end()
  return partition
}
