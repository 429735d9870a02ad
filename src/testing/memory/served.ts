/**
 * The requests that a broker in memory serves, and their responses: those of `kafka/requests/connection.ts`, and what
 * other clients send.
 *
 * Types only. The response can depend on the request's version, which is given beside the request.
 */
import type { ApiTable, Node } from '../../kafka/requests/api-table.js'
import type { FetchedBatch, FetchedRecord } from '../../kafka/requests/record-types.js'

/** A record of a log, with its own timestamp (milliseconds since 1970). @hidden */
export interface StoredRecord extends FetchedRecord {
  /** The time of the record, in ms since 1970. */
  readonly timestamp: bigint
}

/** A record batch of a log. @hidden */
export interface StoredBatch extends FetchedBatch {
  /** The sequence number of the first record, by which the broker detects duplicates. It is -1 for a plain batch. */
  readonly baseSequence: number
  /** The timestamp from which those of the batch's records are counted, in ms since 1970. */
  readonly baseTimestamp: bigint
  /** The records in offset order, each with its timestamp. */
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
  /** The id of the consumer group. */
  readonly groupId: string
  /** The generation of the group that the member has joined, or -1 for a client outside the group. */
  readonly generationId: number
  /** The id that the group's coordinator gave the member. Empty for a client outside the group. */
  readonly memberId: string
}

/**
 * A partition assignment strategy that a member supports, with data for the group's leader. The broker does not read
 * that data.
 *
 * @inline
 */
export interface GroupProtocol {
  /** The name of the assignment strategy, such as `range`. */
  readonly name: string
  /** The member's data for the group's leader, such as the topics that it subscribes to. */
  readonly metadata: Uint8Array
}

/** Kafka's names; `Dead` is also the state of a group that does not exist. */
export type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead'

/** Every request that a broker in memory serves, by Kafka's API name. */
export interface ServedTable extends Omit<ApiTable, Widened> {
  /** An empty list of topics asks for the brokers alone, null for all topics. The request never creates a topic. */
  Metadata: {
    request: {
      /** Asks for the brokers, and for the partitions and leaders of topics. */
      readonly api: 'Metadata'
      /** The names of the topics to describe. Null asks for all topics, and an empty list for none. */
      readonly topics: readonly string[] | null
      /** If true, asks for all topics, whatever `topics` names. */
      readonly withAllTopics?: boolean
      /** If true, also asks which operations the client may do on each topic. */
      readonly withAuthorizedOperations?: boolean
    }
    response: ApiTable['Metadata']['response']
  }
  /** Without a transactional id the response is for an idempotent producer. */
  InitProducerId: {
    request: Omit<ApiTable['InitProducerId']['request'], 'transactionalId'> & {
      /** The id of the transactional producer, or null for a producer that is only idempotent. */
      readonly transactionalId: string | null
    }
    response: ApiTable['InitProducerId']['response']
  }
  Produce: {
    request: ApiTable['Produce']['request'] & {
      /** Which replicas must have the records before the response: all in sync (-1), the leader (1), or none (0). */
      readonly acks: -1 | 0 | 1
    }
    response: ApiTable['Produce']['response']
  }
  /** From version 5 on the response carries the producer id and epoch for the client's next transaction. */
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
      /** Reads record batches from partitions. */
      readonly api: 'Fetch'
      /** 0 sees all replicated records (`read_uncommitted`). 1 stops before open transactions (`read_committed`). */
      readonly isolation: Isolation
      /** How long the broker may wait for `minBytes`, in ms. */
      readonly maxWaitMs: number
      /** The broker responds as soon as it has this many bytes. */
      readonly minBytes: number
      /** The size limit of the whole response, in bytes. */
      readonly maxBytes: number
      /** What to read, grouped by topic. */
      readonly topics: readonly {
        /** The name of a topic. */
        readonly topic: string
        /** Where to read in each partition of the topic. */
        readonly partitions: readonly {
          /** The number of a partition. */
          readonly partition: number
          /** The epoch of the partition's leader as the client knows it, or -1. */
          readonly currentLeaderEpoch: number
          /** The offset at which reading begins. */
          readonly offset: bigint
          /**
           * The leader epoch of the last batch that the client has read, or -1. It lets the broker detect a truncated
           * log.
           */
          readonly lastFetchedEpoch: number
          /** The size limit for this partition's part of the response, in bytes. */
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
      /** Asks for the first offset of partitions, the last one, or the one at a time. */
      readonly api: 'ListOffsets'
      /** 0 sees all replicated records (`read_uncommitted`). 1 stops before open transactions (`read_committed`). */
      readonly isolation: Isolation
      /** The offsets that are wanted, grouped by topic. */
      readonly topics: readonly {
        /** The name of a topic. */
        readonly topic: string
        /** Which offset is wanted in each partition of the topic. */
        readonly partitions: readonly {
          /** The number of a partition. */
          readonly partition: number
          /** The epoch of the partition's leader as the client knows it, or -1. */
          readonly currentLeaderEpoch: number
          /** The start of the partition, its end, or the first record at or after a time in ms since 1970. */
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
    request: {
      /** Deletes one topic. */
      readonly api: 'DeleteTopics'
      /** The name of a topic. */
      readonly topic: string
    }
    response: { readonly errorCode: number }
  }
  /** `count` = how many partitions the topic has afterwards. */
  CreatePartitions: {
    request: {
      /** Adds partitions to a topic. */
      readonly api: 'CreatePartitions'
      /** The name of a topic. */
      readonly topic: string
      /** How many partitions the topic has afterwards. */
      readonly count: number
    }
    response: { readonly errorCode: number; readonly errorMessage: string | null }
  }
  /** Removes what lies below `offset`; -1 = below the high watermark. */
  DeleteRecords: {
    request: {
      /** Deletes the oldest records of a partition. */
      readonly api: 'DeleteRecords'
      /** The name of a topic. */
      readonly topic: string
      /** The number of a partition. */
      readonly partition: number
      /** The records below this offset are deleted. -1 stands for the high watermark. */
      readonly offset: bigint
    }
    response: { readonly errorCode: number; readonly lowWatermark: bigint }
  }
  /** Gives a topic these settings in place of its own: what is not named goes back to its default. */
  AlterConfigs: {
    request: {
      /** Replaces the settings of a topic. */
      readonly api: 'AlterConfigs'
      /** The name of a topic. */
      readonly topic: string
      /** The topic's settings by name, such as `cleanup.policy`. */
      readonly configs: ReadonlyMap<string, string>
      /** If true, the settings are only checked, and not applied. */
      readonly validateOnly: boolean
    }
    response: { readonly errorCode: number; readonly errorMessage: string | null }
  }
  /** The response comes once all members have joined. Only the leader's lists them. */
  JoinGroup: {
    request: {
      /** Joins a consumer group. */
      readonly api: 'JoinGroup'
      /** The id of the consumer group. */
      readonly groupId: string
      /** The id that the group's coordinator gave the member. Empty when a client joins for the first time. */
      readonly memberId: string
      /** The `client.id` of the consumer that joins. */
      readonly clientId: string
      /** After this time without a heartbeat, the member is removed from the group, in ms. */
      readonly sessionTimeoutMs: number
      /** How long a rebalance waits for the member to join again, in ms. */
      readonly rebalanceTimeoutMs: number
      /** The kind of group, such as `consumer`. */
      readonly protocolType: string
      /** The assignment strategies that the member supports, the preferred one first. */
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
  /** The response comes once the group's leader has sent the assignments; other members send none. */
  SyncGroup: {
    request: GroupMember & {
      /** Asks for the member's assignment after a rebalance. */
      readonly api: 'SyncGroup'
      /** The assignments of all members. Only the group's leader sends them. */
      readonly assignments: readonly {
        /** The id of the member that gets this assignment. */
        readonly memberId: string
        /** The member's partitions, as the group's leader has encoded them. */
        readonly assignment: Uint8Array
      }[]
    }
    response: { readonly errorCode: number; readonly assignment: Uint8Array }
  }
  Heartbeat: {
    request: GroupMember & {
      /** Tells a group's coordinator that the member is alive. */
      readonly api: 'Heartbeat'
    }
    response: { readonly errorCode: number }
  }
  LeaveGroup: {
    request: {
      /** Removes a member from a consumer group. */
      readonly api: 'LeaveGroup'
      /** The id of the consumer group. */
      readonly groupId: string
      /** The id of the member that leaves. */
      readonly memberId: string
    }
    response: { readonly errorCode: number }
  }
  /** Offsets outside any transaction. */
  OffsetCommit: {
    request: GroupMember & {
      /** Commits consumer offsets outside any transaction. */
      readonly api: 'OffsetCommit'
      /** The offsets to commit, grouped by topic. */
      readonly topics: ApiTable['TxnOffsetCommit']['request']['topics']
    }
    response: ApiTable['TxnOffsetCommit']['response']
  }
  DescribeGroups: {
    request: {
      /** Asks for the state and the members of a consumer group. */
      readonly api: 'DescribeGroups'
      /** The id of the consumer group. */
      readonly groupId: string
    }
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
    request: {
      /** Asks for the consumer groups that the broker coordinates. */
      readonly api: 'ListGroups'
    }
    response: {
      readonly errorCode: number
      readonly groups: readonly { readonly groupId: string; readonly protocolType: string }[]
    }
  }
  /** Deletes a group with its offsets, those of open transactions too. */
  DeleteGroups: {
    request: {
      /** Deletes a consumer group with its offsets. */
      readonly api: 'DeleteGroups'
      /** The id of the consumer group. */
      readonly groupId: string
    }
    response: { readonly errorCode: number }
  }
  /** Offsets that a group committed, transactions that are still open left out. */
  OffsetFetch: {
    request: {
      /** Asks for the offsets that a consumer group has committed. */
      readonly api: 'OffsetFetch'
      /** The id of the consumer group. */
      readonly groupId: string
    }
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

/** The outcome of a request: a response, no response at all, or the end of its connection. */
export type ServedOutcome<A extends ServedName = ServedName> =
  | { readonly kind: 'response'; readonly response: ServedResponse<A> }
  | { readonly kind: 'silence' }
  | { readonly kind: 'close' }

/** A cluster that a dev broker can serve over TCP. `MemoryCluster` is the one implementation. */
export interface ServingCluster {
  /** Every broker, whether it runs or not. */
  readonly nodes: readonly Node[]
  /** Whether a client can connect to the broker. @hidden */
  accepts(nodeId: number): boolean
  /** Calls `listener` whenever a broker goes down or comes up. Returns the function that ends this. @hidden */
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
