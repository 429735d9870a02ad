/**
 * Sends one ListOffsets to each broker for all partitions that are asked for in the same tick.
 *
 * A broker serves a connection's requests one by one. With a request for each partition, the last would time out on a
 * slow cluster, and reset the connection.
 */
import { deferred } from '../../base/deferred.js'
import type { ApiRequest, ApiResponse, Node } from './api-table.js'
import type { ClusterConnection, RequestOptions } from './connection.js'

type AskedPartition = ApiRequest<'ListOffsets'>['partitions'][number]

interface Batch {
  readonly node: Node
  readonly topic: string
  readonly at: AskedPartition['at'] | 'stable'
  /** By partition, because a broker refuses a request that names one twice. */
  readonly partitions: Map<number, AskedPartition>
  expiresAt: number
  readonly send: () => void
  readonly response: Promise<ApiResponse<'ListOffsets'>>
}

/** A request has the earliest deadline of its callers, so only those with nearly the same deadline share one. */
const sameDeadlineMs = 100

export class OffsetRequests {
  readonly #connection: ClusterConnection
  #batches: Batch[] = []

  constructor(connection: ClusterConnection) {
    this.#connection = connection
  }

  /** The response may list other partitions too. It is never older than the call. */
  ask(
    node: Node,
    topic: string,
    { partition, currentLeaderEpoch, at }: Omit<AskedPartition, 'at'> & Pick<Batch, 'at'>,
    { expiresAt }: RequestOptions,
  ): Batch['response'] {
    const fits = (one: Batch): boolean =>
      one.node.id === node.id &&
      one.topic === topic &&
      one.at === at &&
      Math.abs(one.expiresAt - expiresAt) < sameDeadlineMs
    const batch = this.#batches.find(fits) ?? this.#begin({ node, topic, at, expiresAt })
    batch.expiresAt = Math.min(batch.expiresAt, expiresAt)
    batch.partitions.set(partition, { partition, currentLeaderEpoch, at: at === 'stable' ? 'latest' : at })
    return batch.response
  }

  #begin(first: Pick<Batch, 'node' | 'topic' | 'at' | 'expiresAt'>): Batch {
    const { node, topic, at } = first
    const { promise: response, resolve, reject } = deferred<ApiResponse<'ListOffsets'>>()
    const send = (): void => {
      const partitions = [...batch.partitions.values()]
      const request = {
        api: 'ListOffsets',
        ...(at === 'stable' && { isolation: 1 as const }),
        topic,
        partitions,
      } as const
      this.#connection.request(node, 'work', request, { expiresAt: batch.expiresAt }).then(resolve, reject)
    }
    const batch: Batch = { ...first, partitions: new Map(), send, response }
    if (this.#batches.push(batch) === 1) void Promise.resolve().then(() => this.#sendAll())
    return batch
  }

  /** The starts go first, so that a caller that asks for both never gets a start beyond the end. */
  #sendAll(): void {
    const batches = this.#batches
    this.#batches = []
    for (const batch of batches) if (batch.at === 'earliest') batch.send()
    for (const batch of batches) if (batch.at !== 'earliest') batch.send()
  }
}
