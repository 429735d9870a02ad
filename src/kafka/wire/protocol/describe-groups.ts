/** DescribeGroups: the state and members of one consumer group. A group that does not exist has none. */
import type { FieldReader } from '../bytes/fields.js'
import type { ApiCodec } from './codec.js'
import { readOneGroup, writeOneGroup } from './one-group.js'

export const describeGroups: ApiCodec<'DescribeGroups'> = {
  name: 'DescribeGroups',
  apiKey: 15,
  minVersion: 4,
  maxVersion: 5,
  flexibleFrom: 5,
  encodeRequest: writeOneGroup,
  decodeResponse: (reader) =>
    readOneGroup(reader, () => {
      const errorCode = reader.int16()
      reader.string() // Group id.
      const state = reader.string()
      reader.string() // Protocol type.
      reader.string() // Protocol.
      const members = reader.array(readMember)
      reader.int32() // Authorized operations.
      reader.end()
      return { errorCode, state, members }
    }),
}

function readMember(reader: FieldReader): { readonly memberId: string } {
  const memberId = reader.string()
  reader.nullableString() // Instance id.
  reader.string() // Client id.
  reader.string() // Host.
  reader.nullableBytes() // Subscription.
  reader.nullableBytes() // Assignment.
  reader.end()
  return { memberId }
}
