/**
 * InitProducerId 0 to 4: a producer id, and a bump of its epoch; from version 3 on with the expected id and epoch
 * (KIP-360).
 */
import { noThrottle, type RelayedCodec } from '../server-codec.js'

const noProducerId = -1n
const noProducerEpoch = -1

export const initProducerId: RelayedCodec<'InitProducerId'> = {
  name: 'InitProducerId',
  apiKey: 22,
  minVersion: 0,
  maxVersion: 4,
  flexibleFrom: 2,
  decodeRequest: (fields, version) => {
    const transactionalId = fields.nullableString()
    const transactionTimeoutMs = fields.int32()
    const producerId = version >= 3 ? fields.int64() : noProducerId
    const producerEpoch = version >= 3 ? fields.int16() : noProducerEpoch
    return { api: 'InitProducerId', transactionalId, transactionTimeoutMs, producerId, producerEpoch }
  },
  encodeResponse: (fields, { errorCode, producerId, producerEpoch }) => {
    fields.int32(noThrottle).int16(errorCode).int64(producerId).int16(producerEpoch)
  },
}
