/**
 * Judges the partitions, replication and settings of the library's topics and of the transaction log. Pure.
 *
 * `log-findings.ts` judges the records of the coordination topic, and `growth-findings.ts` the sizes of topics.
 */
import { minOf } from '../base/extremes.js'
import { limitOf, retentionSetting, staleReplicaRunbook } from '../base/retention.js'
import { fleetPartitions } from '../format/fleet/topic.js'
import { notesPartitions } from '../format/notes/topic.js'
import type { MetadataTopic } from '../kafka/requests/api-table.js'
import type { Asked } from '../kafka/requests/survey.js'
import { allowanceText, replicasOutOfSync } from '../topics/read/absent-replicas.js'
import { stateRunbook } from '../topics/state-layout.js'
import { type Configs, numberOf } from './broker-findings.js'
import { type Judgement, notChecked, type VerifySeverity } from './finding.js'

export interface TopicCheck {
  readonly name: string
  readonly topic: Asked<MetadataTopic>
  readonly settings: Asked<Configs>
  readonly brokerCount: number
}

/** The options of the client that concern the coordination topic. */
export interface TopicWanted {
  readonly create: boolean
  readonly partitions: number
  readonly partitionsAreFixed: boolean
}

type Partition = MetadataTopic['partitions'][number]

const bringBack = 'bring the missing brokers back, or move the replicas'
const largestBatchBytes = 950_000
const wantedReplication = 'replication 3'

export function judgeTopic(check: TopicCheck, wanted: TopicWanted): readonly Judgement[] {
  const { name, topic } = check
  if (topic.kind === 'absent') return [missing(name, wanted)]
  if (topic.kind === 'forbidden') return [forbiddenTopic(name, topic.reason)]
  if (topic.kind !== 'responded') return [notChecked('the coordination topic', topic, { topic: name })]
  const { partitions } = topic.value
  const findings: Judgement[] = []
  if (wanted.partitionsAreFixed && partitions.length !== wanted.partitions) {
    findings.push({
      code: 'partition-count',
      severity: 'error',
      found: `${partitions.length} partitions`,
      wanted: `${wanted.partitions}, as the client's partitions option says`,
      remedy: "omit the option, or use another topic; never change this topic's partition count",
      topic: name,
    })
  }
  findings.push(...judgeReplication(check, topic.value, 'topic-replication'))
  return [...findings, ...judgeSettings(check, topicRules, "the coordination topic's settings")]
}

const optionalTopics = {
  fleets: { count: fleetPartitions, users: 'the fleets', flag: '--fleet' },
  notes: { count: notesPartitions, users: 'the members that use notes or schedules', flag: '--notes' },
}

/** The fleet topic or the notes topic. A cluster without them has none, and no finding about it. */
export function judgeOptionalTopic(of: 'fleets' | 'notes', check: TopicCheck): readonly Judgement[] {
  const { count, users, flag } = optionalTopics[of]
  const { name, topic } = check
  if (topic.kind !== 'responded') return []
  const { partitions } = topic.value
  const findings: Judgement[] = []
  if (partitions.length !== count) {
    findings.push({
      code: 'partition-count',
      severity: 'error',
      found: `${partitions.length} partitions`,
      wanted: `${count}, as every topic of ${of} has`,
      remedy: `stop ${users}, delete the topic, and recreate it with \`mandate init ${flag}\``,
      topic: name,
    })
  }
  findings.push(...judgeReplication(check, topic.value, 'topic-replication'))
  const what = `the settings of the ${of === 'fleets' ? 'fleet' : of} topic`
  return [...findings, ...judgeSettings(check, optionalTopicRules, what)]
}

/** A state topic. Unlike the other topics, members refuse it if they cannot read its settings. */
export function judgeStateTopic(check: TopicCheck): readonly Judgement[] {
  const { name, topic, brokerCount } = check
  if (topic.kind === 'absent') return []
  if (topic.kind !== 'responded') return [notChecked('a state topic', topic, { topic: name })]
  // A smaller cluster has this warning for the coordination topic already.
  const replication = judgeReplication(check, topic.value, 'topic-replication').flatMap((finding) => {
    if (finding.wanted !== wantedReplication) return [finding]
    const remedy =
      "raise it: Kafka 4.3 and 4.4 lose a transaction's marker in an offline partition, and with it a part of what an entity has committed"
    return brokerCount < 3 ? [] : [{ ...finding, remedy }]
  })
  return [...replication, ...judgeStateSettings(check)]
}

function judgeStateSettings(check: TopicCheck): readonly Judgement[] {
  const { name: topic, settings } = check
  if (settings.kind === 'responded' || settings.kind === 'no-response' || settings.kind === 'absent') {
    return judgeSettings(check, stateTopicRules, 'the settings of a state topic')
  }
  const found = `the settings cannot be read: ${settings.reason}`
  if (settings.kind === 'forbidden') {
    const wanted = `DESCRIBE_CONFIGS on Topic '${topic}'`
    const remedy = 'grant it to this principal and to the members: without it they refuse the topic'
    return [{ code: 'permission-missing', severity: 'warning', found, wanted, remedy, topic }]
  }
  const remedy = 'use a cluster that serves it: members refuse a state topic whose settings they cannot read'
  return [{ code: 'topic-setting', severity: 'error', found, wanted: 'a response to DescribeConfigs', remedy, topic }]
}

function missing(topic: string, { create, partitions }: TopicWanted): Judgement {
  return {
    code: 'topic-missing',
    severity: create ? 'info' : 'error',
    found: 'the coordination topic does not exist',
    wanted: `a topic of ${partitions} partitions with cleanup.policy=compact`,
    remedy: create
      ? 'nothing: it is created on first use'
      : 'create it with `mandate init` or `prepareTopic`, or start a client that creates it (option `createTopic`, or `mandate run`)',
    topic,
  }
}

function forbiddenTopic(topic: string, reason: string): Judgement {
  return {
    code: 'permission-missing',
    severity: 'error',
    found: `Describe on topic '${topic}' is not allowed: ${reason}`,
    wanted: `READ on Topic '${topic}', and WRITE to lead`,
    remedy: 'grant them to this principal; if it already has them, the topic does not exist',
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
    because: 'leases and registrations would be deleted while still in use',
  },
  {
    setting: 'unclean.leader.election.enable',
    isFine: oneOf('false'),
    severity: 'error',
    wanted: 'false',
    because: 'an unclean election can lose acknowledged writes',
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
    because: 'a client in another language could write with a codec that this one lacks, and cannot read past',
  },
  {
    setting: 'message.timestamp.type',
    isFine: oneOf('LogAppendTime'),
    severity: 'warning',
    wanted: 'LogAppendTime',
    because: 'a process started after a crash waits a full lease to take over',
  },
  {
    setting: 'max.message.bytes',
    isFine: atLeast(largestBatchBytes),
    severity: 'warning',
    wanted: `at least ${largestBatchBytes}`,
    because: 'the library writes batches up to that size',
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

function judgeSettings(check: TopicCheck, rules: readonly SettingRule[], what: string): readonly Judgement[] {
  const { name: topic, settings } = check
  if (settings.kind !== 'responded') return [notChecked(what, settings, { topic })]
  return rules.flatMap(({ setting, isFine, severity, wanted, because }): Judgement | [] => {
    const value = settings.value.get(setting)
    if (value === undefined || value === null || isFine(value)) return []
    return {
      code: 'topic-setting',
      severity,
      found: `${setting} = ${value}`,
      wanted: `${setting} = ${wanted}`,
      remedy: `change the setting${severity === 'info' ? ', where the cluster allows it' : ''}: ${because}`,
      topic,
    }
  })
}

/**
 * Judges the topic in which the coordinators keep epochs and transactions. `replicasToMake` is the number of replicas
 * with which the brokers make it at its first use.
 */
export function judgeTransactionLog(check: TopicCheck, replicasToMake: number | undefined): readonly Judgement[] {
  const { name, topic, settings, brokerCount } = check
  if (topic.kind === 'absent' && replicasToMake !== undefined && replicasToMake > brokerCount) {
    return [
      {
        code: 'transaction-log',
        severity: 'error',
        found: `${name} cannot be created: transaction.state.log.replication.factor = ${replicasToMake}, brokers = ${brokerCount}`,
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
  if (topic.kind !== 'responded') return [notChecked('the transaction log', topic, { topic: name })]
  const findings = judgeReplication(check, topic.value, 'transaction-log')
  if (settings.kind !== 'responded') {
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
      remedy: 'change the setting: an unclean election can roll back producer epochs, which breaks fencing',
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
  const minimum = settings.kind === 'responded' ? numberOf(settings.value, 'min.insync.replicas') : undefined
  if (replicas < 3) {
    const consequence = replicas === 1 ? 'roles fail when its broker stops' : 'roles may fail if a broker stops'
    const means = brokerCount < 3 ? 'run at least three brokers and' : ''
    report('warning', `replication ${replicas}`, wantedReplication, `${means} raise it: ${consequence}`.trim())
  }
  if (minimum !== undefined && minimum > replicas) {
    const remedy = `lower it: nothing can be written`
    report('error', `min.insync.replicas = ${minimum} of ${replicas} replicas`, 'one less than the replicas', remedy)
  } else if (minimum !== undefined && replicas >= 3 && minimum < 2) {
    const remedy = 'raise it: a write that only one broker has is lost if its disk fails'
    report('warning', `min.insync.replicas = ${minimum} of ${replicas} replicas`, 'min.insync.replicas = 2', remedy)
  } else if (minimum !== undefined && replicas > 1 && minimum === replicas) {
    const remedy = 'lower it: losing one broker blocks all writes'
    report('warning', `min.insync.replicas = ${minimum} of ${replicas} replicas`, 'one less than the replicas', remedy)
  }
  // A minimum that no partition can meet has its own finding above, and needs none for each partition.
  const attainable = minimum !== undefined && minimum <= replicas ? minimum : undefined
  const retentionMs = settings.kind === 'responded' ? limitOf(settings.value, retentionSetting) : undefined
  const remedyOf = (partition: Partition): string =>
    code === 'transaction-log' ? bringBack : returnRemedy(replicasOutOfSync(partition), retentionMs)
  return [...findings, ...judgeAvailability(name, partitions, attainable, remedyOf)]
}

function returnRemedy(absent: readonly number[], retentionMs: number | undefined): string {
  if (absent.length === 0 || retentionMs === Number.POSITIVE_INFINITY) return bringBack
  const brokers = absent.map((id) => `broker ${id}`).join(' and ')
  return `find out since when ${brokers} ${absent.length === 1 ? 'is' : 'are'} out of sync, which this check cannot see. A replica may be out of sync for ${allowanceText(retentionMs)}. Within that time, ${bringBack}. After it, an old copy can bring deleted records back, so follow ${staleReplicaRunbook}`
}

function judgeAvailability(
  topic: string,
  partitions: MetadataTopic['partitions'],
  minimum: number | undefined,
  remedyOf: (partition: Partition) => string,
): readonly Judgement[] {
  return partitions.flatMap((one): Judgement | [] => {
    const { partition, leaderId, replicas, inSyncReplicas } = one
    const inSync = `${inSyncReplicas.length} of ${replicas.length} replicas in sync`
    const cannotWrite = leaderId < 0 || (minimum !== undefined && inSyncReplicas.length < minimum)
    if (!cannotWrite && inSyncReplicas.length >= replicas.length) return []
    return {
      code: 'partition-unavailable',
      severity: cannotWrite ? 'error' : 'warning',
      found: leaderId < 0 ? `no leader, ${inSync}` : inSync,
      wanted: 'a leader and every replica in sync',
      remedy: remedyOf(one),
      topic,
      partition,
    }
  })
}
