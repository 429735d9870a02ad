/** EndTxn 0 to 5: commits or aborts. From version 5 on, the response has the next producer id and epoch (KIP-890). */
import { noThrottle, type RelayedCodec } from '../server-codec.js'
import { readTransactionIdentity } from './shared-fields.js'

export const endTxn: RelayedCodec<'EndTxn'> = {
  name: 'EndTxn',
  apiKey: 26,
  minVersion: 0,
  maxVersion: 5,
  flexibleFrom: 3,
  decodeRequest: (fields) => ({ api: 'EndTxn', ...readTransactionIdentity(fields), committed: fields.boolean() }),
  encodeResponse: (fields, { errorCode, producerId, producerEpoch }, version) => {
    fields.int32(noThrottle).int16(errorCode)
    if (version >= 5) fields.int64(producerId).int16(producerEpoch)
  },
}
