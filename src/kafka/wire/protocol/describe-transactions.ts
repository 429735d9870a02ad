/** DescribeTransactions: a lookup of transactional ids, at their coordinator (KIP-664). */
import type { ApiCodec } from './codec.js'
import { readTopics } from './topics.js'

export const describeTransactions: ApiCodec<'DescribeTransactions'> = {
  name: 'DescribeTransactions',
  apiKey: 65,
  minVersion: 0,
  maxVersion: 0,
  flexibleFrom: 0,
  encodeRequest: (writer, request) => {
    writer.array(request.transactionalIds, (_, id) => writer.string(id)).end()
  },
  decodeResponse: (reader) => {
    const throttleMs = reader.int32()
    const transactions = reader.array((transaction) => {
      const description = {
        errorCode: transaction.int16(),
        transactionalId: transaction.string(),
        state: transaction.string(),
        timeoutMs: transaction.int32(),
        startTimeMs: transaction.int64(),
        producerId: transaction.int64(),
        producerEpoch: transaction.int16(),
        topics: readTopics(transaction, (partition) => partition.int32()),
      }
      transaction.end()
      return description
    })
    reader.end()
    return { throttleMs, response: { transactions } }
  },
}
