/**
 * Judges a cluster by its brokers, settings, permissions and transactions.
 *
 * Pure: facts in, findings out. `log-findings.ts` judges the records of the coordination topic, and `growth-findings.ts` the sizes
 * of topics and the settings that limit them.
 */
import { minOf } from '../base/extremes.js'
import { isBeingFinished } from '../election/lookup.js'
import { fleetPartitions } from '../format/fleet/topic.js'
import { notesPartitions } from '../format/notes/topic.js'
import type {
  AclBinding,
  ActiveProducer,
  ApiRange,
  ApiResponse,
  MetadataTopic,
  Node,
  TransactionDescription,
} from '../kafka/requests/connection.js'
import { type Asked, operations } from '../kafka/requests/survey.js'
import { commonVersion, describeVersions, servesUpTo, versionRemedy } from '../kafka/requests/versions.js'
import { stateRunbook } from '../topics/state-partitions.js'
import { type Judgement, notChecked, type VerifySeverity } from './finding.js'

/** A request that the library sends, with the versions that it can send. */
export interface SentVersions extends ApiRange {
  readonly api: string
  /** Only checks send it, and they go on without it. */
  readonly isOptional: boolean
}

export interface BrokerFacts {
  readonly node: Node
  readonly versions: Asked<ApiResponse<'ApiVersions'>>
  readonly settings: Asked<Settings>
}

type Settings = ReadonlyMap<string, string | null>

export interface TopicCheck {
  readonly name: string
  readonly topic: Asked<MetadataTopic>
  readonly settings: Asked<Settings>
  readonly brokerCount: number
}

/** The options of the client that concern the coordination topic. */
export interface TopicWanted {
  readonly create: boolean
  readonly partitions: number
  readonly partitionsAreFixed: boolean
}

/** Longer than a coordinator's default interval between two checks for timed-out transactions (10 s). */
export const timeoutSlackMs = 30_000
const defaultLongestTransactionMs = 900_000
const largestBatchBytes = 950_000
const wantedReplication = 'replication 3'

export function judgeBrokers(
  brokers: readonly BrokerFacts[],
  sent: readonly SentVersions[],
  transactionTimeoutMs: number,
): readonly Judgement[] {
  const findings = brokers.flatMap(({ node, versions, settings }) =>
    versions.kind === 'answered'
      ? [
          ...judgeVersions(node, versions.value, sent),
          ...judgeVerification(node, versions.value, settings),
          ...(settings.kind === 'answered' ? judgeBrokerSettings(node, settings.value, transactionTimeoutMs) : []),
        ]
      : [unreachable(node, versions.reason)],
  )
  // A permission counts for the whole cluster, so one finding is enough.
  const unread = brokers.find(({ versions, settings }) => versions.kind === 'answered' && settings.kind !== 'answered')
  if (unread !== undefined && unread.settings.kind !== 'answered') {
    findings.push(notChecked("the brokers' settings", unread.settings))
  }
  return [...findings, ...judgeTransactionVersion(brokers)]
}

function unreachable(node: Node, reason: string): Judgement {
  return {
    code: 'broker-unreachable',
    severity: 'error',
    found: `no answer from ${node.host}:${node.port}: ${reason}`,
    wanted: 'an answer from every broker that the cluster names',
    remedy: 'see that the broker runs, and that this process can reach the address that it advertises',
    broker: node.id,
  }
}

function judgeVersions(
  node: Node,
  { apis }: ApiResponse<'ApiVersions'>,
  sent: readonly SentVersions[],
): readonly Judgement[] {
  return sent.flatMap((versions): readonly Judgement[] => {
    const { api, apiKey, isOptional } = versions
    const range = apis.find((candidate) => candidate.apiKey === apiKey)
    if (commonVersion(versions, range) !== undefined) return []
    const served = range === undefined ? 'not at all' : `in ${describeVersions(range)}`
    return [
      {
        code: 'api-unsupported',
        severity: isOptional ? 'info' : 'error',
        found: `${api} is served ${served}`,
        wanted: `${api} in ${describeVersions(versions)}`,
        remedy: isOptional
          ? 'nothing: only checks need it; docs/operations/cluster.md#missing-requests names them'
          : versionRemedy(versions, range),
        broker: node.id,
      },
    ]
  })
}

function judgeBrokerSettings(node: Node, settings: Settings, transactionTimeoutMs: number): readonly Judgement[] {
  const longest = numberOf(settings, 'transaction.max.timeout.ms')
  if (longest === undefined || longest >= transactionTimeoutMs) return []
  return [
    {
      code: 'transaction-timeout',
      severity: 'error',
      found: `transaction.max.timeout.ms = ${longest}`,
      wanted: `at least ${transactionTimeoutMs}, the client's transactionTimeoutMs`,
      remedy: 'raise it on every broker, or lower transactionTimeoutMs or leaseMs',
      broker: node.id,
    },
  ]
}

const verification = 'transaction.partition.verification.enable'

/** Whether the broker checks that a write belongs to an open transaction (KIP-890). */
function judgeVerification(
  node: Node,
  { apis, features }: ApiResponse<'ApiVersions'>,
  settings: Asked<Settings>,
): readonly Judgement[] {
  const finding = (severity: VerifySeverity, found: string, remedy: string): readonly Judgement[] => [
    {
      code: 'transaction-version',
      severity,
      found,
      wanted: `Kafka 3.7 or newer with ${verification} = true`,
      remedy: `${remedy}; until then see docs/reference/guarantees.md#brokers-that-do-not-verify-writes`,
      broker: node.id,
    },
  ]
  const setting = settings.kind === 'answered' ? settings.value.get(verification) : undefined
  if (setting === 'false') return finding('warning', `${verification} = false`, 'set it to true')
  // Settings may be forbidden. AddPartitionsToTxn 4 came with Kafka 3.6, and Produce 10 with 3.7.
  if (servesUpTo(apis, 24, 4)) {
    return servesUpTo(apis, 0, 10)
      ? []
      : finding('info', 'Kafka 3.6 does not verify offsets of transactions', 'upgrade it')
  }
  if (setting === 'true' || features.has('transaction.version')) return []
  return finding('warning', 'the broker shows no sign of verifying writes of transactions, as before 3.6', 'upgrade it')
}

function judgeTransactionVersion(brokers: readonly BrokerFacts[]): readonly Judgement[] {
  const levels = brokers.flatMap(({ versions }) =>
    versions.kind === 'answered' ? [versions.value.features.get('transaction.version') ?? 0] : [],
  )
  const lowest = Math.min(...levels)
  if (levels.length === 0 || lowest >= 2) return []
  return [
    {
      code: 'transaction-version',
      severity: 'info',
      found: `transaction.version = ${[...new Set(levels)].sort().join(' and ')}`,
      wanted: 'transaction.version = 2 (Kafka 4.0 and newer)',
      remedy:
        'the library works with either; to protect other producers too: kafka-features.sh upgrade --feature transaction.version=2',
    },
  ]
}

export function judgeTopic(check: TopicCheck, wanted: TopicWanted): readonly Judgement[] {
  const { name, topic, settings } = check
  if (topic.kind === 'absent') return [missing(name, wanted)]
  if (topic.kind === 'forbidden') return [forbiddenTopic(name, topic.reason)]
  if (topic.kind !== 'answered') return [notChecked('the coordination topic', topic, { topic: name })]
  const { partitions } = topic.value
  const findings: Judgement[] = []
  if (wanted.partitionsAreFixed && partitions.length !== wanted.partitions) {
    findings.push({
      code: 'partition-count',
      severity: 'error',
      found: `${partitions.length} partitions`,
      wanted: `${wanted.partitions}, as the client's partitions option says`,
      remedy: 'leave the option out, or name another topic; never change the count of this one',
      topic: name,
    })
  }
  findings.push(...judgeReplication(check, topic.value, 'topic-replication'))
  if (settings.kind !== 'answered') {
    return [...findings, notChecked("the coordination topic's settings", settings, { topic: name })]
  }
  return [...findings, ...judgeTopicSettings(name, settings.value, topicRules)]
}

const optionalTopics = {
  fleets: { count: fleetPartitions, users: 'the fleets', flag: '--fleet' },
  notes: { count: notesPartitions, users: 'the members that use notes or schedules', flag: '--notes' },
}

/** The fleet topic or the notes topic. A cluster without them has none, and no finding about it. */
export function judgeOptionalTopic(of: 'fleets' | 'notes', check: TopicCheck): readonly Judgement[] {
  const { count, users, flag } = optionalTopics[of]
  const { name, topic, settings } = check
  if (topic.kind !== 'answered') return []
  const { partitions } = topic.value
  const findings: Judgement[] = []
  if (partitions.length !== count) {
    findings.push({
      code: 'partition-count',
      severity: 'error',
      found: `${partitions.length} partitions`,
      wanted: `${count}, as every topic of ${of} has`,
      remedy: `stop ${users}, delete the topic, and make it anew by \`mandate init ${flag}\``,
      topic: name,
    })
  }
  findings.push(...judgeReplication(check, topic.value, 'topic-replication'))
  if (settings.kind !== 'answered') {
    return [
      ...findings,
      notChecked(`the settings of the ${of === 'fleets' ? 'fleet' : of} topic`, settings, { topic: name }),
    ]
  }
  return [...findings, ...judgeTopicSettings(name, settings.value, optionalTopicRules)]
}

/** A state topic. Unlike the other topics, members refuse it if they cannot read its settings. */
export function judgeStateTopic(check: TopicCheck): readonly Judgement[] {
  const { name, topic, settings, brokerCount } = check
  if (topic.kind === 'absent') return []
  if (topic.kind !== 'answered') return [notChecked('a state topic', topic, { topic: name })]
  // A smaller cluster has this warning for the coordination topic already.
  const replication = judgeReplication(check, topic.value, 'topic-replication').flatMap((finding) => {
    if (finding.wanted !== wantedReplication) return [finding]
    const remedy =
      "raise it: Kafka 4.3 and 4.4 lose a transaction's marker in an offline partition, and with it a part of an update"
    return brokerCount < 3 ? [] : [{ ...finding, remedy }]
  })
  return [...replication, ...judgeStateSettings(name, settings)]
}

function judgeStateSettings(topic: string, settings: Asked<Settings>): readonly Judgement[] {
  if (settings.kind === 'answered') return judgeTopicSettings(topic, settings.value, stateTopicRules)
  if (settings.kind === 'unanswered' || settings.kind === 'absent') {
    return [notChecked('the settings of a state topic', settings, { topic })]
  }
  const found = `the settings cannot be read: ${settings.reason}`
  if (settings.kind === 'forbidden') {
    const wanted = `DESCRIBE_CONFIGS on Topic '${topic}'`
    const remedy = 'grant it to this principal and to the members: without it they refuse the topic'
    return [{ code: 'permission-missing', severity: 'warning', found, wanted, remedy, topic }]
  }
  const remedy = 'use a cluster that serves it: members refuse a state topic whose settings they cannot read'
  return [{ code: 'topic-setting', severity: 'error', found, wanted: 'an answer to DescribeConfigs', remedy, topic }]
}

function missing(topic: string, { create, partitions }: TopicWanted): Judgement {
  return {
    code: 'topic-missing',
    severity: create ? 'info' : 'error',
    found: 'the coordination topic does not exist',
    wanted: `a topic of ${partitions} partitions with cleanup.policy=compact`,
    remedy: create
      ? 'nothing: the first call that needs it makes it'
      : 'make it by `mandate init` or `prepareTopic`, or leave it to the first member that may (`createTopic`, and `mandate run`)',
    topic,
  }
}

function forbiddenTopic(topic: string, reason: string): Judgement {
  return {
    code: 'permission-missing',
    severity: 'error',
    found: `Describe on topic '${topic}' is not allowed: ${reason}`,
    wanted: `READ on Topic '${topic}', and WRITE to lead`,
    remedy: 'grant them to this principal; where they are granted, the topic does not exist',
    topic,
  }
}

interface SettingRule {
  readonly setting: string
  readonly isFine: (value: string) => boolean
  readonly severity: VerifySeverity
  readonly wanted: string
  readonly because: string
}

const atLeast = (min: number) => (value: string) => Number(value) >= min
const oneOf =
  (...values: readonly string[]) =>
  (value: string) =>
    values.includes(value)

const topicRules: readonly SettingRule[] = [
  {
    setting: 'cleanup.policy',
    isFine: oneOf('compact'),
    severity: 'error',
    wanted: 'compact',
    because: 'leases and registrations would be deleted while they count',
  },
  {
    setting: 'unclean.leader.election.enable',
    isFine: oneOf('false'),
    severity: 'error',
    wanted: 'false',
    because: 'a lost tail of the log takes back what was acknowledged',
  },
  {
    setting: 'compression.type',
    isFine: (value) => !['snappy', 'lz4', 'zstd'].includes(value),
    severity: 'info',
    wanted: 'uncompressed',
    because: 'every member needs the package of this codec',
  },
  {
    setting: 'compression.type',
    isFine: (value) => value !== 'producer',
    severity: 'warning',
    wanted: 'uncompressed',
    because: 'a member stops at what a port compresses with a codec that the member has not installed',
  },
  {
    setting: 'message.timestamp.type',
    isFine: oneOf('LogAppendTime'),
    severity: 'warning',
    wanted: 'LogAppendTime',
    because: 'a process that starts after a crash waits a whole lease',
  },
  {
    setting: 'max.message.bytes',
    isFine: atLeast(largestBatchBytes),
    severity: 'warning',
    wanted: `at least ${largestBatchBytes}`,
    because: 'batches up to that size are made',
  },
]

const optionalTopicRules: readonly SettingRule[] = topicRules.map((rule) =>
  rule.setting === 'message.timestamp.type'
    ? { ...rule, severity: 'error', because: 'members refuse the topic without it' }
    : rule,
)

const stateTopicRules: readonly SettingRule[] = optionalTopicRules.map((rule) =>
  rule.setting === 'cleanup.policy'
    ? { ...rule, because: `state may have been deleted already; ${stateRunbook}` }
    : rule,
)

function judgeTopicSettings(topic: string, settings: Settings, rules: readonly SettingRule[]): readonly Judgement[] {
  return rules.flatMap(({ setting, isFine, severity, wanted, because }): readonly Judgement[] => {
    const value = settings.get(setting)
    if (value === undefined || value === null || isFine(value)) return []
    return [
      {
        code: 'topic-setting',
        severity,
        found: `${setting} = ${value}`,
        wanted: `${setting} = ${wanted}`,
        remedy: `change the setting${severity === 'info' ? ', where the cluster allows it' : ''}: ${because}`,
        topic,
      },
    ]
  })
}

/**
 * Judges the topic in which the coordinators keep epochs and transactions. `replicasToMake` is the number of replicas with which the brokers
 * make it at its first use.
 */
export function judgeTransactionLog(check: TopicCheck, replicasToMake: number | undefined): readonly Judgement[] {
  const { name, topic, settings, brokerCount } = check
  if (topic.kind === 'absent' && replicasToMake !== undefined && replicasToMake > brokerCount) {
    return [
      {
        code: 'transaction-log',
        severity: 'error',
        found: `${name} cannot be made: transaction.state.log.replication.factor = ${replicasToMake}, brokers = ${brokerCount}`,
        wanted: 'as many brokers as replicas, or more',
        remedy: `start the missing brokers; for a cluster of ${brokerCount}, set transaction.state.log.replication.factor=${brokerCount} and transaction.state.log.min.isr=1, and restart it`,
        topic: name,
      },
    ]
  }
  if (topic.kind === 'absent') {
    return [
      {
        code: 'transaction-log',
        severity: 'info',
        found: `${name} does not exist yet`,
        wanted: 'replication 3 and min.insync.replicas 2',
        remedy: 'set transaction.state.log.replication.factor and transaction.state.log.min.isr before its first use',
        topic: name,
      },
    ]
  }
  if (topic.kind !== 'answered') return [notChecked('the transaction log', topic, { topic: name })]
  const findings = judgeReplication(check, topic.value, 'transaction-log')
  if (settings.kind !== 'answered') {
    return [...findings, notChecked("the transaction log's settings", settings, { topic: name })]
  }
  const unclean = settings.value.get('unclean.leader.election.enable')
  if (unclean !== 'true') return findings
  return [
    ...findings,
    {
      code: 'transaction-log',
      severity: 'error',
      found: 'unclean.leader.election.enable = true',
      wanted: 'unclean.leader.election.enable = false',
      remedy: 'change the setting: a lost tail takes epochs back, and with them the fence',
      topic: name,
    },
  ]
}

function judgeReplication(
  { name, settings, brokerCount }: TopicCheck,
  { partitions }: MetadataTopic,
  code: 'topic-replication' | 'transaction-log',
): readonly Judgement[] {
  const findings: Judgement[] = []
  const report = (severity: VerifySeverity, found: string, wanted: string, remedy: string): void => {
    findings.push({ code, severity, found, wanted, remedy, topic: name })
  }
  const replicas = minOf(partitions.map((partition) => partition.replicas.length))
  const minimum = settings.kind === 'answered' ? numberOf(settings.value, 'min.insync.replicas') : undefined
  if (replicas < 3) {
    const consequence = replicas === 1 ? 'every stop of its broker stops the roles' : 'a stop of one broker risks them'
    const means = brokerCount < 3 ? 'run at least three brokers and' : ''
    report('warning', `replication ${replicas}`, wantedReplication, `${means} raise it: ${consequence}`.trim())
  }
  if (minimum !== undefined && minimum > replicas) {
    const remedy = `lower it: nothing can be written`
    report('error', `min.insync.replicas = ${minimum} of ${replicas} replicas`, 'one less than the replicas', remedy)
  } else if (minimum !== undefined && replicas >= 3 && minimum < 2) {
    const remedy = 'raise it: what one broker alone acknowledged is lost with its disk'
    report('warning', `min.insync.replicas = ${minimum} of ${replicas} replicas`, 'min.insync.replicas = 2', remedy)
  } else if (minimum !== undefined && replicas > 1 && minimum === replicas) {
    const remedy = 'lower it: the stop of one broker stops all writes'
    report('warning', `min.insync.replicas = ${minimum} of ${replicas} replicas`, 'one less than the replicas', remedy)
  }
  // A minimum that no partition can meet has its own finding above, and needs none for each partition.
  const attainable = minimum !== undefined && minimum <= replicas ? minimum : undefined
  return [...findings, ...judgeAvailability(name, partitions, attainable)]
}

function judgeAvailability(
  topic: string,
  partitions: MetadataTopic['partitions'],
  minimum: number | undefined,
): readonly Judgement[] {
  return partitions.flatMap(({ partition, leaderId, replicas, inSyncReplicas }): readonly Judgement[] => {
    const inSync = `${inSyncReplicas.length} of ${replicas.length} replicas in sync`
    const cannotWrite = leaderId < 0 || (minimum !== undefined && inSyncReplicas.length < minimum)
    if (!cannotWrite && inSyncReplicas.length >= replicas.length) return []
    return [
      {
        code: 'partition-unavailable',
        severity: cannotWrite ? 'error' : 'warning',
        found: leaderId < 0 ? `no leader, ${inSync}` : inSync,
        wanted: 'a leader and every replica in sync',
        remedy: 'bring the missing brokers back, or move the replicas',
        topic,
        partition,
      },
    ]
  })
}

/** What this principal may do with the topic, and who else may write to it. */
export function judgeTopicPermissions(topic: MetadataTopic, acls: Asked<readonly AclBinding[]>): readonly Judgement[] {
  return [...judgeOwnPermissions(topic), ...judgeWriters(topic.topic, acls)]
}

export function judgeRowWriters(
  topic: string,
  acls: Asked<readonly AclBinding[]>,
  forged = 'the records of every fleet or job',
): readonly Judgement[] {
  // Both concern the whole cluster, and are reported for the coordination topic.
  if (acls.kind === 'absent' || acls.kind === 'forbidden') return []
  return judgeWriters(topic, acls).map((finding) =>
    finding.code === 'write-held-widely'
      ? {
          ...finding,
          wanted: `WRITE on topic '${topic}' for members and operators only`,
          remedy: `see that nobody else has it: whoever may write there can forge ${forged}`,
        }
      : finding,
  )
}

function judgeOwnPermissions({ topic, authorizedOperations }: MetadataTopic): readonly Judgement[] {
  if (authorizedOperations === undefined) return []
  const may = (operation: number): boolean => (authorizedOperations & (1 << operation)) !== 0
  const findings: Judgement[] = []
  const report = (operation: string, severity: VerifySeverity, remedy: string): void => {
    findings.push({
      code: 'permission-missing',
      severity,
      found: `this principal may not ${operation} topic '${topic}'`,
      wanted: `${operation} on Topic '${topic}'`,
      remedy,
      topic,
    })
  }
  if (!may(operations.read)) report('READ', 'error', 'grant it: nothing can be followed without it')
  if (!may(operations.write)) {
    report('WRITE', 'warning', 'grant it if this principal is to lead; one that only observes needs none')
  }
  return findings
}

function judgeWriters(topic: string, acls: Asked<readonly AclBinding[]>): readonly Judgement[] {
  if (acls.kind === 'absent') {
    return [writers('warning', topic, 'the cluster has no authorizer: everybody may write', 'configure an authorizer')]
  }
  if (acls.kind !== 'answered') return [notChecked(`who may write to topic '${topic}'`, acls, { topic })]
  const writing = acls.value.filter(
    ({ operation, isAllowed }) => isAllowed && (operation === operations.write || operation === operations.all),
  )
  const principals = [...new Set(writing.map(({ principal }) => principal))].sort()
  if (principals.length === 0) {
    const found = 'no ACL names a writer: super users alone may write, or everybody'
    return [writers('info', topic, found, 'see that allow.everyone.if.no.acl.found is not true on the brokers')]
  }
  const everybody = principals.find((principal) => principal.endsWith(':*'))
  if (everybody !== undefined) {
    return [writers('warning', topic, `${everybody} may write`, 'remove that ACL and grant WRITE to members only')]
  }
  return [writers('info', topic, `${principals.join(', ')} may write`, 'see that all of them are members')]
}

function writers(severity: VerifySeverity, topic: string, found: string, remedy: string): Judgement {
  return {
    code: 'write-held-widely',
    severity,
    found,
    wanted: 'WRITE on the coordination topic for members only',
    remedy: `${remedy}: whoever may write there can wedge every role`,
    topic,
  }
}

/** What this principal may do with the ids of roles, by role. */
export function judgeRolePermissions(
  permissions: readonly { readonly role: string; readonly describe: Asked<unknown>; readonly write: Asked<boolean> }[],
): readonly Judgement[] {
  return permissions.flatMap(({ role, describe, write }): readonly Judgement[] => {
    const missing = (operation: 'DESCRIBE' | 'WRITE', severity: VerifySeverity, remedy: string): Judgement => ({
      code: 'permission-missing',
      severity,
      found: `this principal may not ${operation} the transactional id '${role}'`,
      wanted: `${operation} on TransactionalId '${role}'`,
      remedy,
      role,
    })
    if (describe.kind === 'forbidden') {
      return [missing('DESCRIBE', 'warning', 'grant it, or WRITE to lead: nobody can tell without it who leads')]
    }
    if (write.kind === 'answered' && !write.value) {
      return [missing('WRITE', 'warning', 'grant it if this principal is to lead; one that only observes needs none')]
    }
    const unasked = [describe, write].find(({ kind }) => kind !== 'answered' && kind !== 'absent')
    if (unasked === undefined || unasked.kind === 'answered') return []
    return [notChecked(`the coordinator of role '${role}'`, unasked, { role })]
  })
}

/** Judges transactions that have outlived their timeout. `now` is this process's wall clock. */
export function judgeTransactions(
  transactions: readonly { readonly transaction: TransactionDescription; readonly isStuck: boolean }[],
  now: bigint,
): readonly Judgement[] {
  return transactions.flatMap(({ transaction, isStuck }): readonly Judgement[] => {
    const { transactionalId, state, timeoutMs, startTimeMs, topics } = transaction
    const ageMs = Number(now - startTimeMs)
    const partitions = topics.flatMap(({ topic, partitions: of }) => of.map((partition) => `${topic}-${partition}`))
    const isFinishing = isBeingFinished({ found: true, state })
    if (isFinishing ? !isStuck : startTimeMs < 0n || ageMs <= timeoutMs + timeoutSlackMs) return []
    return [
      {
        code: 'hanging-transaction',
        severity: 'error',
        found: `${state} since ${Math.round(ageMs / 1_000)} s, with ${partitions.join(', ') || 'no partition'}`,
        wanted: `an end within its timeout of ${timeoutMs} ms`,
        remedy: isFinishing
          ? 'its markers cannot be written: bring those partitions back, or follow the runbook of WEDGED in docs/operations/runbooks.md#wedged'
          : 'see the log of its coordinator, which should have aborted it',
        role: transactionalId,
      },
    ]
  })
}

/** Judges open transactions of partitions that no coordinator will end any more. `now` is this process's wall clock. */
export function judgeProducers(
  topic: string,
  producers: Asked<ReadonlyMap<number, readonly ActiveProducer[]>>,
  longestTransactionMs: number | undefined,
  now: bigint,
): readonly Judgement[] {
  if (producers.kind !== 'answered') return [notChecked('open transactions of the topic', producers, { topic })]
  const limitMs = (longestTransactionMs ?? defaultLongestTransactionMs) + timeoutSlackMs
  return [...producers.value].flatMap(([partition, those]) =>
    those.flatMap(({ producerId, producerEpoch, lastTimestamp, transactionStart }): readonly Judgement[] => {
      const ageMs = Number(now - lastTimestamp)
      if (transactionStart < 0n || ageMs <= limitMs) return []
      return [
        {
          code: 'hanging-transaction',
          severity: 'error',
          found: `producer ${producerId}:${producerEpoch} left a transaction open at offset ${transactionStart}, ${Math.round(ageMs / 1_000)} s ago`,
          wanted: `an end within the longest timeout of ${limitMs - timeoutSlackMs} ms`,
          remedy: `compaction and committed readers stop there: kafka-transactions.sh abort --topic ${topic} --partition ${partition} --start-offset ${transactionStart}`,
          topic,
          partition,
        },
      ]
    }),
  )
}

/** The setting as a number; undefined where there is none. */
export function numberOf(settings: Settings, name: string): number | undefined {
  const value = Number(settings.get(name) ?? Number.NaN)
  return Number.isFinite(value) ? value : undefined
}
