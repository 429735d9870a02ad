/** DescribeGroups 5: the state and members of one consumer group. A group that does not exist has none. */
import { MalformedError, type Reader } from '../bytes/reader.js'
import type { Codec } from './codec.js'

const withoutAuthorizedOperations = 0

export const describeGroups: Codec<'DescribeGroups'> = {
  name: 'DescribeGroups',
  apiKey: 15,
  version: 5,
  responseHeaderVersion: 1,
  encodeRequest: (writer, { groupId }) => {
    writer.compactArray([groupId], () => writer.compactString(groupId))
    writer.int8(withoutAuthorizedOperations).noTaggedFields()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const [response] = reader.compactArray(() => {
      const errorCode = reader.int16()
      reader.compactString() // Group id.
      const state = reader.compactString()
      reader.compactString() // Protocol type.
      reader.compactString() // Protocol.
      const members = reader.compactArray(readMember)
      reader.int32() // Authorized operations.
      reader.taggedFields()
      return { errorCode, state, members }
    })
    if (response === undefined) throw new MalformedError('one group was asked for, none was answered')
    reader.taggedFields()
    return { throttleMs, response }
  },
}

function readMember(reader: Reader): { readonly memberId: string } {
  const memberId = reader.compactString()
  reader.compactNullableString() // Instance id.
  reader.compactString() // Client id.
  reader.compactString() // Host.
  reader.compactNullableBytes() // Subscription.
  reader.compactNullableBytes() // Assignment.
  reader.taggedFields()
  return { memberId }
}
