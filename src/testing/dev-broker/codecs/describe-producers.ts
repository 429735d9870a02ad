/** DescribeProducers 0: the producers that a leader knows of its partitions (KIP-664). */
import type { TopicPartitions } from '../../../kafka/requests/api-table.js'
import type { ServedResponse } from '../../memory/served.js'
import { inSequence, noThrottle, type ServerCodec } from '../server-codec.js'
import { readTopicPartitions, writeTopics } from './shared-fields.js'

export interface ProducersOfTopic {
  readonly topic: string
  readonly partitions: ServedResponse<'DescribeProducers'>['partitions']
}

const unknownCoordinatorEpoch = -1

export const describeProducers: ServerCodec<readonly TopicPartitions[], readonly ProducersOfTopic[]> = {
  name: 'DescribeProducers',
  apiKey: 61,
  minVersion: 0,
  maxVersion: 0,
  flexibleFrom: 0,
  decodeRequest: readTopicPartitions,
  serve: (topics, { ask }) =>
    inSequence(topics, async ({ topic, partitions }) => ({
      topic,
      ...(await ask({ api: 'DescribeProducers', topic, partitions })),
    })),
  encodeResponse: (fields, topics) => {
    writeTopics(fields.int32(noThrottle), topics, (partitionFields, { partition, errorCode, producers }) => {
      partitionFields.int32(partition).int16(errorCode).string(null) // No message.
      partitionFields.array(producers, (writer, producer) => {
        writer.int64(producer.producerId).int32(producer.producerEpoch).int32(producer.lastSequence)
        writer.int64(producer.lastTimestamp).int32(unknownCoordinatorEpoch).int64(producer.transactionStart).end()
      })
      partitionFields.end()
    })
  },
}
