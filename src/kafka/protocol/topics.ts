/** The lists of topics and their partitions that several APIs share. */
import type { TopicErrors, TopicPartitions } from '../../cluster/connection.js'
import { MalformedError, type Reader } from '../bytes/reader.js'
import type { Writer } from '../bytes/writer.js'

export function writeTopicPartitions(writer: Writer, topics: readonly TopicPartitions[]): void {
  writer.compactArray(topics, (_, { topic, partitions }) => {
    writer.compactString(topic).compactArray(partitions, (__, partition) => writer.int32(partition))
    writer.noTaggedFields()
  })
}

export function readTopics<Partition>(
  reader: Reader,
  readPartition: (reader: Reader) => Partition,
): { topic: string; partitions: Partition[] }[] {
  return reader.compactArray(() => {
    const topic = { topic: reader.compactString(), partitions: reader.compactArray(readPartition) }
    reader.taggedFields()
    return topic
  })
}

export function readTopicErrors(reader: Reader): TopicErrors[] {
  return readTopics(reader, () => {
    const partition = { partition: reader.int32(), errorCode: reader.int16() }
    reader.taggedFields()
    return partition
  })
}

/** The partitions in an answer about one topic: none where the broker left the topic out. */
export function readPartitionsOfOneTopic<Partition>(
  reader: Reader,
  readPartition: (reader: Reader) => Partition,
): Partition[] {
  const topics = readTopics(reader, readPartition)
  if (topics.length > 1) throw new MalformedError(`one topic was asked for, ${topics.length} were answered`)
  return topics[0]?.partitions ?? []
}
