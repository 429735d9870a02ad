/** DescribeProducers 0: the producers that a leader knows of its partitions of one topic (KIP-664). */
import type { ActiveProducer, ApiResponse } from '../../cluster/connection.js'
import type { Reader } from '../bytes/reader.js'
import type { Codec } from './codec.js'
import { readPartitionsOfOneTopic, writeTopicPartitions } from './topics.js'

export const describeProducers: Codec<'DescribeProducers'> = {
  name: 'DescribeProducers',
  apiKey: 61,
  version: 0,
  responseHeaderVersion: 1,
  encodeRequest: (writer, { topic, partitions }) => {
    writeTopicPartitions(writer, [{ topic, partitions }])
    writer.noTaggedFields()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const partitions = readPartitionsOfOneTopic(reader, readPartition)
    reader.taggedFields()
    return { throttleMs, response: { partitions } }
  },
}

function readPartition(reader: Reader): ApiResponse<'DescribeProducers'>['partitions'][number] {
  const partition = reader.int32()
  const errorCode = reader.int16()
  reader.compactNullableString() // Message.
  const producers = reader.compactArray(readProducer)
  reader.taggedFields()
  return { partition, errorCode, producers }
}

function readProducer(reader: Reader): ActiveProducer {
  const producerId = reader.int64()
  const producerEpoch = reader.int32()
  reader.int32() // Last sequence.
  const lastTimestamp = reader.int64()
  reader.int32() // Coordinator epoch.
  const transactionStart = reader.int64()
  reader.taggedFields()
  return { producerId, producerEpoch, lastTimestamp, transactionStart }
}
