/** LeaveGroup 1 to 2: the versions before static members (KIP-345). */
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'

export const leaveGroup: ServerCodec<ServedRequest<'LeaveGroup'>, ServedResponse<'LeaveGroup'>> = {
  name: 'LeaveGroup',
  apiKey: 13,
  minVersion: 1,
  maxVersion: 2,
  flexibleFrom: 4,
  decodeRequest: (fields) => ({ api: 'LeaveGroup', groupId: fields.string(), memberId: fields.string() }),
  serve: async (request, { ask }) => await ask<'LeaveGroup'>(request),
  encodeResponse: (fields, { errorCode }) => {
    fields.int32(noThrottle).int16(errorCode)
  },
}
