/** LeaveGroup 1 to 2: the versions before static members (KIP-345). */
import { noThrottle, type RelayedCodec } from '../server-codec.js'

export const leaveGroup: RelayedCodec<'LeaveGroup'> = {
  name: 'LeaveGroup',
  apiKey: 13,
  minVersion: 1,
  maxVersion: 2,
  flexibleFrom: 4,
  decodeRequest: (fields) => ({ api: 'LeaveGroup', groupId: fields.string(), memberId: fields.string() }),
  encodeResponse: (fields, { errorCode }) => {
    fields.int32(noThrottle).int16(errorCode)
  },
}
