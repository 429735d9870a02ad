/** DescribeTransactions 0: what the coordinator knows of transactional ids (KIP-664). */
import { noThrottle, type RelayedCodec } from '../server-codec.js'
import { writeTopics } from './shared-fields.js'

export const describeTransactions: RelayedCodec<'DescribeTransactions'> = {
  name: 'DescribeTransactions',
  apiKey: 65,
  minVersion: 0,
  maxVersion: 0,
  flexibleFrom: 0,
  decodeRequest: (fields) => ({ api: 'DescribeTransactions', transactionalIds: fields.array((id) => id.string()) }),
  encodeResponse: (fields, { transactions }) => {
    fields.int32(noThrottle).array(transactions, (writer, transaction) => {
      writer.int16(transaction.errorCode).string(transaction.transactionalId).string(transaction.state)
      writer.int32(transaction.timeoutMs).int64(transaction.startTimeMs)
      writer.int64(transaction.producerId).int16(transaction.producerEpoch)
      writeTopics(writer, transaction.topics, (partition, index) => partition.int32(index))
      writer.end()
    })
  },
}
