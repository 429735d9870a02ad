/** EndTxn 0 to 5: commits or aborts; from version 5 on the answer carries the pair to go on with (KIP-890). */
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'
import { readTransactionIdentity } from './transaction-identity.js'

export const endTxn: ServerCodec<ServedRequest<'EndTxn'>, ServedResponse<'EndTxn'>> = {
  name: 'EndTxn',
  apiKey: 26,
  minVersion: 0,
  maxVersion: 5,
  flexibleFrom: 3,
  decodeRequest: (fields) => {
    const identity = readTransactionIdentity(fields)
    const committed = fields.boolean()
    fields.end()
    return { api: 'EndTxn', ...identity, committed }
  },
  serve: async (request, { ask }) => await ask<'EndTxn'>(request),
  encodeResponse: (fields, { errorCode, producerId, producerEpoch }, version) => {
    fields.int32(noThrottle).int16(errorCode)
    if (version >= 5) fields.int64(producerId).int16(producerEpoch)
    fields.end()
  },
}
