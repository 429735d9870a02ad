/**
 * The requests that a broker in memory serves, and their answers: those of `kafka/requests/connection.ts`, and what other clients send.
 *
 * Types only. The answer can depend on the request's version, which is given beside the request.
 */
import type { ApiTable, Node } from '../../kafka/requests/api-table.js'
import type { FetchedBatch, FetchedRecord } from '../../kafka/requests/record-types.js'

/** A record of a log, with its own timestamp (milliseconds since 1970). */
export interface StoredRecord extends FetchedRecord {
  readonly timestamp: bigint
}

/** A record batch of a log. */
export interface StoredBatch extends FetchedBatch {
  readonly baseSequence: number
  readonly baseTimestamp: bigint
  readonly records: readonly StoredRecord[]
}

/**
 * 0 = everything below the high watermark, 1 = below the last stable offset, with the aborted ranges named.
 *
 * @inline
 */
export type Isolation = 0 | 1

export interface FetchedPartition {
  readonly partition: number
  readonly errorCode: number
  readonly highWatermark: bigint
  readonly lastStableOffset: bigint
  readonly logStartOffset: bigint
  readonly divergingEpoch?: { readonly epoch: number; readonly endOffset: bigint }
  readonly abortedTransactions: readonly { readonly producerId: bigint; readonly firstOffset: bigint }[]
  readonly batches: readonly StoredBatch[]
}

type Widened =
  | 'Metadata'
  | 'InitProducerId'
  | 'Produce'
  | 'EndTxn'
  | 'TxnOffsetCommit'
  | 'Fetch'
  | 'FetchCommitted'
  | 'ListOffsets'
  | 'OffsetFetch'
  | 'DescribeGroups'
  | 'ListGroups'
  | 'DeleteTopics'

/** A member of a consumer group; a client outside the group sends generation -1 and an empty member id. */
export interface GroupMember {
  readonly groupId: string
  readonly generationId: number
  readonly memberId: string
}

/**
 * A partition assignment strategy that a member supports, with data for the group's leader. The broker does not read
 * that data.
 *
 * @inline
 */
export interface GroupProtocol {
  readonly name: string
  readonly metadata: Uint8Array
}

/** Kafka's names; `Dead` is also the state of a group that does not exist. */
export type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead'

/** Every request that a broker in memory serves, by Kafka's API name. */
export interface ServedTable extends Omit<ApiTable, Widened> {
  /** An empty list of topics asks for the brokers alone, null for all topics. The request never creates a topic. */
  Metadata: {
    request: {
      readonly api: 'Metadata'
      readonly topics: readonly string[] | null
      readonly withAllTopics?: boolean
      readonly withAuthorizedOperations?: boolean
    }
    response: ApiTable['Metadata']['response']
  }
  /** Without a transactional id the answer is for an idempotent producer. */
  InitProducerId: {
    request: Omit<ApiTable['InitProducerId']['request'], 'transactionalId'> & {
      readonly transactionalId: string | null
    }
    response: ApiTable['InitProducerId']['response']
  }
  Produce: {
    request: ApiTable['Produce']['request'] & { readonly acks: -1 | 0 | 1 }
    response: ApiTable['Produce']['response']
  }
  /** From version 5 on the answer carries the producer id and epoch for the client's next transaction. */
  EndTxn: {
    request: ApiTable['EndTxn']['request']
    response: { readonly errorCode: number; readonly producerId: bigint; readonly producerEpoch: number }
  }
  /** The group's generation is checked if the request names one. */
  TxnOffsetCommit: {
    request: ApiTable['TxnOffsetCommit']['request'] & Partial<GroupMember>
    response: ApiTable['TxnOffsetCommit']['response']
  }
  Fetch: {
    request: {
      readonly api: 'Fetch'
      readonly isolation: Isolation
      readonly maxWaitMs: number
      readonly minBytes: number
      readonly maxBytes: number
      readonly topics: readonly {
        readonly topic: string
        readonly partitions: readonly {
          readonly partition: number
          readonly currentLeaderEpoch: number
          readonly offset: bigint
          readonly lastFetchedEpoch: number
          readonly maxBytes: number
        }[]
      }[]
    }
    response: {
      readonly errorCode: number
      readonly topics: readonly { readonly topic: string; readonly partitions: readonly FetchedPartition[] }[]
    }
  }
  /** `at` as a number is a timestamp: the first offset at or after it. */
  ListOffsets: {
    request: {
      readonly api: 'ListOffsets'
      readonly isolation: Isolation
      readonly topics: readonly {
        readonly topic: string
        readonly partitions: readonly {
          readonly partition: number
          readonly currentLeaderEpoch: number
          readonly at: 'earliest' | 'latest' | bigint
        }[]
      }[]
    }
    response: {
      readonly topics: readonly {
        readonly topic: string
        readonly partitions: readonly {
          readonly partition: number
          readonly errorCode: number
          readonly timestamp: bigint
          readonly offset: bigint
          readonly leaderEpoch: number
        }[]
      }[]
    }
  }
  DeleteTopics: {
    request: { readonly api: 'DeleteTopics'; readonly topic: string }
    response: { readonly errorCode: number }
  }
  /** `count` = how many partitions the topic has afterwards. */
  CreatePartitions: {
    request: { readonly api: 'CreatePartitions'; readonly topic: string; readonly count: number }
    response: { readonly errorCode: number; readonly errorMessage: string | null }
  }
  /** Removes what lies below `offset`; -1 = below the high watermark. */
  DeleteRecords: {
    request: {
      readonly api: 'DeleteRecords'
      readonly topic: string
      readonly partition: number
      readonly offset: bigint
    }
    response: { readonly errorCode: number; readonly lowWatermark: bigint }
  }
  /** Gives a topic these settings in place of its own: what is not named goes back to its default. */
  AlterConfigs: {
    request: {
      readonly api: 'AlterConfigs'
      readonly topic: string
      readonly configs: ReadonlyMap<string, string>
      readonly validateOnly: boolean
    }
    response: { readonly errorCode: number; readonly errorMessage: string | null }
  }
  /** Answered once all members have joined; only the leader's answer lists them. */
  JoinGroup: {
    request: {
      readonly api: 'JoinGroup'
      readonly groupId: string
      /** Empty when a client joins for the first time. */
      readonly memberId: string
      readonly clientId: string
      readonly sessionTimeoutMs: number
      readonly rebalanceTimeoutMs: number
      readonly protocolType: string
      /** The preferred one first. */
      readonly protocols: readonly GroupProtocol[]
    }
    response: {
      readonly errorCode: number
      readonly generationId: number
      readonly protocolName: string
      readonly leaderId: string
      readonly memberId: string
      readonly members: readonly { readonly memberId: string; readonly metadata: Uint8Array }[]
    }
  }
  /** Answered once the group's leader has sent the assignments; other members send none. */
  SyncGroup: {
    request: GroupMember & {
      readonly api: 'SyncGroup'
      readonly assignments: readonly { readonly memberId: string; readonly assignment: Uint8Array }[]
    }
    response: { readonly errorCode: number; readonly assignment: Uint8Array }
  }
  Heartbeat: {
    request: GroupMember & { readonly api: 'Heartbeat' }
    response: { readonly errorCode: number }
  }
  LeaveGroup: {
    request: { readonly api: 'LeaveGroup'; readonly groupId: string; readonly memberId: string }
    response: { readonly errorCode: number }
  }
  /** Offsets outside any transaction. */
  OffsetCommit: {
    request: GroupMember & {
      readonly api: 'OffsetCommit'
      readonly topics: ApiTable['TxnOffsetCommit']['request']['topics']
    }
    response: ApiTable['TxnOffsetCommit']['response']
  }
  DescribeGroups: {
    request: { readonly api: 'DescribeGroups'; readonly groupId: string }
    response: {
      readonly errorCode: number
      readonly state: GroupState
      readonly protocolType: string
      readonly protocolName: string
      readonly members: readonly {
        readonly memberId: string
        readonly clientId: string
        readonly metadata: Uint8Array
        readonly assignment: Uint8Array
      }[]
    }
  }
  /** The groups that the broker coordinates. */
  ListGroups: {
    request: { readonly api: 'ListGroups' }
    response: {
      readonly errorCode: number
      readonly groups: readonly { readonly groupId: string; readonly protocolType: string }[]
    }
  }
  /** Deletes a group with its offsets, those of open transactions too. */
  DeleteGroups: {
    request: { readonly api: 'DeleteGroups'; readonly groupId: string }
    response: { readonly errorCode: number }
  }
  /** Offsets that a group committed, transactions that are still open left out. */
  OffsetFetch: {
    request: { readonly api: 'OffsetFetch'; readonly groupId: string }
    response: {
      readonly errorCode: number
      readonly offsets: readonly {
        readonly topic: string
        readonly partition: number
        readonly offset: bigint
        readonly leaderEpoch?: number
        readonly metadata: string | null
      }[]
      /** Partitions for which an open transaction has an offset. */
      readonly undecided?: readonly { readonly topic: string; readonly partition: number }[]
    }
  }
}

export type ServedName = keyof ServedTable

/**
 * A decoded request as a broker in memory gets it. `api` is the name of its Kafka API.
 *
 * @useDeclaredType
 */
export type KafkaRequest = {
  [A in ServedName]: { [Field in keyof ServedRequest<A>]: ServedRequest<A>[Field] }
}[ServedName]
export type ServedRequest<A extends ServedName = ServedName> = ServedTable[A]['request'] & { readonly api: A }
export type ServedResponse<A extends ServedName = ServedName> = ServedTable[A]['response']

/** The outcome of a request: an answer, no answer at all, or the end of its connection. */
export type ServedOutcome<A extends ServedName = ServedName> =
  | { readonly kind: 'answer'; readonly response: ServedResponse<A> }
  | { readonly kind: 'silence' }
  | { readonly kind: 'close' }

/** A cluster that a dev broker can serve over TCP. `MemoryCluster` is the one implementation. */
export interface ServingCluster {
  /** Every broker, whether it runs or not. */
  readonly nodes: readonly Node[]
  /** Whether a connection to the broker can be made. */
  accepts(nodeId: number): boolean
  /** Calls `listener` whenever a broker goes down or comes up. Returns the function that ends this. */
  onBrokers(listener: (nodeId: number, isUp: boolean) => void): () => void
  /**
   * Serves one request; never rejects. A transport gives the next request of a connection only once this one has
   * settled, as a broker does.
   *
   * @hidden
   */
  serve<A extends ServedName>(
    nodeId: number,
    request: ServedRequest<A>,
    context: { readonly version: number; readonly clientId: string | null },
  ): Promise<ServedOutcome<A>>
}
