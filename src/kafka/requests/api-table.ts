/**
 * The types of every request that the library sends, and of its response.
 *
 * They say what a request means, and never how it travels. `connection.ts` has the interface that sends them.
 */
import type { EncodedBatch, FetchedBatch, ProducedBatch, RecordSelection } from './record-types.js'

/** A broker's address, as the responses to Metadata and FindCoordinator give it. */
export interface Node {
  /** The broker's node id, which is unique in its cluster. */
  readonly id: number
  /** The host name or IP address at which clients reach the broker. */
  readonly host: string
  /** The TCP port on which the broker listens. */
  readonly port: number
}

/** A partition as a Fetch at isolation 1 brought it. The batches end at the last stable offset. */
export interface CommittedPartition extends Omit<ApiResponse<'Fetch'>['partitions'][number], 'batches'> {
  readonly lastStableOffset: bigint
  readonly abortedTransactions: readonly { readonly producerId: bigint; readonly firstOffset: bigint }[]
  readonly batches: readonly EncodedBatch[]
}

/** The range of versions of one API, by API key, that a broker speaks. */
export interface ApiRange {
  readonly apiKey: number
  readonly minVersion: number
  readonly maxVersion: number
}

export interface MetadataPartition {
  readonly errorCode: number
  readonly partition: number
  /** -1 when there is none. */
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly replicas: readonly number[]
  readonly inSyncReplicas: readonly number[]
}

export interface MetadataTopic {
  readonly errorCode: number
  readonly topic: string
  /** Distinguishes a topic from an earlier one of the same name (KIP-516); absent if the cluster does not say. */
  readonly topicId?: string
  readonly partitions: readonly MetadataPartition[]
  /** A bit for each operation, by Kafka's number of it, that this principal may do; absent unless it was asked for. */
  readonly authorizedOperations?: number
}

/** @inline */
export interface TopicPartitions {
  /** The name of a topic. */
  readonly topic: string
  /** The numbers of the topic's partitions that are meant. */
  readonly partitions: readonly number[]
}

export interface PartitionError {
  readonly partition: number
  readonly errorCode: number
}

export interface TopicErrors {
  readonly topic: string
  readonly partitions: readonly PartitionError[]
}

/** What a transaction coordinator knows about one transactional id. */
export interface TransactionDescription extends TransactionIdentity {
  readonly errorCode: number
  /**
   * Kafka's words: Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort, Dead, PrepareEpochFence.
   */
  readonly state: string
  readonly timeoutMs: number
  /** -1 when no transaction was begun since the last epoch bump. */
  readonly startTimeMs: bigint
  readonly topics: readonly TopicPartitions[]
}

/** A producer that a partition's leader knows. */
export interface ActiveProducer {
  readonly producerId: bigint
  readonly producerEpoch: number
  /** Of its last record under this epoch; -1 when there is none. */
  readonly lastSequence: number
  /** Milliseconds since 1970, by the timestamps of its last batch. */
  readonly lastTimestamp: bigint
  /** First offset of its open transaction; -1 when none is open. */
  readonly transactionStart: bigint
}

/** Who may, or may not, do an operation. */
export interface AclBinding {
  readonly principal: string
  /** Kafka's number of the operation. */
  readonly operation: number
  readonly isAllowed: boolean
}

export interface TransactionIdentity {
  /** The id of the transactional producer. For a leader, it is the name of the role. */
  readonly transactionalId: string
  /** The id that the transaction coordinator has assigned to the producer. */
  readonly producerId: bigint
  /** The epoch that the producer has for its producer id. */
  readonly producerEpoch: number
}

/**
 * Every request that this library sends, with its response, by Kafka's API name. Its version is the implementation's
 * matter, but must leave the producer epoch alone (I4, constant token). A field that a broker's version lacks is absent
 * or empty in the response, and ignored in the request.
 */
export interface ApiTable {
  ApiVersions: {
    request: {
      /** Asks which versions of each request the broker supports. */
      readonly api: 'ApiVersions'
    }
    response: {
      readonly errorCode: number
      readonly apis: readonly ApiRange[]
      /** Finalized feature levels, such as `transaction.version`; a feature that is absent has level 0. */
      readonly features: ReadonlyMap<string, number>
    }
  }
  /** Never creates a topic. No topics = brokers only. */
  Metadata: {
    request: {
      readonly api: 'Metadata'
      readonly topics: readonly string[]
      /** Asks for all topics that this principal may describe, whatever `topics` names. */
      readonly withAllTopics?: boolean
      readonly withAuthorizedOperations?: boolean
    }
    response: {
      readonly brokers: readonly Node[]
      readonly clusterId: string | null
      readonly controllerId: number
      readonly topics: readonly MetadataTopic[]
    }
  }
  FindCoordinator: {
    request: {
      /** Asks which broker coordinates a consumer group or a transactional id. */
      readonly api: 'FindCoordinator'
      /** Whether the request is about consumer groups or transactional ids. */
      readonly keyType: 'group' | 'transaction'
      /** The group id or transactional id whose coordinator is wanted. */
      readonly key: string
    }
    response: { readonly errorCode: number; readonly errorMessage: string | null; readonly node: Node }
  }
  /** The coordinators of many keys. A key that the broker left out is missing. */
  FindCoordinators: {
    request: {
      /** Asks for the coordinators of several consumer groups or transactional ids. */
      readonly api: 'FindCoordinators'
      /** Whether the request is about consumer groups or transactional ids. */
      readonly keyType: 'group' | 'transaction'
      /** The group ids or transactional ids whose coordinators are wanted. */
      readonly keys: readonly string[]
    }
    response: {
      readonly coordinators: readonly { readonly key: string; readonly errorCode: number; readonly node: Node }[]
    }
  }
  /** With producer id and epoch -1, the epoch bump is plain. With others, it is conditional on them (I3, own token). */
  InitProducerId: {
    request: TransactionIdentity & {
      /** Asks for a producer id and a new epoch, which fences the previous producer. */
      readonly api: 'InitProducerId'
      /** After this time the broker aborts an open transaction of the producer, in ms. */
      readonly transactionTimeoutMs: number
    }
    response: { readonly errorCode: number; readonly producerId: bigint; readonly producerEpoch: number }
  }
  AddPartitionsToTxn: {
    request: TransactionIdentity & {
      /** Adds partitions to the producer's transaction. */
      readonly api: 'AddPartitionsToTxn'
      /** The partitions to add, grouped by topic. */
      readonly topics: readonly TopicPartitions[]
    }
    response: { readonly topics: readonly TopicErrors[] }
  }
  AddOffsetsToTxn: {
    request: TransactionIdentity & {
      /** Adds the offsets of a consumer group to the producer's transaction. */
      readonly api: 'AddOffsetsToTxn'
      /** The id of the consumer group. */
      readonly groupId: string
    }
    response: { readonly errorCode: number }
  }
  /** Always acks = all. `timeoutMs` is how long the broker may wait for its replicas. */
  Produce: {
    request: {
      /** Appends record batches to partitions. */
      readonly api: 'Produce'
      /** The id of the transactional producer, or null for a write outside a transaction. */
      readonly transactionalId: string | null
      /** How long the broker may wait for its replicas, in ms. */
      readonly timeoutMs: number
      /** The batches to append, grouped by topic. */
      readonly topics: readonly {
        /** The name of a topic. */
        readonly topic: string
        /** One batch for each partition of the topic that is written. */
        readonly partitions: readonly {
          /** The number of a partition. */
          readonly partition: number
          /** The records to append to the partition. */
          readonly batch: ProducedBatch
        }[]
      }[]
    }
    response: {
      readonly topics: readonly {
        readonly topic: string
        readonly partitions: readonly {
          readonly partition: number
          readonly errorCode: number
          readonly baseOffset: bigint
          readonly errorMessage: string | null
          /** Indexes within the batch of the records that made the broker refuse it. */
          readonly recordErrors: readonly { readonly batchIndex: number; readonly message: string | null }[]
        }[]
      }[]
    }
  }
  EndTxn: {
    request: TransactionIdentity & {
      /** Commits or aborts the producer's transaction. */
      readonly api: 'EndTxn'
      /** True to commit the transaction, and false to abort it. */
      readonly committed: boolean
    }
    response: { readonly errorCode: number }
  }
  TxnOffsetCommit: {
    request: TransactionIdentity & {
      /** Commits consumer offsets within a transaction. */
      readonly api: 'TxnOffsetCommit'
      readonly groupId: string
      /** The offsets to commit, grouped by topic. */
      readonly topics: readonly {
        /** The name of a topic. */
        readonly topic: string
        /** One offset for each partition of the topic that was consumed. */
        readonly partitions: readonly {
          /** The number of a partition. */
          readonly partition: number
          /** The offset of the next record that the group reads. */
          readonly offset: bigint
          /**
           * The leader epoch of the record before `offset`, so that a later reader notices a truncated log (KIP-320).
           * Default -1.
           */
          readonly leaderEpoch?: number
          /** A text that Kafka stores with the offset, or null. */
          readonly metadata: string | null
        }[]
      }[]
    }
    response: { readonly topics: readonly TopicErrors[] }
  }
  /** Isolation 0 (read_uncommitted), sessionless. */
  Fetch: {
    request: {
      readonly api: 'Fetch'
      readonly maxWaitMs: number
      readonly minBytes: number
      readonly maxBytes: number
      readonly partitionMaxBytes: number
      /**
       * The response may leave out a marker that decides nothing, because its producer's previous batch is a marker
       * too. The last marker of a run is always given.
       */
      readonly skipsMarkers?: boolean
      readonly topic: string
      readonly partitions: readonly {
        readonly partition: number
        readonly currentLeaderEpoch: number
        readonly offset: bigint
        /** Epoch of the last batch read, or -1: lets the leader detect a log that was cut back (KIP-595). */
        readonly lastFetchedEpoch: number
        readonly needs?: RecordSelection | undefined
        /** Replaces `partitionMaxBytes` for this partition. */
        readonly maxBytes?: number
      }[]
    }
    response: {
      readonly errorCode: number
      readonly partitions: readonly {
        readonly partition: number
        readonly errorCode: number
        readonly highWatermark: bigint
        readonly logStartOffset: bigint
        /** Set when the log was cut back below the offset asked for. */
        readonly divergingEpoch?: { readonly epoch: number; readonly endOffset: bigint }
        /** Set below Fetch 12, where a missing `divergingEpoch` proves nothing. */
        readonly ignoresLastFetchedEpoch?: true
        readonly batches: readonly FetchedBatch[]
        /**
         * Set if the records are views of the connection's memory, which happens only if the request `needs` parts of
         * them. Call it once, when no record of the whole response is in use any more.
         */
        readonly giveBack?: () => void
      }[]
    }
  }
  /** Fetch at isolation 1 (read_committed), sessionless. The broker fills `maxBytes` in the order of the request. */
  FetchCommitted: {
    request: Omit<ApiTable['Fetch']['request'], 'api' | 'topic' | 'partitions'> & {
      readonly api: 'FetchCommitted'
      /** Small batches may come as one `EncodedBatch`, with up to so many bytes of committed records. */
      readonly maxRunBytes?: number
      readonly topics: readonly Pick<ApiTable['Fetch']['request'], 'topic' | 'partitions'>[]
    }
    response: {
      readonly errorCode: number
      readonly topics: readonly { readonly topic: string; readonly partitions: readonly CommittedPartition[] }[]
    }
  }
  /** An offset that an open transaction may change is refused with UNSTABLE_OFFSET_COMMIT. -1 = the group has none. */
  OffsetFetch: {
    request: { readonly api: 'OffsetFetch'; readonly groupId: string; readonly topics: readonly TopicPartitions[] }
    response: {
      readonly errorCode: number
      readonly topics: readonly {
        readonly topic: string
        readonly partitions: readonly (PartitionError & {
          readonly offset: bigint
          readonly leaderEpoch?: number
          readonly metadata: string | null
        })[]
      }[]
    }
  }
  /** A group of any protocol but the classic one has the state `Dead` here, like a group that does not exist. */
  DescribeGroups: {
    request: { readonly api: 'DescribeGroups'; readonly groupId: string }
    response: ApiTable['ConsumerGroupDescribe']['response'] & { readonly state: string }
  }
  /** A group with `group.protocol=consumer` (KIP-848). Optional: a broker without it fails it as `unsupported`. */
  ConsumerGroupDescribe: {
    request: {
      /** Asks for the members of a group that uses the `consumer` protocol. */
      readonly api: 'ConsumerGroupDescribe'
      /** The id of the consumer group. */
      readonly groupId: string
    }
    response: { readonly errorCode: number; readonly members: readonly { readonly memberId: string }[] }
  }
  /** A group with `group.protocol=streams` (KIP-1071). Optional, as ConsumerGroupDescribe. */
  StreamsGroupDescribe: {
    request: {
      /** Asks for the state of a group that uses the `streams` protocol. */
      readonly api: 'StreamsGroupDescribe'
      /** The id of the consumer group. */
      readonly groupId: string
    }
    response: { readonly errorCode: number; readonly state: string }
  }
  /** The groups of one type that the asked broker coordinates. Optional, as ConsumerGroupDescribe. */
  ListGroups: {
    request: { readonly api: 'ListGroups'; readonly type: 'streams' | 'share' }
    response: {
      readonly errorCode: number
      readonly groups: readonly { readonly groupId: string; readonly state: string; readonly type: string }[]
    }
  }
  /** `latest` is the high watermark, or with isolation 1 the last stable offset. */
  ListOffsets: {
    request: {
      readonly api: 'ListOffsets'
      readonly isolation?: 0 | 1
      readonly topic: string
      readonly partitions: readonly {
        readonly partition: number
        readonly currentLeaderEpoch: number
        /**
         * A time, in ms since 1970, asks for the first record at or after it. The offset is -1 if there is none.
         * `earliest-local` is the first offset that the leader has on its own disk, and not only in tiered storage.
         */
        readonly at: 'earliest' | 'earliest-local' | 'latest' | bigint
      }[]
    }
    response: {
      /**
       * Set if the broker lacks ListOffsets 7, as only Kafka before 3.0 does. There `earliest-local` may lie in tiered
       * storage.
       */
      readonly ignoresTiers?: true
      readonly partitions: readonly {
        readonly partition: number
        readonly errorCode: number
        readonly offset: bigint
        readonly leaderEpoch: number
      }[]
    }
  }
  DescribeTransactions: {
    request: {
      /** Asks the coordinator for the state of transactional ids. */
      readonly api: 'DescribeTransactions'
      /** The ids whose producer, epoch and transaction are wanted. */
      readonly transactionalIds: readonly string[]
    }
    response: { readonly transactions: readonly TransactionDescription[] }
  }
  CreateTopics: {
    request: {
      /** Creates one topic. */
      readonly api: 'CreateTopics'
      /** The name of a topic. */
      readonly topic: string
      /** How many partitions the new topic gets. */
      readonly partitions: number
      /** How many replicas each partition gets. */
      readonly replicationFactor: number
      /** The topic's settings by name, such as `cleanup.policy`. */
      readonly configs: ReadonlyMap<string, string>
      /** How long the broker may take to create the topic, in ms. */
      readonly timeoutMs: number
    }
    response: { readonly errorCode: number; readonly errorMessage: string | null }
  }
  /** Only for the scratch topic of `doctor --prove`. */
  DeleteTopics: {
    request: { readonly api: 'DeleteTopics'; readonly topic: string; readonly timeoutMs: number }
    response: { readonly errorCode: number }
  }
  DescribeConfigs: {
    request: {
      /** Asks for the settings of a topic. */
      readonly api: 'DescribeConfigs'
      /** The name of a topic. */
      readonly topic: string
    }
    response: {
      readonly errorCode: number
      readonly errorMessage: string | null
      readonly configs: ReadonlyMap<string, string | null>
    }
  }
  /** The configuration of the broker that is asked, which must be the one named. */
  DescribeBrokerConfigs: {
    request: {
      /** Asks a broker for its own settings. */
      readonly api: 'DescribeBrokerConfigs'
      /** The id of the broker, which must be the one that gets the request. */
      readonly broker: number
    }
    response: ApiTable['DescribeConfigs']['response']
  }
  /** Transactions that the broker coordinates; those of ids that the principal may not describe are left out. */
  ListTransactions: {
    request: {
      /** Asks for the transactions that the broker coordinates. */
      readonly api: 'ListTransactions'
      /** Only transactions in these states, such as `Ongoing`. */
      readonly states: readonly string[]
      /** Only transactions of these producers. Default: those of all producers. */
      readonly producerIds?: readonly bigint[]
      /**
       * Only transactions that began more than this many ms ago, by the broker's clock. A broker before Kafka 3.8 lists
       * younger ones too.
       */
      readonly longerThanMs: number
    }
    response: {
      readonly errorCode: number
      readonly transactions: readonly {
        readonly transactionalId: string
        readonly producerId: bigint
        readonly state: string
      }[]
    }
  }
  /** The producers that each partition's leader knows. */
  DescribeProducers: {
    request: {
      /** Asks which producers the leaders of some partitions know. */
      readonly api: 'DescribeProducers'
      /** The name of a topic. */
      readonly topic: string
      /** The numbers of the topic's partitions that are meant. */
      readonly partitions: readonly number[]
    }
    response: {
      readonly partitions: readonly {
        readonly partition: number
        readonly errorCode: number
        readonly producers: readonly ActiveProducer[]
      }[]
    }
  }
  /** The ACLs that apply to a topic, those of patterns included. */
  DescribeAcls: {
    request: {
      /** Asks for the ACLs that apply to a topic. */
      readonly api: 'DescribeAcls'
      /** The name of a topic. */
      readonly topic: string
    }
    response: {
      readonly errorCode: number
      readonly errorMessage: string | null
      readonly bindings: readonly AclBinding[]
    }
  }
}

export type ApiName = keyof ApiTable
export type ApiRequest<A extends ApiName> = ApiTable[A]['request']
export type ApiResponse<A extends ApiName> = ApiTable[A]['response']
