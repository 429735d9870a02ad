/**
 * The key of each API and the newest version of it that this library sends (I4, constant token). Requests in the same
 * process carry no version, and the response depends on it. A test compares the table with the codecs of
 * `src/kafka/wire`.
 */
import type { ApiName } from '../../kafka/requests/api-table.js'

export const seamVersions: { readonly [A in ApiName]: { readonly apiKey: number; readonly version: number } } = {
  Produce: { apiKey: 0, version: 9 },
  Fetch: { apiKey: 1, version: 12 },
  FetchCommitted: { apiKey: 1, version: 12 },
  ListOffsets: { apiKey: 2, version: 8 },
  Metadata: { apiKey: 3, version: 12 },
  OffsetFetch: { apiKey: 9, version: 7 },
  FindCoordinator: { apiKey: 10, version: 4 },
  FindCoordinators: { apiKey: 10, version: 4 },
  DescribeGroups: { apiKey: 15, version: 5 },
  ListGroups: { apiKey: 16, version: 5 },
  ApiVersions: { apiKey: 18, version: 3 },
  CreateTopics: { apiKey: 19, version: 5 },
  DeleteTopics: { apiKey: 20, version: 4 },
  InitProducerId: { apiKey: 22, version: 4 },
  AddPartitionsToTxn: { apiKey: 24, version: 3 },
  AddOffsetsToTxn: { apiKey: 25, version: 3 },
  EndTxn: { apiKey: 26, version: 4 },
  TxnOffsetCommit: { apiKey: 28, version: 3 },
  DescribeAcls: { apiKey: 29, version: 2 },
  DescribeConfigs: { apiKey: 32, version: 4 },
  DescribeBrokerConfigs: { apiKey: 32, version: 4 },
  DescribeProducers: { apiKey: 61, version: 0 },
  DescribeTransactions: { apiKey: 65, version: 0 },
  ListTransactions: { apiKey: 66, version: 1 },
  ConsumerGroupDescribe: { apiKey: 69, version: 0 },
  StreamsGroupDescribe: { apiKey: 89, version: 0 },
}
