/** ConsumerGroupDescribe 0: the members of one group with `group.protocol=consumer` (KIP-848). */
import { MalformedError, type Reader } from '../bytes/reader.js'
import type { Codec } from './codec.js'

const withoutAuthorizedOperations = 0
const topicIdLength = 16

export const consumerGroupDescribe: Codec<'ConsumerGroupDescribe'> = {
  name: 'ConsumerGroupDescribe',
  apiKey: 69,
  version: 0,
  responseHeaderVersion: 1,
  encodeRequest: (writer, { groupId }) => {
    writer.compactArray([groupId], () => writer.compactString(groupId))
    writer.int8(withoutAuthorizedOperations).noTaggedFields()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const [response] = reader.compactArray(() => {
      const errorCode = reader.int16()
      reader.compactNullableString() // Error message.
      reader.compactString() // Group id.
      reader.compactString() // State.
      reader.int32() // Group epoch.
      reader.int32() // Assignment epoch.
      reader.compactString() // Assignor.
      const members = reader.compactArray(readMember)
      reader.int32() // Authorized operations.
      reader.taggedFields()
      return { errorCode, members }
    })
    if (response === undefined) throw new MalformedError('one group was asked for, none was answered')
    reader.taggedFields()
    return { throttleMs, response }
  },
}

function readMember(reader: Reader): { readonly memberId: string } {
  const memberId = reader.compactString()
  reader.compactNullableString() // Instance id.
  reader.compactNullableString() // Rack.
  reader.int32() // Member epoch.
  reader.compactString() // Client id.
  reader.compactString() // Host.
  reader.compactArray(() => reader.compactString()) // Subscribed topics.
  reader.compactNullableString() // Subscribed pattern.
  skipAssignment(reader)
  skipAssignment(reader) // Target assignment.
  reader.taggedFields()
  return { memberId }
}

function skipAssignment(reader: Reader): void {
  reader.compactArray(() => {
    reader.skip(topicIdLength)
    reader.compactString() // Topic.
    reader.compactArray(() => reader.int32()) // Partitions.
    reader.taggedFields()
  })
  reader.taggedFields()
}
