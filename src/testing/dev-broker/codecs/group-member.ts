/** The fields that requests of consumer groups share: the member, and bytes that only members read. */

import type { FieldReader } from '../../../kafka/wire/bytes/fields.js'
import type { GroupMember } from '../../memory/served.js'

export function readGroupMember(fields: FieldReader): GroupMember {
  return { groupId: fields.string(), generationId: fields.int32(), memberId: fields.string() }
}

/** A copy: the group keeps it longer than its request. */
export function readKeptBytes(fields: FieldReader): Uint8Array {
  return Buffer.from(fields.nullableBytes() ?? [])
}
