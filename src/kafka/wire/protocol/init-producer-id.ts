/**
 * InitProducerId: a plain epoch bump, or a conditional one with an expected producer id and epoch (KIP-360). A fenced
 * producer gets code 90, or 47 in version 3.
 */
import type { ApiCodec } from './codec.js'

export const initProducerId: ApiCodec<'InitProducerId'> = {
  name: 'InitProducerId',
  apiKey: 22,
  minVersion: 3,
  maxVersion: 4,
  flexibleFrom: 2,
  encodeRequest: (writer, request) => {
    writer.string(request.transactionalId).int32(request.transactionTimeoutMs)
    writer.int64(request.producerId).int16(request.producerEpoch).end()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const response = { errorCode: reader.int16(), producerId: reader.int64(), producerEpoch: reader.int16() }
    reader.end()
    return { throttleMs, response }
  },
}
