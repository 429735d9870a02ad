/**
 * What the contract is run against: one cluster, reached by the seam, and what the contract needs to do to it.
 *
 * Data and interfaces only. A target responds and moves; it judges nothing.
 */

import type { Runtime } from '../../../src/base/runtime.js'
import type { Node } from '../../../src/kafka/requests/api-table.js'
import type { ClusterConnection } from '../../../src/kafka/requests/connection.js'
import type { ServedName, ServedRequest, ServedResponse } from '../../../src/testing/memory/served.js'

/** What is known of a target before it runs: cases are chosen, and responses foretold, by it. */
export interface TargetFacts {
  readonly brokers: 1 | 3
  /** The cluster's level of the feature `transaction.version`. */
  readonly transactionVersion: 0 | 2
  /** The version of a real Kafka, such as 3.9 or 4.1; undefined for the cluster in memory, by whatever transport. */
  readonly kafka: number | undefined
  /** Whether a transactional id can be brought to its last epoch here. */
  readonly ages: boolean
}

/** APIs and versions that the seam does not send, as other clients do. */
export type OtherApi = Extract<
  ServedName,
  | 'InitProducerId'
  | 'AddPartitionsToTxn'
  | 'EndTxn'
  | 'Produce'
  | 'Fetch'
  | 'ListOffsets'
  | 'OffsetFetch'
  | 'JoinGroup'
  | 'SyncGroup'
  | 'Heartbeat'
  | 'LeaveGroup'
  | 'OffsetCommit'
  | 'TxnOffsetCommit'
  | 'DescribeGroups'
  | 'DeleteTopics'
  | 'DeleteRecords'
  | 'AlterConfigs'
  | 'ListGroups'
  | 'DeleteGroups'
>

export interface OtherClient {
  /** Sends one request in the version that is named. */
  ask<A extends OtherApi>(
    node: Node,
    request: ServedRequest<A> & { readonly api: A },
    version: number,
  ): Promise<ServedResponse<A>>
  close(): void
}

/** A cluster that runs. */
export interface Target {
  readonly facts: TargetFacts
  /** Its time: nothing of the contract waits by another. */
  readonly runtime: Runtime
  readonly connection: ClusterConnection
  /** Opens one more connection, which its user closes. */
  connect(): ClusterConnection
  readonly other: OtherClient
  /** One more, with connections of its own: who waits for a response on one asks nothing else there. */
  readonly another: OtherClient
  /** Runs a case; where time stands still until it is moved, moves it. */
  run(body: () => Promise<void>): Promise<void>
  /** Another replica leads the partition when it resolves. */
  moveLeader(topic: string, partition: number, to: number): Promise<void>
  /** Another broker leads the id's partition of the state topic when it resolves. It may still be loading it. */
  moveCoordinator(transactionalId: string, to: number): Promise<void>
  /** A clean stop; resolves when the broker is down. Only where there are three. */
  stopBroker(nodeId: number): Promise<void>
  startBroker(nodeId: number): Promise<void>
  /** Raises the epoch of an id, as many epoch bumps would; only where `ages`. */
  age(transactionalId: string, producerEpoch: number): Promise<void>
  close(): Promise<void>
}
