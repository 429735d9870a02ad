/** Heartbeat 1 to 2: the versions before static members (KIP-345). */
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'
import { readGroupMember } from './group-member.js'

export const heartbeat: ServerCodec<ServedRequest<'Heartbeat'>, ServedResponse<'Heartbeat'>> = {
  name: 'Heartbeat',
  apiKey: 12,
  minVersion: 1,
  maxVersion: 2,
  flexibleFrom: 4,
  decodeRequest: (fields) => ({ api: 'Heartbeat', ...readGroupMember(fields) }),
  serve: async (request, { ask }) => await ask<'Heartbeat'>(request),
  encodeResponse: (fields, { errorCode }) => {
    fields.int32(noThrottle).int16(errorCode)
  },
}
