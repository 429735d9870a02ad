/** AddOffsetsToTxn 0 to 3: enlists a group's offsets in a transaction. */
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'
import { readTransactionIdentity } from './transaction-identity.js'

export const addOffsetsToTxn: ServerCodec<ServedRequest<'AddOffsetsToTxn'>, ServedResponse<'AddOffsetsToTxn'>> = {
  name: 'AddOffsetsToTxn',
  apiKey: 25,
  minVersion: 0,
  maxVersion: 3,
  flexibleFrom: 3,
  decodeRequest: (fields) => {
    const identity = readTransactionIdentity(fields)
    const groupId = fields.string()
    fields.end()
    return { api: 'AddOffsetsToTxn', ...identity, groupId }
  },
  serve: async (request, { ask }) => await ask<'AddOffsetsToTxn'>(request),
  encodeResponse: (fields, { errorCode }) => {
    fields.int32(noThrottle).int16(errorCode).end()
  },
}
