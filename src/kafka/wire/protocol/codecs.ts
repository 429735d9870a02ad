/** Every codec, by the name of its API. */
import type { ApiName } from '../../requests/api-table.js'
import { addOffsetsToTxn } from './add-offsets-to-txn.js'
import { addPartitionsToTxn } from './add-partitions-to-txn.js'
import { apiVersions } from './api-versions.js'
import type { ApiCodec } from './codec.js'
import { consumerGroupDescribe } from './consumer-group-describe.js'
import { createTopics } from './create-topics.js'
import { deleteTopics } from './delete-topics.js'
import { describeAcls } from './describe-acls.js'
import { describeBrokerConfigs, describeConfigs } from './describe-configs.js'
import { describeGroups } from './describe-groups.js'
import { describeProducers } from './describe-producers.js'
import { describeTransactions } from './describe-transactions.js'
import { endTxn } from './end-txn.js'
import { fetch, fetchCommitted } from './fetch.js'
import { findCoordinator, findCoordinators } from './find-coordinator.js'
import { initProducerId } from './init-producer-id.js'
import { listGroups } from './list-groups.js'
import { listOffsets } from './list-offsets.js'
import { listTransactions } from './list-transactions.js'
import { metadata } from './metadata.js'
import { offsetFetch } from './offset-fetch.js'
import { produce } from './produce.js'
import { streamsGroupDescribe } from './streams-group-describe.js'
import { txnOffsetCommit } from './txn-offset-commit.js'

export const codecs: { readonly [A in ApiName]: ApiCodec<A> } = {
  ApiVersions: apiVersions,
  Metadata: metadata,
  FindCoordinator: findCoordinator,
  FindCoordinators: findCoordinators,
  InitProducerId: initProducerId,
  AddPartitionsToTxn: addPartitionsToTxn,
  AddOffsetsToTxn: addOffsetsToTxn,
  Produce: produce,
  EndTxn: endTxn,
  TxnOffsetCommit: txnOffsetCommit,
  Fetch: fetch,
  ListOffsets: listOffsets,
  DescribeTransactions: describeTransactions,
  CreateTopics: createTopics,
  DeleteTopics: deleteTopics,
  DescribeConfigs: describeConfigs,
  DescribeBrokerConfigs: describeBrokerConfigs,
  ListTransactions: listTransactions,
  DescribeProducers: describeProducers,
  DescribeAcls: describeAcls,
  FetchCommitted: fetchCommitted,
  OffsetFetch: offsetFetch,
  DescribeGroups: describeGroups,
  ConsumerGroupDescribe: consumerGroupDescribe,
  StreamsGroupDescribe: streamsGroupDescribe,
  ListGroups: listGroups,
}
