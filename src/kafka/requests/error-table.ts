/**
 * What to do after each Kafka error code, by request. No other file compares codes.
 *
 * The table does not say what a response means for a term: `fenced` may be a lost race, a finished resignation or a
 * lost leadership, and the caller knows which.
 */
import { type CoordinationError, coordinationError } from '../../base/errors.js'
import type { ApiName } from './api-table.js'

/** What a caller does after a response. */
export type Disposition =
  | 'ok'
  /** The token is not the newest epoch of its transactional id. */
  | 'fenced'
  /** Send the same request again on the schedule of `concurrentTransactionsDelayMs`. */
  | 'retry-now'
  /** Send the same request again after a growing back-off. */
  | 'retry-later'
  /** Forget the leader or coordinator, find it again, then send the same request. */
  | 'find-again'
  /** This record, partition or setting alone is at fault. */
  | 'refuse'
  /** Another part of the same request is at fault, and this one was not tried. */
  | 'not-attempted'
  /** The broker does not know the transaction. One more AddPartitionsToTxn shows whether the token is fenced. */
  | 'check-fence'
  /** The thing asked for does not exist. */
  | 'absent'
  /** What was read so far no longer stands: read from the earliest offset. */
  | 're-read'
  /** No repetition helps. */
  | 'permanent'

interface CodeRow {
  readonly name: string
  readonly disposition: Disposition
  readonly byApi?: { readonly [A in ApiName]?: Disposition }
}

const later = (name: string): CodeRow => ({ name, disposition: 'retry-later' })
const find = (name: string): CodeRow => ({ name, disposition: 'find-again' })
const permanent = (name: string): CodeRow => ({ name, disposition: 'permanent' })
const refuse = (name: string): CodeRow => ({ name, disposition: 'permanent', byApi: { Produce: 'refuse' } })

/** The broker has no such group of the request's protocol, or has that protocol switched off. */
const noSuchGroup = { ConsumerGroupDescribe: 'absent', StreamsGroupDescribe: 'absent' } as const

const table: ReadonlyMap<number, CodeRow> = new Map<number, CodeRow>([
  [-1, later('UNKNOWN_SERVER_ERROR')],
  [0, { name: 'NONE', disposition: 'ok' }],
  [1, { name: 'OFFSET_OUT_OF_RANGE', disposition: 'permanent', byApi: { Fetch: 're-read' } }],
  [2, later('CORRUPT_MESSAGE')],
  [
    3,
    {
      name: 'UNKNOWN_TOPIC_OR_PARTITION',
      disposition: 'find-again',
      byApi: {
        Metadata: 'absent',
        AddPartitionsToTxn: 'refuse',
        DeleteTopics: 'absent',
        DescribeConfigs: 'absent',
        TxnOffsetCommit: 'refuse',
      },
    },
  ],
  [4, permanent('INVALID_FETCH_SIZE')],
  [5, find('LEADER_NOT_AVAILABLE')],
  [6, find('NOT_LEADER_OR_FOLLOWER')],
  [7, later('REQUEST_TIMED_OUT')],
  [8, find('BROKER_NOT_AVAILABLE')],
  [9, find('REPLICA_NOT_AVAILABLE')],
  [10, refuse('MESSAGE_TOO_LARGE')],
  [11, later('STALE_CONTROLLER_EPOCH')],
  [12, { name: 'OFFSET_METADATA_TOO_LARGE', disposition: 'permanent', byApi: { TxnOffsetCommit: 'refuse' } }],
  [13, find('NETWORK_EXCEPTION')],
  [14, later('COORDINATOR_LOAD_IN_PROGRESS')],
  [15, find('COORDINATOR_NOT_AVAILABLE')],
  [16, find('NOT_COORDINATOR')],
  [17, refuse('INVALID_TOPIC_EXCEPTION')],
  [18, refuse('RECORD_LIST_TOO_LARGE')],
  [19, later('NOT_ENOUGH_REPLICAS')],
  [20, later('NOT_ENOUGH_REPLICAS_AFTER_APPEND')],
  [21, permanent('INVALID_REQUIRED_ACKS')],
  [22, permanent('ILLEGAL_GENERATION')],
  [23, permanent('INCONSISTENT_GROUP_PROTOCOL')],
  [
    24,
    {
      name: 'INVALID_GROUP_ID',
      disposition: 'permanent',
      byApi: { TxnOffsetCommit: 'refuse', AddOffsetsToTxn: 'refuse' },
    },
  ],
  [25, permanent('UNKNOWN_MEMBER_ID')],
  [26, permanent('INVALID_SESSION_TIMEOUT')],
  [27, later('REBALANCE_IN_PROGRESS')],
  [28, { name: 'INVALID_COMMIT_OFFSET_SIZE', disposition: 'permanent', byApi: { TxnOffsetCommit: 'refuse' } }],
  [
    29,
    {
      name: 'TOPIC_AUTHORIZATION_FAILED',
      disposition: 'permanent',
      byApi: { AddPartitionsToTxn: 'refuse', TxnOffsetCommit: 'refuse' },
    },
  ],
  [
    30,
    {
      name: 'GROUP_AUTHORIZATION_FAILED',
      disposition: 'permanent',
      byApi: { TxnOffsetCommit: 'refuse', AddOffsetsToTxn: 'refuse' },
    },
  ],
  [31, permanent('CLUSTER_AUTHORIZATION_FAILED')],
  [32, refuse('INVALID_TIMESTAMP')],
  [33, permanent('UNSUPPORTED_SASL_MECHANISM')],
  [34, permanent('ILLEGAL_SASL_STATE')],
  [35, { name: 'UNSUPPORTED_VERSION', disposition: 'permanent', byApi: noSuchGroup }],
  [36, { name: 'TOPIC_ALREADY_EXISTS', disposition: 'permanent', byApi: { CreateTopics: 'ok' } }],
  [37, permanent('INVALID_PARTITIONS')],
  [38, permanent('INVALID_REPLICATION_FACTOR')],
  [39, permanent('INVALID_REPLICA_ASSIGNMENT')],
  [40, { name: 'INVALID_CONFIG', disposition: 'permanent', byApi: { CreateTopics: 'refuse' } }],
  [41, find('NOT_CONTROLLER')],
  [42, { name: 'INVALID_REQUEST', disposition: 'permanent', byApi: { CreateTopics: 'refuse' } }],
  [43, permanent('UNSUPPORTED_FOR_MESSAGE_FORMAT')],
  [44, { name: 'POLICY_VIOLATION', disposition: 'permanent', byApi: { Produce: 'refuse', CreateTopics: 'refuse' } }],
  [45, permanent('OUT_OF_ORDER_SEQUENCE_NUMBER')],
  // To Produce too: the offsets of the first copy are unknown. A broker responds to a recent duplicate with 0 and its
  // offset.
  [46, permanent('DUPLICATE_SEQUENCE_NUMBER')],
  [47, { name: 'INVALID_PRODUCER_EPOCH', disposition: 'fenced' }],
  [
    48,
    {
      name: 'INVALID_TXN_STATE',
      disposition: 'permanent',
      byApi: { Produce: 'check-fence', TxnOffsetCommit: 'check-fence' },
    },
  ],
  [49, { name: 'INVALID_PRODUCER_ID_MAPPING', disposition: 'fenced' }],
  [50, permanent('INVALID_TRANSACTION_TIMEOUT')],
  [51, { name: 'CONCURRENT_TRANSACTIONS', disposition: 'retry-now' }],
  [52, find('TRANSACTION_COORDINATOR_FENCED')],
  [53, permanent('TRANSACTIONAL_ID_AUTHORIZATION_FAILED')],
  [54, { name: 'SECURITY_DISABLED', disposition: 'permanent', byApi: { DescribeAcls: 'absent' } }],
  [55, { name: 'OPERATION_NOT_ATTEMPTED', disposition: 'permanent', byApi: { AddPartitionsToTxn: 'not-attempted' } }],
  [56, find('KAFKA_STORAGE_ERROR')],
  [57, permanent('LOG_DIR_NOT_FOUND')],
  [58, permanent('SASL_AUTHENTICATION_FAILED')],
  [59, { name: 'UNKNOWN_PRODUCER_ID', disposition: 'permanent', byApi: { Produce: 'check-fence' } }],
  [60, later('REASSIGNMENT_IN_PROGRESS')],
  [61, permanent('DELEGATION_TOKEN_AUTH_DISABLED')],
  [62, permanent('DELEGATION_TOKEN_NOT_FOUND')],
  [63, permanent('DELEGATION_TOKEN_OWNER_MISMATCH')],
  [64, permanent('DELEGATION_TOKEN_REQUEST_NOT_ALLOWED')],
  [65, permanent('DELEGATION_TOKEN_AUTHORIZATION_FAILED')],
  [66, permanent('DELEGATION_TOKEN_EXPIRED')],
  [67, permanent('INVALID_PRINCIPAL_TYPE')],
  [68, permanent('NON_EMPTY_GROUP')],
  [69, { name: 'GROUP_ID_NOT_FOUND', disposition: 'permanent', byApi: noSuchGroup }],
  [70, later('FETCH_SESSION_ID_NOT_FOUND')],
  [71, later('INVALID_FETCH_SESSION_EPOCH')],
  [72, find('LISTENER_NOT_FOUND')],
  [73, permanent('TOPIC_DELETION_DISABLED')],
  [74, find('FENCED_LEADER_EPOCH')],
  [75, find('UNKNOWN_LEADER_EPOCH')],
  [76, refuse('UNSUPPORTED_COMPRESSION_TYPE')],
  [77, later('STALE_BROKER_EPOCH')],
  [78, later('OFFSET_NOT_AVAILABLE')],
  [79, permanent('MEMBER_ID_REQUIRED')],
  [80, find('PREFERRED_LEADER_NOT_AVAILABLE')],
  [81, permanent('GROUP_MAX_SIZE_REACHED')],
  [82, permanent('FENCED_INSTANCE_ID')],
  [83, find('ELIGIBLE_LEADERS_NOT_AVAILABLE')],
  [84, permanent('ELECTION_NOT_NEEDED')],
  [85, permanent('NO_REASSIGNMENT_IN_PROGRESS')],
  [86, permanent('GROUP_SUBSCRIBED_TO_TOPIC')],
  [87, refuse('INVALID_RECORD')],
  [88, later('UNSTABLE_OFFSET_COMMIT')],
  [89, later('THROTTLING_QUOTA_EXCEEDED')],
  [90, { name: 'PRODUCER_FENCED', disposition: 'fenced' }],
  [91, permanent('RESOURCE_NOT_FOUND')],
  [92, permanent('DUPLICATE_RESOURCE')],
  [93, permanent('UNACCEPTABLE_CREDENTIAL')],
  [94, permanent('INCONSISTENT_VOTER_SET')],
  [95, permanent('INVALID_UPDATE_VERSION')],
  [96, permanent('FEATURE_UPDATE_FAILED')],
  [97, permanent('PRINCIPAL_DESERIALIZATION_FAILURE')],
  [98, permanent('SNAPSHOT_NOT_FOUND')],
  [99, permanent('POSITION_OUT_OF_RANGE')],
  [100, find('UNKNOWN_TOPIC_ID')],
  [101, permanent('DUPLICATE_BROKER_REGISTRATION')],
  [102, permanent('BROKER_ID_NOT_REGISTERED')],
  [103, find('INCONSISTENT_TOPIC_ID')],
  [104, permanent('INCONSISTENT_CLUSTER_ID')],
  [105, { name: 'TRANSACTIONAL_ID_NOT_FOUND', disposition: 'permanent', byApi: { DescribeTransactions: 'absent' } }],
  [106, later('FETCH_SESSION_TOPIC_ID_ERROR')],
  [107, permanent('INELIGIBLE_REPLICA')],
  [108, find('NEW_LEADER_ELECTED')],
  [109, permanent('OFFSET_MOVED_TO_TIERED_STORAGE')],
  [110, permanent('FENCED_MEMBER_EPOCH')],
  [111, permanent('UNRELEASED_INSTANCE_ID')],
  [112, permanent('UNSUPPORTED_ASSIGNOR')],
  [113, permanent('STALE_MEMBER_EPOCH')],
  [114, permanent('MISMATCHED_ENDPOINT_TYPE')],
  [115, permanent('UNSUPPORTED_ENDPOINT_TYPE')],
  [116, permanent('UNKNOWN_CONTROLLER_ID')],
  [117, permanent('UNKNOWN_SUBSCRIPTION_ID')],
  [118, permanent('TELEMETRY_TOO_LARGE')],
  [119, permanent('INVALID_REGISTRATION')],
  [120, { name: 'TRANSACTION_ABORTABLE', disposition: 'check-fence' }],
  [121, permanent('INVALID_RECORD_STATE')],
  [122, permanent('SHARE_SESSION_NOT_FOUND')],
  [123, permanent('INVALID_SHARE_SESSION_EPOCH')],
  [124, permanent('FENCED_STATE_EPOCH')],
  [125, permanent('INVALID_VOTER_KEY')],
  [126, permanent('DUPLICATE_VOTER')],
  [127, permanent('VOTER_NOT_FOUND')],
  [128, permanent('INVALID_REGULAR_EXPRESSION')],
  [129, later('REBOOTSTRAP_REQUIRED')],
  [130, permanent('STREAMS_INVALID_TOPOLOGY')],
  [131, permanent('STREAMS_INVALID_TOPOLOGY_EPOCH')],
  [132, permanent('STREAMS_TOPOLOGY_FENCED')],
  [133, permanent('SHARE_SESSION_LIMIT_REACHED')],
  [134, permanent('GROUP_DELETION_FAILED')],
  [135, permanent('STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED')],
  [136, permanent('CONTROLLER_ID_NOT_REGISTERED')],
])

/** Kafka's name of a code with the number, such as `PRODUCER_FENCED (90)`. */
export function kafkaErrorName(code: number): string {
  return `${table.get(code)?.name ?? 'unknown Kafka error'} (${code})`
}

/** What to do about `code` in a response to `api`. A code that is not in the table is `permanent`. */
export function dispositionOf(api: ApiName, code: number): Disposition {
  const row = table.get(code)
  return row?.byApi?.[api] ?? row?.disposition ?? 'permanent'
}

/** Whether a broker may give this code because it has not heard yet of a topic that was made just now. */
export function isUnknownTopic(code: number): boolean {
  return code === 3
}

/** Whether a response to Produce refuses a batch for its size. Smaller batches of the same records may be taken. */
export function isTooLarge(code: number): boolean {
  return code === 10 || code === 18
}

/** The topic's setting that a batch exceeds, if `isTooLarge(code)`. */
export function sizeSettingOf(code: number): string {
  return code === 10 ? 'max.message.bytes' : 'segment.bytes'
}

/** Whether a response refuses the name of a topic. */
export function isInvalidTopicName(code: number): boolean {
  return code === 17
}

/** Whether a response to Produce refuses a batch for its sequence number. */
export function isOutOfSequence(code: number): boolean {
  return code === 45
}

/**
 * Whether a response to TxnOffsetCommit refuses what was to be committed for a partition, such as long metadata, and
 * not the partition.
 */
export function isCommitRefused(code: number): boolean {
  return code === 12 || code === 28
}

/** Whether a response to OffsetFetch says that an open transaction may still change the offset. */
export function isUndecidedOffset(code: number): boolean {
  return code === 88
}

export const unknownIdCode = 105

/**
 * Whether a server may respond to DescribeTransactions with this code in place of `unknownIdCode`, as Redpanda's source
 * does.
 */
export function mayMeanUnknownId(code: number): boolean {
  return code === -1
}

const logInRefusals: ReadonlySet<unknown> = new Set([33, 34, 58])

/** Whether a broker refused the credentials or the SASL mechanism. */
export function isLogInRefusal(code: unknown): boolean {
  return logInRefusals.has(code)
}

export interface Attempted {
  readonly operation: string
  readonly resource: string
}

const authorizationCodes: ReadonlySet<number> = new Set([29, 30, 31, 53, 58])

/** Whether an ACL on a topic is missing. */
export function isTopicForbidden(code: number): boolean {
  return code === 29
}

/** The error a caller sees for a response that refuses a request. */
export function refusalError(api: ApiName, code: number, attempted: Attempted): CoordinationError {
  const reason = `${api} answered ${kafkaErrorName(code)}`
  if (authorizationCodes.has(code)) {
    const message = `${attempted.operation} on ${attempted.resource} is not allowed: ${reason}; grant that permission (ACL) to this client's principal`
    return coordinationError('UNAUTHORIZED', message, { ...attempted, kafkaCode: code })
  }
  if (code === 35) {
    const message = `The broker does not support what ${attempted.resource} needs: ${reason}; upgrade the broker`
    return coordinationError('UNSUPPORTED', message, { wanted: `${api} for ${attempted.resource}` })
  }
  if (code === 50) {
    const message = `transactionTimeoutMs of ${attempted.resource} is above the broker's transaction.max.timeout.ms: ${reason}; lower transactionTimeoutMs or leaseMs`
    return coordinationError('CONFIG', message, { option: 'transactionTimeoutMs' })
  }
  const retriable = coordinatorCodes.has(code)
  const advice = retriable
    ? 'the coordinator is starting or has moved, so try again'
    : "check the broker's log and settings for why it refuses that, because a retry is unlikely to help"
  const message = `${attempted.operation} on ${attempted.resource} failed: ${reason}; ${advice}`
  return coordinationError('TRANSPORT', message, { retriable, kafkaCode: code })
}

/** Healthy brokers give these while a coordinator loads or moves, and to the first epoch bump after their start. */
const coordinatorCodes: ReadonlySet<unknown> = new Set([14, 15, 16])

export function isCoordinatorUnready(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  return ('kafkaCode' in error && coordinatorCodes.has(error.kafkaCode)) || isCoordinatorUnready(error.cause)
}

/** The code that stands for a response which has one code for the whole request. */
export function ownCode({ errorCode }: { readonly errorCode: number }): number {
  return errorCode
}
