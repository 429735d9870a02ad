/** Heartbeat 1 to 2: the versions before static members (KIP-345). */
import { noThrottle, type RelayedCodec } from '../server-codec.js'
import { readGroupMember } from './shared-fields.js'

export const heartbeat: RelayedCodec<'Heartbeat'> = {
  name: 'Heartbeat',
  apiKey: 12,
  minVersion: 1,
  maxVersion: 2,
  flexibleFrom: 4,
  decodeRequest: (fields) => ({ api: 'Heartbeat', ...readGroupMember(fields) }),
  encodeResponse: (fields, { errorCode }) => {
    fields.int32(noThrottle).int16(errorCode)
  },
}
