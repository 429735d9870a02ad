/** DeleteRecords 0 to 2: deletes the records of partitions below an offset. */
import type { ServedResponse } from '../../memory/served.js'
import { inSequence, noThrottle, type ServerCodec } from '../server-codec.js'
import { readTopics, writeTopics } from './shared-fields.js'

export interface CutTopic {
  readonly topic: string
  readonly partitions: readonly { readonly partition: number; readonly offset: bigint }[]
}

export interface ShortenedTopic {
  readonly topic: string
  readonly partitions: readonly (ServedResponse<'DeleteRecords'> & { readonly partition: number })[]
}

export const deleteRecords: ServerCodec<readonly CutTopic[], readonly ShortenedTopic[]> = {
  name: 'DeleteRecords',
  apiKey: 21,
  minVersion: 0,
  maxVersion: 2,
  flexibleFrom: 2,
  decodeRequest: (fields) => {
    const topics = readTopics(fields, (partitionFields) => {
      const partition = partitionFields.int32()
      const offset = partitionFields.int64()
      partitionFields.end()
      return { partition, offset }
    })
    fields.int32() // Timeout.
    return topics
  },
  serve: (topics, { ask }) =>
    inSequence(topics, async ({ topic, partitions }) => ({
      topic,
      partitions: await inSequence(partitions, async ({ partition, offset }) => ({
        partition,
        ...(await ask({ api: 'DeleteRecords', topic, partition, offset })),
      })),
    })),
  encodeResponse: (fields, shortened) => {
    writeTopics(fields.int32(noThrottle), shortened, (writer, { partition, lowWatermark, errorCode }) => {
      writer.int32(partition).int64(lowWatermark).int16(errorCode).end()
    })
  },
}
