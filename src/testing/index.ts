/**
 * Tests without Kafka: fakes of a leadership and of an entity, a cluster in memory, a manual clock, and a broker for
 * development.
 *
 * Test entities with {@link testEntities}, a function that takes a leadership with {@link fakeLeadership}, and an
 * election with {@link MemoryCluster}.
 *
 * @module mandate/testing
 */

export type { Node as BrokerAddress } from '../kafka/requests/api-table.js'
export type {
  FetchedBatch,
  FetchedRecord,
  MissingCodec,
  ProducedBatch,
  ProducedRecord,
  RecordHeader,
} from '../kafka/requests/record-types.js'
export { ManualClock, type ManualClockOptions } from './clock.js'
export { coordinationError } from './coordination-error.js'
export { type DevBroker, startDevBroker } from './dev-broker/dev-broker.js'
export type { DevBrokerLogger } from './dev-broker/log.js'
export type { ClusterServerOptions, DevBrokerBaseOptions, DevBrokerOptions } from './dev-broker/options.js'
export { type FakeEntity, type FakeEntityOptions, fakeEntity } from './fake-entity.js'
export { type FakeLeadership, type FakeLeadershipOptions, fakeLeadership, type LossCode } from './fake-leadership.js'
export { MemoryCluster, type MemoryClusterOptions } from './memory/cluster.js'
export type { CommittedHeader, CommittedRecord } from './memory/committed-record.js'
export type { MemoryLink } from './memory/connection.js'
export type { ArrivedRequest, Fault, RequestMatch, Rule } from './memory/fault-rules.js'
export type { CommittedOffset } from './memory/group-offsets.js'
export type { TakeOver as MoveLeaderOptions } from './memory/partition.js'
export type { KafkaRequest, ServingCluster, StoredBatch, StoredRecord } from './memory/served.js'
export type { ClusterTimings, GivenTimings } from './memory/timings.js'
export type {
  EnlistedPartition,
  ProducerIdAndEpoch,
  TransactionalState,
  TransactionState,
} from './memory/transactional-id.js'
export type { CommittedGroupOffsets } from './recorded-connection.js'
export type { StoredTestState } from './stored-states.js'
export { type EntityWorld, type EntityWorldOptions, testEntities } from './test-entities.js'
