/**
 * The seam between this library and a Kafka cluster: one request to one broker, with a deadline.
 *
 * Types, and the one rule of time that every implementation follows (`resetCostsAnother`). They say what a request means and never how it
 * travels: `src/kafka/wire` implements them on sockets, `src/testing/memory` on virtual time. No caller may depend on which one it has.
 * An implementation must not retry, cache or interpret an answer: it returns error codes as the numbers that the broker sent.
 */
import type { Runtime } from '../../base/runtime.js'

/** A broker's address, as Metadata and FindCoordinator answer it. */
export interface Node {
  readonly id: number
  readonly host: string
  readonly port: number
}

/**
 * Each broker has one connection per channel, opened at first use:
 * - `poll` carries the long-poll Fetch of the coordination topic and nothing else,
 * - `fleet NAME` carries that of a fleet, because a broker answers the requests of a connection one after the other,
 * - `state NAME` carries that of a durable fleet's state topic, and `lookup` the Fetch of single records,
 * - `read` carries the Fetch for users' topics,
 * - `notes` carries the long-poll Fetch of the notes topic,
 * - `mint` carries lookups, mints and seals, one request at a time (I10),
 * - `probe` asks which brokers are left, while requests on other channels are held up,
 * - `work` carries all other requests.
 */
export type ChannelName =
  | 'poll'
  | `fleet ${string}`
  | `state ${string}`
  | 'lookup'
  | 'probe'
  | 'read'
  | 'notes'
  | 'work'
  | 'mint'

/** A record header: its key and its value. */
export type RecordHeader = readonly [key: string, value: Uint8Array | null]

/** One record to be produced. `timestamp` is milliseconds since 1970. */
export interface ProducedRecord {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
  readonly timestamp: bigint
}

/** How the records of a batch are compressed on the wire. */
export type Compression = 'gzip' | 'zstd'

/**
 * The records for one partition in one Produce request. Equal values are encoded as equal bytes. A plain batch has
 * producer id -1, epoch -1 and sequence -1.
 */
export interface ProducedBatch {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly transactional: boolean
  readonly compression?: Compression | undefined
  readonly records: readonly ProducedRecord[]
  /** @internal Set if the records are encoded already. Then `records` reads them back, which is slow. */
  readonly encoded?: EncodedRecords | undefined
}

/** The records of a batch in wire format, behind room for its header. */
export interface EncodedRecords {
  readonly memory: Buffer
  /** Where the records end. */
  readonly length: number
  readonly count: number
  readonly baseTimestamp: bigint
  readonly maxTimestamp: bigint
  /** Set when a request with these bytes has failed. A socket may still hold them, so the memory is never used again (I9). */
  isPinned: boolean
  readBack(): ProducedRecord[]
}

/** One record as a Fetch brought it. */
export interface FetchedRecord {
  readonly offset: bigint
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
}

/**
 * What the sender of a Fetch needs of the records, so that the rest need not be decoded. It may get more.
 *
 * `keys`: each record without headers, and with an empty value unless it is a tombstone. A list: the records at those rising offsets.
 */
export type RecordSelection = 'keys' | readonly bigint[]

/** The size of a transaction marker in the log. It grows by a few bytes when the cleaner gives it a delete horizon. */
export const shortestMarkerBytes = 78

/** One record batch as a Fetch brought it; compaction may have emptied it. */
export interface FetchedBatch {
  readonly baseOffset: bigint
  /** Base offset + last offset delta: the position behind this batch is one more. */
  readonly lastOffset: bigint
  readonly partitionLeaderEpoch: number
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly transactional: boolean
  /** The timestamp-type bit: true when the broker stamped `maxTimestamp` at append. */
  readonly logAppendTime: boolean
  readonly maxTimestamp: bigint
  /** What a control batch decides; undefined for a batch of data. */
  readonly control: 'commit' | 'abort' | 'other' | undefined
  /** Empty for a control batch, and for one whose records cannot be read (then `undecodable` says why). */
  readonly records: readonly FetchedRecord[]
  /** Its size in the log, with that of the markers that were left out before it. Set if the Fetch had `skipsMarkers`. */
  readonly bytes?: number | undefined
  readonly undecodable?: string
  /** The batch is undecodable only in this process. Other members read it, so it must not be skipped. */
  readonly missingCodec?: MissingCodec
}

/** A codec that this process cannot decompress. `reason` has the way out. */
export interface MissingCodec {
  readonly codec: string
  readonly reason: string
}

/** A record batch of a user's topic. Records are decoded on demand, because they may be a thousand times larger. */
export interface EncodedBatch
  extends Pick<
    FetchedBatch,
    'baseOffset' | 'lastOffset' | 'partitionLeaderEpoch' | 'producerId' | 'transactional' | 'maxTimestamp' | 'control'
  > {
  /** Lower than the number of its offsets if compaction has removed records. */
  readonly recordCount: number
  readonly bytes: number
  /**
   * Checks the checksum and decompresses.
   * @throws `UNSUPPORTED` where the package of a codec is missing; any other error for bytes that cannot be read.
   */
  decode(decoders?: Decoders): Promise<DecodedBatch>
}

/** A function that decompresses the records of one batch. */
export type Decoder = (compressed: Buffer) => Uint8Array | Promise<Uint8Array>

/** Functions that decompress a topic, in place of the packages that a bundle cannot load. */
export interface Decoders {
  /** Gets one raw block of snappy. */
  readonly snappy?: Decoder | undefined
  /** Gets frames of lz4. */
  readonly lz4?: Decoder | undefined
  /** Gets frames of zstd. The function must limit the size of its result itself. */
  readonly zstd?: Decoder | undefined
}

export interface DecodedRecord extends FetchedRecord {
  readonly timestamp: bigint
}

export interface DecodedBatch {
  /**
   * A single pass that decodes one record at a time, so that a thousand readers do not each hold a decoded batch.
   * Leaving a `for` loop does not end it. From a malformed record on, every `next()` throws.
   */
  readonly records: IterableIterator<DecodedRecord>
  readonly bytes: number
}

/** A partition as a Fetch at isolation 1 brought it. The batches end at the last stable offset, and include the aborted ones. */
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
  readonly topic: string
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
export interface TransactionDescription {
  readonly errorCode: number
  readonly transactionalId: string
  /** Kafka's words: Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort, Dead, PrepareEpochFence. */
  readonly state: string
  readonly timeoutMs: number
  /** -1 when no transaction was begun since the last mint. */
  readonly startTimeMs: bigint
  readonly producerId: bigint
  readonly producerEpoch: number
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

interface TransactionIdentity {
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
}

/**
 * Every request that this library sends, with its answer, by Kafka's API name. Its version is the implementation's matter, but must
 * leave the producer epoch alone (I4). A field that a broker's version lacks is absent or empty in the answer, and ignored in the request.
 */
export interface ApiTable {
  ApiVersions: {
    request: { readonly api: 'ApiVersions' }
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
    request: { readonly api: 'FindCoordinator'; readonly keyType: 'group' | 'transaction'; readonly key: string }
    response: { readonly errorCode: number; readonly errorMessage: string | null; readonly node: Node }
  }
  /** The coordinators of many keys. A key that the broker left out is missing. */
  FindCoordinators: {
    request: {
      readonly api: 'FindCoordinators'
      readonly keyType: 'group' | 'transaction'
      readonly keys: readonly string[]
    }
    response: {
      readonly coordinators: readonly { readonly key: string; readonly errorCode: number; readonly node: Node }[]
    }
  }
  /** Producer id and epoch -1 = a plain mint; a pair = a conditional mint (I3). */
  InitProducerId: {
    request: TransactionIdentity & { readonly api: 'InitProducerId'; readonly transactionTimeoutMs: number }
    response: { readonly errorCode: number; readonly producerId: bigint; readonly producerEpoch: number }
  }
  AddPartitionsToTxn: {
    request: TransactionIdentity & { readonly api: 'AddPartitionsToTxn'; readonly topics: readonly TopicPartitions[] }
    response: { readonly topics: readonly TopicErrors[] }
  }
  AddOffsetsToTxn: {
    request: TransactionIdentity & { readonly api: 'AddOffsetsToTxn'; readonly groupId: string }
    response: { readonly errorCode: number }
  }
  /** Always acks = all. `timeoutMs` is how long the broker may wait for its replicas. */
  Produce: {
    request: {
      readonly api: 'Produce'
      readonly transactionalId: string | null
      readonly timeoutMs: number
      readonly topics: readonly {
        readonly topic: string
        readonly partitions: readonly { readonly partition: number; readonly batch: ProducedBatch }[]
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
    request: TransactionIdentity & { readonly api: 'EndTxn'; readonly committed: boolean }
    response: { readonly errorCode: number }
  }
  TxnOffsetCommit: {
    request: TransactionIdentity & {
      readonly api: 'TxnOffsetCommit'
      readonly groupId: string
      readonly topics: readonly {
        readonly topic: string
        readonly partitions: readonly {
          readonly partition: number
          readonly offset: bigint
          /** Of the record before `offset`, so that a later reader notices a log that was cut (KIP-320). Default -1. */
          readonly leaderEpoch?: number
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
       * The answer may leave out a marker that decides nothing, because its producer's previous batch is a marker too. The
       * last marker of a run is always given.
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
      }[]
    }
  }
  /** Fetch at isolation 1 (read_committed), sessionless. The broker fills `maxBytes` in the order of the request. */
  FetchCommitted: {
    request: Omit<ApiTable['Fetch']['request'], 'api' | 'topic' | 'partitions'> & {
      readonly api: 'FetchCommitted'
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
    request: { readonly api: 'ConsumerGroupDescribe'; readonly groupId: string }
    response: { readonly errorCode: number; readonly members: readonly { readonly memberId: string }[] }
  }
  /** A group with `group.protocol=streams` (KIP-1071). Optional, as ConsumerGroupDescribe. */
  StreamsGroupDescribe: {
    request: { readonly api: 'StreamsGroupDescribe'; readonly groupId: string }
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
      /** Set below ListOffsets 7, which no Kafka from 3.0 on answers. There `earliest-local` may lie in tiered storage. */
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
    request: { readonly api: 'DescribeTransactions'; readonly transactionalIds: readonly string[] }
    response: { readonly transactions: readonly TransactionDescription[] }
  }
  CreateTopics: {
    request: {
      readonly api: 'CreateTopics'
      readonly topic: string
      readonly partitions: number
      readonly replicationFactor: number
      readonly configs: ReadonlyMap<string, string>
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
    request: { readonly api: 'DescribeConfigs'; readonly topic: string }
    response: {
      readonly errorCode: number
      readonly errorMessage: string | null
      readonly configs: ReadonlyMap<string, string | null>
    }
  }
  /** The configuration of the broker that is asked, which must be the one named. */
  DescribeBrokerConfigs: {
    request: { readonly api: 'DescribeBrokerConfigs'; readonly broker: number }
    response: ApiTable['DescribeConfigs']['response']
  }
  /** Transactions that the broker coordinates; those of ids that the principal may not describe are left out. */
  ListTransactions: {
    request: {
      readonly api: 'ListTransactions'
      readonly states: readonly string[]
      /** Default: of all producers. */
      readonly producerIds?: readonly bigint[]
      /** Only those begun longer ago than this, by the broker's clock. A broker before Kafka 3.8 lists younger ones too. */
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
    request: { readonly api: 'DescribeProducers'; readonly topic: string; readonly partitions: readonly number[] }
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
    request: { readonly api: 'DescribeAcls'; readonly topic: string }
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

export interface RequestOptions {
  /** Monotonic instant (ms, of the runtime) by which the request settles, dialling included. */
  readonly expiresAt: number
  /**
   * On `mint` only: refuse with `not-idle`, in the same tick and with nothing written, when the channel is not connected, has
   * a request in flight, or is due for SASL re-authentication (I10).
   */
  readonly onlyIfIdle?: boolean
}

/** Why a request has no answer. */
export type RequestFailureKind =
  /** The deadline passed. */
  | 'timeout'
  /** The connection closed, or was reset, while the request was in flight. */
  | 'closed'
  /** No connection could be made: refused, unknown host, TLS. */
  | 'unreachable'
  /** The broker refused the credentials. */
  | 'authentication'
  /** `onlyIfIdle` was asked and the channel was not idle. */
  | 'not-idle'
  /** The broker does not speak the version that is needed. */
  | 'unsupported'
  /** The answer could not be decoded. */
  | 'malformed'

/**
 * A request without an answer. `written` is false only when it is certain that no byte of it left this process, so only then
 * may the caller conclude that nothing was applied (I9).
 */
export class RequestFailure extends Error {
  override readonly name = 'RequestFailure'
  readonly kind: RequestFailureKind
  readonly written: boolean

  constructor(kind: RequestFailureKind, message: string, options: { written: boolean; cause?: unknown }) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.kind = kind
    this.written = options.written
  }
}

/** When a request was made and by when it must be answered, in monotonic ms. */
export interface RequestTimes {
  readonly startedAt: number
  readonly deadline: number
}

/**
 * Whether the channel must stay open although `timedOut` had no answer in time, because a reset would cost another request its answer.
 * `inFlight` holds the requests of the channel in the order in which they were sent, `timedOut` included.
 *
 * A broker answers in order. So a request behind another one that still has time proves nothing about the link. A request in front of
 * another one proves nothing either while it has waited for less time than the other was given: a commit is given more than a question.
 * Of requests that were given the same time, the first to time out resets the channel.
 */
export function resetCostsAnother(timedOut: RequestTimes, inFlight: Iterable<RequestTimes>, now: number): boolean {
  const waitedMs = now - timedOut.startedAt
  let isBehind = true
  for (const other of inFlight) {
    if (other === timedOut) isBehind = false
    else if (other.deadline > now && (isBehind || other.deadline - other.startedAt > waitedMs)) return true
  }
  return false
}

/**
 * A way to send requests to the brokers of one cluster.
 *
 * - Requests of one channel to one node are answered in the order they were sent; concurrent first use opens one connection.
 * - A request that times out resets its channel before it rejects, so that no request waits in a dead socket. The exception is
 *   `resetCostsAnother`: the channel then stays, and later requests wait behind those in flight.
 * - A broken channel is dialled afresh by the next request.
 * - Every rejection is a `RequestFailure`.
 */
export interface ClusterConnection {
  /** `seed` = any broker of the list the user gave, the next one after each failure. Only with channel `work`. */
  request<A extends ApiName>(
    node: Node | 'seed',
    channel: ChannelName,
    request: ApiRequest<A> & { readonly api: A },
    options: RequestOptions,
  ): Promise<ApiResponse<A>>
  /** A hint that these batches will probably be produced next, so that they are sealed now, while a broker works. Sends nothing. */
  expect?(batches: readonly ProducedBatch[]): void
  /** A hint that the caller waits for the long poll of this channel to return. The connection may have it answered now. */
  hurry?(node: Node, channel: ChannelName): void
  /** A hint that a poll rests only to save requests. A connection whose requests cost nothing may call `endRest`. */
  resting?(endRest: () => void): void
  /** Undefined if this process can read a topic with this `compression.type`. Sends nothing. */
  missingCodec?(compressionType: string): Promise<MissingCodec | undefined>
  /** Closes the channel; requests in flight reject with `closed` in this tick. The next request dials afresh. */
  reset(node: Node, channel: ChannelName): void
  /** The next request to `seed` goes to the next broker of the list, unless the present one is still being dialled. Requests in flight still get their answers. */
  leaveSeed(): void
  /** Closes everything. Requests in flight, and all later ones, reject with `closed`. */
  close(): void
}

/** A cluster that makes its own connections, such as the one in memory; a client takes it in place of a kafkajs `Kafka`. */
export interface ConnectableCluster {
  connectCluster(runtime: Runtime): ClusterConnection
}
