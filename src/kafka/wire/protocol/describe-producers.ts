/** DescribeProducers: the producers that a leader knows of its partitions of one topic (KIP-664). */

import type { ActiveProducer, ApiResponse } from '../../requests/api-table.js'
import type { FieldReader } from '../bytes/fields.js'
import type { ApiCodec } from './codec.js'
import { readPartitionsOfOneTopic, writeTopicPartitions } from './topics.js'

export const describeProducers: ApiCodec<'DescribeProducers'> = {
  name: 'DescribeProducers',
  apiKey: 61,
  minVersion: 0,
  maxVersion: 0,
  flexibleFrom: 0,
  encodeRequest: (writer, { topic, partitions }) => {
    writeTopicPartitions(writer, [{ topic, partitions }])
    writer.end()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const partitions = readPartitionsOfOneTopic(reader, readPartition)
    reader.end()
    return { throttleMs, response: { partitions } }
  },
}

function readPartition(reader: FieldReader): ApiResponse<'DescribeProducers'>['partitions'][number] {
  const partition = reader.int32()
  const errorCode = reader.int16()
  reader.nullableString() // Message.
  const producers = reader.array(readProducer)
  reader.end()
  return { partition, errorCode, producers }
}

function readProducer(reader: FieldReader): ActiveProducer {
  const producerId = reader.int64()
  const producerEpoch = reader.int32()
  const lastSequence = reader.int32()
  const lastTimestamp = reader.int64()
  reader.int32() // Coordinator epoch.
  const transactionStart = reader.int64()
  reader.end()
  return { producerId, producerEpoch, lastSequence, lastTimestamp, transactionStart }
}
