/** A cluster of one broker by script: what most tests of this folder start from. */

import type {
  ActiveProducer,
  ApiResponse,
  MetadataTopic,
  Node,
  TransactionDescription,
} from '../../../src/kafka/requests/api-table.js'
import type { Cluster } from '../../../src/kafka/requests/cluster.js'
import { clusterOf } from '../../../src/kafka/requests/cluster.js'
import type { ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import { ManualClock } from '../../../src/testing/clock.js'
import type { SeenRequest } from '../../support/scripted-connection.js'
import { ScriptedConnection } from '../../support/scripted-connection.js'

export const node: Node = { id: 1, host: 'one', port: 9092 }
export const otherNode: Node = { id: 2, host: 'two', port: 9092 }
export const role = 'orders'
export const idAndEpoch = { producerId: 7n, producerEpoch: 3 } as const
export const requestTimeoutMs = 1_000

export interface World extends Cluster {
  readonly runtime: ManualClock
  readonly connection: ScriptedConnection
}

/** A cluster whose look-ups get responses: every topic has 4 partitions on `node`, which is every coordinator too. */
export function world(): World {
  const runtime = new ManualClock()
  const connection = new ScriptedConnection(runtime)
  const cluster = clusterOf(connection, { runtime, requestTimeoutMs, transactionTimeoutMs: 30_000 })
  connection.always('Metadata', ({ request }) => metadataOf(request.topics))
  connection.always('FindCoordinator', { errorCode: 0, errorMessage: null, node })
  return { ...cluster, runtime, connection }
}

export function metadataOf(topics: readonly string[], leader: Node = node): ApiResponse<'Metadata'> {
  return {
    brokers: [node, otherNode],
    clusterId: 'c',
    controllerId: 1,
    topics: topics.map((topic) => topicOf(topic, leader.id)),
  }
}

export function topicOf(topic: string, leaderId: number = node.id, errorCode = 0, partitions = 4): MetadataTopic {
  return {
    errorCode,
    topic,
    partitions: Array.from({ length: errorCode === 0 ? partitions : 0 }, (_, partition) => ({
      errorCode: 0,
      partition,
      leaderId,
      leaderEpoch: 4,
      replicas: [1],
      inSyncReplicas: [1],
    })),
  }
}

export function record(value: string): ProducedRecord {
  return { key: null, value: Buffer.from(value), headers: [], timestamp: 0n }
}

/** The same code for every partition that the request named. */
export function addResponse(errorCode: number) {
  return ({ request }: SeenRequest<'AddPartitionsToTxn'>): ApiResponse<'AddPartitionsToTxn'> => ({
    topics: request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map((partition) => ({ partition, errorCode })),
    })),
  })
}

/** The same code, or base offset, for every partition that the request named. */
export function produceResponse(errorCode: number, baseOffset = 100n, recordIndexes: readonly number[] = []) {
  return ({ request }: SeenRequest<'Produce'>): ApiResponse<'Produce'> => ({
    topics: request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({
        partition,
        errorCode,
        baseOffset: errorCode === 0 ? baseOffset : -1n,
        errorMessage: null,
        recordErrors: recordIndexes.map((batchIndex) => ({ batchIndex, message: null })),
      })),
    })),
  })
}

export function offsetCommitResponse(errorCode: number) {
  return ({ request }: SeenRequest<'TxnOffsetCommit'>): ApiResponse<'TxnOffsetCommit'> => ({
    topics: request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
    })),
  })
}

/** What came of a promise, looked at once it has settled. */
export interface Outcome<T> {
  readonly state: 'pending' | 'fulfilled' | 'rejected'
  readonly value?: T
  readonly error?: unknown
}

/** Watches a promise, so that a rejection is never unhandled and a test can move time meanwhile. */
export function watched<T>(promise: Promise<T>): { now(): Outcome<T> } {
  let outcome: Outcome<T> = { state: 'pending' }
  promise.then(
    (value) => {
      outcome = { state: 'fulfilled', value }
    },
    (error: unknown) => {
      outcome = { state: 'rejected', error }
    },
  )
  return { now: () => outcome }
}

/** Names `node` as the coordinator of every key, with the code that `codeOf` gives it. */
export function coordinatorsResponse(codeOf: (key: string) => number = () => 0) {
  return ({ request }: SeenRequest<'FindCoordinators'>): ApiResponse<'FindCoordinators'> => ({
    coordinators: request.keys.map((key) => ({ key, errorCode: codeOf(key), node })),
  })
}

/** Every id has an open transaction under `idAndEpoch`, but for what `changesOf` says. */
export function describeResponse(changesOf: (id: string) => Partial<TransactionDescription> = () => ({})) {
  const usual = { errorCode: 0, state: 'Ongoing', timeoutMs: 1, startTimeMs: 0n, topics: [], ...idAndEpoch }
  return ({ request }: SeenRequest<'DescribeTransactions'>): ApiResponse<'DescribeTransactions'> => ({
    transactions: request.transactionalIds.map((id) => ({ ...usual, transactionalId: id, ...changesOf(id) })),
  })
}

/** Every partition knows one producer for each argument. By default that is `idAndEpoch`, with two open records at offset 0. */
export function producersResponse(...changes: readonly Partial<ActiveProducer>[]) {
  const producers = changes.map((one) => ({
    ...idAndEpoch,
    lastSequence: 1,
    lastTimestamp: 5n,
    transactionStart: 0n,
    ...one,
  }))
  return ({ request }: SeenRequest<'DescribeProducers'>): ApiResponse<'DescribeProducers'> => ({
    partitions: request.partitions.map((partition) => ({ partition, errorCode: 0, producers })),
  })
}
