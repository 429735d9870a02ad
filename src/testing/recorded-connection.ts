/**
 * A connection to a cluster in memory that records what one producer commits, and creates each topic that a request names.
 *
 * The cluster answers every request; this class only reads requests and answers.
 */

import type { ApiName, ApiRequest, ApiResponse, Node } from '../kafka/requests/api-table.js'
import type { ChannelName, ClusterConnection, RequestOptions } from '../kafka/requests/connection.js'
import { ForwardingConnection } from './forwarding-connection.js'
import type { MemoryCluster } from './memory/cluster.js'
import { type CommittedRecord, committedRecord } from './memory/committed-record.js'

/** Consumer offsets that one transaction committed for a group. */
export interface CommittedGroupOffsets {
  /** The id of the consumer group for which the offsets were committed. */
  readonly consumerGroupId: string
  /** The committed offsets, grouped by topic. */
  readonly topics: readonly {
    /** The name of the topic that was consumed. */
    readonly topic: string
    /** One offset for each partition of the topic that was consumed. */
    readonly partitions: readonly {
      /** The number of the partition that was consumed. */
      readonly partition: number
      /** The offset of the next record that the group reads. */
      readonly offset: bigint
      /** The leader epoch of the record before `offset`. */
      readonly leaderEpoch?: number
      /** The text that was committed with the offset, or null. */
      readonly metadata: string | null
    }[]
  }[]
}

export class RecordedConnection extends ForwardingConnection {
  readonly committed: CommittedRecord[] = []
  readonly committedOffsets: CommittedGroupOffsets[] = []
  readonly #cluster: MemoryCluster
  readonly #partitions: number
  readonly #topics = new Set<string>()
  #records: CommittedRecord[] = []
  #offsets: CommittedGroupOffsets[] = []

  constructor(inner: ClusterConnection, cluster: MemoryCluster, partitions: number) {
    super(inner)
    this.#cluster = cluster
    this.#partitions = partitions
  }

  override async request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    const asked: ApiRequest<ApiName> = request
    for (const named of 'topics' in asked ? asked.topics : []) {
      this.make(typeof named === 'string' ? named : named.topic)
    }
    const response = await super.request<A>(node, channel, request, options)
    if (asked.api === 'Produce') this.#noteRecords(asked, response as ApiResponse<'Produce'>)
    else if (asked.api === 'TxnOffsetCommit') {
      this.#offsets.push({ consumerGroupId: asked.groupId, topics: asked.topics })
    } else if (asked.api === 'EndTxn') {
      const { errorCode } = response as ApiResponse<'EndTxn'>
      if (errorCode === 0 && asked.committed) {
        for (const record of this.#records) this.committed.push(record)
        for (const offsets of this.#offsets) this.committedOffsets.push(offsets)
      }
      this.#records = []
      this.#offsets = []
    }
    return response
  }

  /** Creates the topic if it is new, and returns its number of partitions. */
  make(topic: string): number {
    if (this.#topics.has(topic)) return this.#partitions
    this.#topics.add(topic)
    try {
      this.#cluster.createTopic(topic, { partitions: this.#partitions })
    } catch {
      // An invalid topic name: the request goes on, and the cluster answers it as Kafka does.
    }
    return this.#partitions
  }

  #noteRecords({ topics }: ApiRequest<'Produce'>, response: ApiResponse<'Produce'>): void {
    for (const { topic, partitions } of topics) {
      const answered = response.topics.find((one) => one.topic === topic)?.partitions ?? []
      for (const { partition, batch } of partitions) {
        const { errorCode, baseOffset = 0n } = answered.find((one) => one.partition === partition) ?? {}
        if (errorCode !== 0) continue
        batch.records.forEach((record, index) => {
          this.#records.push(
            committedRecord({ topic, partition }, batch, { ...record, offset: baseOffset + BigInt(index) }),
          )
        })
      }
    }
  }
}
