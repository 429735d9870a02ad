/** SyncGroup 1 to 2: the versions before static members (KIP-345). */
import { noThrottle, type RelayedCodec } from '../server-codec.js'
import { readGroupMember, readKeptBytes } from './shared-fields.js'

export const syncGroup: RelayedCodec<'SyncGroup'> = {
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
  encodeResponse: (fields, { errorCode, assignment }) => {
    fields.int32(noThrottle).int16(errorCode).bytes(assignment)
  },
}
