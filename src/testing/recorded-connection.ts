/**
 * A connection to a cluster in memory that records what one producer commits, and creates each topic that a request
 * names.
 *
 * The cluster serves every request; this class only reads requests and responses.
 */

import type { ApiName, ApiRequest, ApiResponse, Node } from '../kafka/requests/api-table.js'
import type { ChannelName, RequestOptions } from '../kafka/requests/connection.js'
import { type CommittedRecord, committedRecord } from './memory/committed-record.js'
import { TopicMakingConnection } from './topic-making-connection.js'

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

export class RecordedConnection extends TopicMakingConnection {
  readonly committed: CommittedRecord[] = []
  readonly committedOffsets: CommittedGroupOffsets[] = []
  #records: CommittedRecord[] = []
  #offsets: CommittedGroupOffsets[] = []

  override async request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>> {
    const asked: ApiRequest<ApiName> = request
    const response = await super.request<A>(node, channel, request, options)
    if (asked.api === 'Produce') this.#trackRecords(asked, response as ApiResponse<'Produce'>)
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

  #trackRecords({ topics }: ApiRequest<'Produce'>, response: ApiResponse<'Produce'>): void {
    for (const { topic, partitions } of topics) {
      const produced = response.topics.find((one) => one.topic === topic)?.partitions ?? []
      for (const { partition, batch } of partitions) {
        const { errorCode, baseOffset = 0n } = produced.find((one) => one.partition === partition) ?? {}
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
