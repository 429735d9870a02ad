/** SyncGroup 1 to 2: the versions before static members (KIP-345). */
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'
import { readGroupMember, readKeptBytes } from './group-member.js'

export const syncGroup: ServerCodec<ServedRequest<'SyncGroup'>, ServedResponse<'SyncGroup'>> = {
  name: 'SyncGroup',
  apiKey: 14,
  minVersion: 1,
  maxVersion: 2,
  flexibleFrom: 4,
  decodeRequest: (fields) => ({
    api: 'SyncGroup',
    ...readGroupMember(fields),
    assignments: fields.array((one) => ({
      memberId: one.string(),
      assignment: readKeptBytes(one),
    })),
  }),
  serve: async (request, { ask }) => await ask<'SyncGroup'>(request),
  encodeResponse: (fields, { errorCode, assignment }) => {
    fields.int32(noThrottle).int16(errorCode).bytes(assignment)
  },
}
