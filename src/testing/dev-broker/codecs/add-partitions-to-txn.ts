/** AddPartitionsToTxn 0 to 3: enlists partitions in a transaction. The later versions are those of brokers among themselves. */
import type { ServedRequest, ServedResponse } from '../../memory/served.js'
import { noThrottle, type ServerCodec } from '../server-codec.js'
import { readTopicPartitions, writeTopicErrors } from './topic-partitions.js'
import { readTransactionIdentity } from './transaction-identity.js'

export const addPartitionsToTxn: ServerCodec<
  ServedRequest<'AddPartitionsToTxn'>,
  ServedResponse<'AddPartitionsToTxn'>
> = {
  name: 'AddPartitionsToTxn',
  apiKey: 24,
  minVersion: 0,
  maxVersion: 3,
  flexibleFrom: 3,
  decodeRequest: (fields) => {
    const identity = readTransactionIdentity(fields)
    const topics = readTopicPartitions(fields)
    fields.end()
    return { api: 'AddPartitionsToTxn', ...identity, topics }
  },
  serve: async (request, { ask }) => await ask<'AddPartitionsToTxn'>(request),
  encodeResponse: (fields, { topics }) => {
    fields.int32(noThrottle)
    writeTopicErrors(fields, topics)
    fields.end()
  },
}
