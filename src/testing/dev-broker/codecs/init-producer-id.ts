/** InitProducerId 0 to 4: a producer id, and a mint of its epoch; from version 3 on with the pair that is expected (KIP-360). */
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'

const noProducerId = -1n
const noProducerEpoch = -1

export const initProducerId: ServerCodec<ServedRequest<'InitProducerId'>, ServedResponse<'InitProducerId'>> = {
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
    fields.end()
    return { api: 'InitProducerId', transactionalId, transactionTimeoutMs, producerId, producerEpoch }
  },
  serve: async (request, { ask }) => await ask<'InitProducerId'>(request),
  encodeResponse: (fields, { errorCode, producerId, producerEpoch }) => {
    fields.int32(noThrottle).int16(errorCode).int64(producerId).int16(producerEpoch).end()
  },
}
