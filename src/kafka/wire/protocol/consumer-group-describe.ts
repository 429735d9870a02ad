/** ConsumerGroupDescribe: the members of one group with `group.protocol=consumer` (KIP-848). */
import type { FieldReader } from '../bytes/fields.js'
import type { ApiCodec } from './codec.js'
import { readOneGroup, writeOneGroup } from './one-group.js'

const topicIdLength = 16

export const consumerGroupDescribe: ApiCodec<'ConsumerGroupDescribe'> = {
  name: 'ConsumerGroupDescribe',
  apiKey: 69,
  minVersion: 0,
  maxVersion: 0,
  flexibleFrom: 0,
  encodeRequest: writeOneGroup,
  decodeResponse: (reader) =>
    readOneGroup(reader, () => {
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
    }),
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
