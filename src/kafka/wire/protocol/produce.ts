/**
 * Produce, always with acks = all. From version 12 on, a Produce adds its partition to the transaction by itself, also
 * when it arrives late (I4, constant token; I11, add before produce).
 */
import { bytesOfBatch } from '../bytes/compression.js'
import type { FieldReader } from '../bytes/fields.js'
import type { ApiCodec } from './codec.js'

const acksOfAllInSync = -1

export const produce: ApiCodec<'Produce'> = {
  name: 'Produce',
  apiKey: 0,
  minVersion: 7,
  maxVersion: 9,
  flexibleFrom: 9,
  encodeRequest: (writer, request) => {
    writer.string(request.transactionalId).int16(acksOfAllInSync).int32(request.timeoutMs)
    writer.array(request.topics, (_, { topic, partitions }) => {
      writer.string(topic).array(partitions, (__, { partition, batch }) => {
        writer.int32(partition).bytes(bytesOfBatch(batch)).end()
      })
      writer.end()
    })
    writer.end()
  },
  decodeResponse: (reader, version) => {
    const topics = reader.array((topicReader) => {
      const topic = topicReader.string()
      const partitions = topicReader.array((partitionReader) => {
        const partition = partitionReader.int32()
        const errorCode = partitionReader.int16()
        const baseOffset = partitionReader.int64()
        const logAppendTimeAndLogStartOffset = 16
        partitionReader.skip(logAppendTimeAndLogStartOffset)
        const recordErrors = version >= 8 ? partitionReader.array(readRecordError) : []
        const errorMessage = version >= 8 ? partitionReader.nullableString() : null
        partitionReader.end()
        return { partition, errorCode, baseOffset, errorMessage, recordErrors }
      })
      topicReader.end()
      return { topic, partitions }
    })
    const throttleMs = reader.int32()
    reader.end()
    return { throttleMs, response: { topics } }
  },
}

function readRecordError(reader: FieldReader): { readonly batchIndex: number; readonly message: string | null } {
  const error = { batchIndex: reader.int32(), message: reader.nullableString() }
  reader.end()
  return error
}
