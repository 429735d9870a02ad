/** DescribeTransactions: a lookup of transactional ids, at their coordinator (KIP-664). */
import type { ApiCodec } from './codec.js'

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
        topics: transaction.array((topicReader) => {
          const topic = topicReader.string()
          const partitions = topicReader.array((partition) => partition.int32())
          topicReader.end()
          return { topic, partitions }
        }),
      }
      transaction.end()
      return description
    })
    reader.end()
    return { throttleMs, response: { transactions } }
  },
}
