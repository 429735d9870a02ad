/** AddOffsetsToTxn 0 to 3: enlists a group's offsets in a transaction. */
import { noThrottle, type RelayedCodec } from '../server-codec.js'
import { readTransactionIdentity } from './shared-fields.js'

export const addOffsetsToTxn: RelayedCodec<'AddOffsetsToTxn'> = {
  name: 'AddOffsetsToTxn',
  apiKey: 25,
  minVersion: 0,
  maxVersion: 3,
  flexibleFrom: 3,
  decodeRequest: (fields) => ({ api: 'AddOffsetsToTxn', ...readTransactionIdentity(fields), groupId: fields.string() }),
  encodeResponse: (fields, { errorCode }) => {
    fields.int32(noThrottle).int16(errorCode)
  },
}
