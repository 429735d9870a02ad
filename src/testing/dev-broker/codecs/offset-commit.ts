/** OffsetCommit 2 to 6: the versions before static members (KIP-345). Offsets are kept for good, whatever retention is asked for. */
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'
import { readGroupMember } from './group-member.js'
import { readOffsetsToCommit } from './offsets-to-commit.js'
import { writeTopicErrors } from './topic-partitions.js'

export const offsetCommit: ServerCodec<ServedRequest<'OffsetCommit'>, ServedResponse<'OffsetCommit'>> = {
  name: 'OffsetCommit',
  apiKey: 8,
  minVersion: 2,
  maxVersion: 6,
  flexibleFrom: 8,
  decodeRequest: (fields, version) => {
    const member = readGroupMember(fields)
    if (version <= 4) fields.int64() // Retention.
    return { api: 'OffsetCommit', ...member, topics: readOffsetsToCommit(fields, version >= 6) }
  },
  serve: async (request, { ask }) => await ask<'OffsetCommit'>(request),
  encodeResponse: (fields, { topics }, version) => {
    if (version >= 3) fields.int32(noThrottle)
    writeTopicErrors(fields, topics)
  },
}
