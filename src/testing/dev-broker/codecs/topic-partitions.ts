/** The lists of topics, partitions and error codes that several APIs share. */
import type { TopicErrors, TopicPartitions } from '../../../kafka/requests/api-table.js'
import type { FieldReader, FieldWriter } from '../../../kafka/wire/bytes/fields.js'

export function readTopics<Partition>(
  fields: FieldReader,
  readPartition: (fields: FieldReader) => Partition,
): { topic: string; partitions: Partition[] }[] {
  return fields.array(() => {
    const topic = { topic: fields.string(), partitions: fields.array(readPartition) }
    fields.end()
    return topic
  })
}

export function writeTopics<Partition>(
  fields: FieldWriter,
  topics: readonly { readonly topic: string; readonly partitions: readonly Partition[] }[],
  writePartition: (fields: FieldWriter, partition: Partition) => void,
): void {
  fields.array(topics, (_, { topic, partitions }) => fields.string(topic).array(partitions, writePartition).end())
}

export function readTopicPartitions(fields: FieldReader): TopicPartitions[] {
  return readTopics(fields, (partition) => partition.int32())
}

export function writeTopicErrors(fields: FieldWriter, topics: readonly TopicErrors[]): void {
  writeTopics(fields, topics, (writer, { partition, errorCode }) => writer.int32(partition).int16(errorCode).end())
}
