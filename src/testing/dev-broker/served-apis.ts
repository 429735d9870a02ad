/** Every API that the dev broker serves and announces by ApiVersions. */
import { addOffsetsToTxn } from './codecs/add-offsets-to-txn.js'
import { addPartitionsToTxn } from './codecs/add-partitions-to-txn.js'
import { alterConfigs } from './codecs/alter-configs.js'
import { apiVersions } from './codecs/api-versions.js'
import { createPartitions } from './codecs/create-partitions.js'
import { createTopics } from './codecs/create-topics.js'
import { deleteGroups } from './codecs/delete-groups.js'
import { deleteRecords } from './codecs/delete-records.js'
import { deleteTopics } from './codecs/delete-topics.js'
import { describeAcls } from './codecs/describe-acls.js'
import { describeConfigs } from './codecs/describe-configs.js'
import { describeGroups } from './codecs/describe-groups.js'
import { describeProducers } from './codecs/describe-producers.js'
import { describeTransactions } from './codecs/describe-transactions.js'
import { endTxn } from './codecs/end-txn.js'
import { fetch } from './codecs/fetch.js'
import { findCoordinator } from './codecs/find-coordinator.js'
import { heartbeat } from './codecs/heartbeat.js'
import { initProducerId } from './codecs/init-producer-id.js'
import { joinGroup } from './codecs/join-group.js'
import { leaveGroup } from './codecs/leave-group.js'
import { listGroups } from './codecs/list-groups.js'
import { listOffsets } from './codecs/list-offsets.js'
import { listTransactions } from './codecs/list-transactions.js'
import { metadata } from './codecs/metadata.js'
import { offsetCommit } from './codecs/offset-commit.js'
import { offsetFetch } from './codecs/offset-fetch.js'
import { produce } from './codecs/produce.js'
import { syncGroup } from './codecs/sync-group.js'
import { txnOffsetCommit } from './codecs/txn-offset-commit.js'
import { relayedApi, type ServedApi, servedApi } from './server-codec.js'

export const servedApis: readonly ServedApi[] = [
  servedApi(produce),
  servedApi(fetch),
  relayedApi(listOffsets),
  servedApi(metadata),
  relayedApi(offsetCommit),
  servedApi(offsetFetch),
  servedApi(findCoordinator),
  servedApi(joinGroup),
  relayedApi(heartbeat),
  relayedApi(leaveGroup),
  relayedApi(syncGroup),
  servedApi(describeGroups),
  servedApi(listGroups),
  servedApi(apiVersions(() => servedApis)),
  servedApi(createTopics),
  servedApi(deleteTopics),
  servedApi(deleteRecords),
  relayedApi(initProducerId),
  relayedApi(addPartitionsToTxn),
  relayedApi(addOffsetsToTxn),
  relayedApi(endTxn),
  relayedApi(txnOffsetCommit),
  servedApi(describeAcls),
  servedApi(describeConfigs),
  servedApi(alterConfigs),
  servedApi(createPartitions),
  servedApi(deleteGroups),
  servedApi(describeProducers),
  relayedApi(describeTransactions),
  relayedApi(listTransactions),
]
