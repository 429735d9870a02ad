/** ConsumerGroupDescribe: the members of one group with `group.protocol=consumer` (KIP-848). */
import type { FieldReader } from '../bytes/fields.js'
import { MalformedError } from '../bytes/reader.js'
import type { ApiCodec } from './codec.js'

const withoutAuthorizedOperations = 0
const topicIdLength = 16

export const consumerGroupDescribe: ApiCodec<'ConsumerGroupDescribe'> = {
  name: 'ConsumerGroupDescribe',
  apiKey: 69,
  minVersion: 0,
  maxVersion: 0,
  flexibleFrom: 0,
  encodeRequest: (writer, { groupId }) => {
    writer.array([groupId], () => writer.string(groupId))
    writer.int8(withoutAuthorizedOperations).end()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const [response] = reader.array(() => {
      const errorCode = reader.int16()
      reader.nullableString() // Error message.
      reader.string() // Group id.
      reader.string() // State.
      reader.int32() // Group epoch.
      reader.int32() // Assignment epoch.
      reader.string() // Assignor.
      const members = reader.array(readMember)
      reader.int32() // Authorized operations.
      reader.end()
      return { errorCode, members }
    })
    if (response === undefined) throw new MalformedError('expected one group in the response, but got none')
    reader.end()
    return { throttleMs, response }
  },
}

function readMember(reader: FieldReader): { readonly memberId: string } {
  const memberId = reader.string()
  reader.nullableString() // Instance id.
  reader.nullableString() // Rack.
  reader.int32() // Member epoch.
  reader.string() // Client id.
  reader.string() // Host.
  reader.array(() => reader.string()) // Subscribed topics.
  reader.nullableString() // Subscribed pattern.
  skipAssignment(reader)
  skipAssignment(reader) // Target assignment.
  reader.end()
  return { memberId }
}

function skipAssignment(reader: FieldReader): void {
  reader.array(() => {
    reader.skip(topicIdLength)
    reader.string() // Topic.
    reader.array(() => reader.int32()) // Partitions.
    reader.end()
  })
  reader.end()
}
