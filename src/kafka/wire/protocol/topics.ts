/** The lists of topics and their partitions that several APIs share. */

import type { TopicErrors, TopicPartitions } from '../../requests/api-table.js'
import type { FieldReader, FieldWriter } from '../bytes/fields.js'
import { MalformedError } from '../bytes/reader.js'
import type { Decoded } from './codec.js'

export function writeTopicPartitions(writer: FieldWriter, topics: readonly TopicPartitions[]): void {
  writer.array(topics, (_, { topic, partitions }) => {
    writer.string(topic).array(partitions, (__, partition) => writer.int32(partition))
    writer.end()
  })
}

export function readTopics<Partition>(
  reader: FieldReader,
  readPartition: (reader: FieldReader) => Partition,
): { topic: string; partitions: Partition[] }[] {
  return reader.array(() => {
    const topic = { topic: reader.string(), partitions: reader.array(readPartition) }
    reader.end()
    return topic
  })
}

/** A response that has an error code for each partition and nothing else. */
export function decodeTopicErrors(reader: FieldReader): Decoded<{ topics: TopicErrors[] }> {
  const throttleMs = reader.int32()
  const topics = readTopics(reader, () => {
    const partition = { partition: reader.int32(), errorCode: reader.int16() }
    reader.end()
    return partition
  })
  reader.end()
  return { throttleMs, response: { topics } }
}

/** The partitions in a response about one topic: none where the broker left the topic out. */
export function readPartitionsOfOneTopic<Partition>(
  reader: FieldReader,
  readPartition: (reader: FieldReader) => Partition,
): Partition[] {
  const topics = readTopics(reader, readPartition)
  if (topics.length > 1) throw new MalformedError(`expected one topic in the response, but got ${topics.length}`)
  return topics[0]?.partitions ?? []
}
