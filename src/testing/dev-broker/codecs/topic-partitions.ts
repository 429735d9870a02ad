/** The lists of topics, partitions and error codes that several APIs share. */
import type { TopicErrors, TopicPartitions } from '../../../kafka/requests/api-table.js'
import type { FieldReader, FieldWriter } from '../../../kafka/wire/bytes/fields.js'

export function readTopicPartitions(fields: FieldReader): TopicPartitions[] {
  return fields.array((topicFields) => {
    const topic = topicFields.string()
    const partitions = topicFields.array((partition) => partition.int32())
    topicFields.end()
    return { topic, partitions }
  })
}

export function writeTopicErrors(fields: FieldWriter, topics: readonly TopicErrors[]): void {
  fields.array(topics, (topicFields, { topic, partitions }) => {
    topicFields.string(topic).array(partitions, (partitionFields, { partition, errorCode }) => {
      partitionFields.int32(partition).int16(errorCode).end()
    })
    topicFields.end()
  })
}
