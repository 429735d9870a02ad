/** Produce, always with acks = all. */
import { bytesOfBatch } from '../bytes/compression.js'
import type { FieldReader } from '../bytes/fields.js'
import type { ApiCodec } from './codec.js'
import { rangeOf } from './messages.js'
import { readTopics, writeTopics } from './topics.js'

const acksOfAllInSync = -1

export const produce: ApiCodec<'Produce'> = {
  name: 'Produce',
  ...rangeOf('Produce', 'sent'),
  encodeRequest: (writer, request) => {
    writer.string(request.transactionalId).int16(acksOfAllInSync).int32(request.timeoutMs)
    writeTopics(writer, request.topics, (_, { partition, batch }) =>
      writer.int32(partition).bytes(bytesOfBatch(batch)).end(),
    )
    writer.end()
  },
  decodeResponse: (reader, version) => {
    const topics = readTopics(reader, () => {
      const partition = reader.int32()
      const errorCode = reader.int16()
      const baseOffset = reader.int64()
      const logAppendTimeAndLogStartOffset = 16
      reader.skip(logAppendTimeAndLogStartOffset)
      const recordErrors = version >= 8 ? reader.array(readRecordError) : []
      const errorMessage = version >= 8 ? reader.nullableString() : null
      reader.end()
      return { partition, errorCode, baseOffset, errorMessage, recordErrors }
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
