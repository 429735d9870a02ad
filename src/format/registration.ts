/**
 * The value of a registration: `version i16 = 0 | member string | registered_at i64 ms`, frozen.
 *
 * The record's offset, not `registered_at`, is the member's place in the queue. The member named here may differ from
 * the one in the key; then the key counts, and that is the caller's to know.
 */
import { byteReader, byteWriter, expectEnd, readInt64, writeInt16, writeInt64, writeString } from './bytes.js'
import { type MemberId, memberBytes, readMember } from './names.js'
import { formatVersion, readVersion } from './version.js'

/** The value of a registration record of the coordination topic, by which a member joins the queue for a role. */
export interface Registration {
  /** The id of the member that joins the queue. */
  readonly member: MemberId
  /**
   * When the member registered, in ms since 1970 by its own wall clock. Any int64 is valid, and the election does not
   * rely on it.
   */
  readonly registeredAt: bigint
}

/**
 * Encodes the value of a registration record.
 *
 * @throws `CONFIG` for an invalid name or a time outside int64.
 */
export function encodeRegistration(registration: Registration): Uint8Array {
  const member = memberBytes(registration.member)
  const writer = byteWriter(12 + member.byteLength)
  writeInt16(writer, formatVersion)
  writeString(writer, member)
  writeInt64(writer, 'registeredAt', registration.registeredAt)
  return writer.bytes
}

/**
 * Decodes the value of a registration record. Call `isTombstone` first.
 *
 * @throws `FORMAT` for other bytes, with one of the parts `registration.version`, `.member`, `.registered_at`, `.end`.
 */
export function decodeRegistration(bytes: Uint8Array): Registration {
  const reader = byteReader('registration', bytes)
  readVersion(reader)
  const member = readMember(reader, 'member')
  const registeredAt = readInt64(reader, 'registered_at')
  expectEnd(reader)
  return { member, registeredAt }
}

/** No member's id begins with this. A tombstone for it and the offset of a registration is a *sign of life*. */
export const signPrefix = '~alive-'

/** The name under which the registration at `offset` gives its signs of life. */
export function signOf(offset: bigint): MemberId {
  return `${signPrefix}${offset}` as MemberId
}
