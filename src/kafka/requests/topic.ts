/**
 * Finds one of the library's topics, creates it where that is allowed, and checks its settings.
 *
 * An existing topic is never changed: a wrong setting is refused, with the value found and the value wanted.
 */

import { type CoordinationError, coordinationError } from '../../base/errors.js'
import { minOf } from '../../base/extremes.js'
import { askAnyBroker } from './any-broker.js'
import type { Cluster } from './cluster.js'
import type { ApiResponse, MetadataTopic, MissingCodec } from './connection.js'
import { type Deadline, requestDeadline } from './deadline.js'
import { dispositionOf, isInvalidTopicName, kafkaErrorName, refusalError } from './error-table.js'
import { checkAnswer, isUnserved, OperatingFailure } from './failures.js'
import { retryRequest } from './retry.js'

export interface TopicSpec {
  readonly topic: string
  readonly create: boolean
  /** Partitions to create it with; an existing topic must have as many where `partitionsAreFixed`. */
  readonly partitions: number
  readonly partitionsAreFixed: boolean
  /** Undefined = 3, or as many as there are brokers. */
  readonly replicationFactor: number | undefined
  /** The settings that limit its growth, to create it with. Undefined = `growthSettings`. */
  readonly growth?: ReadonlyMap<string, string> | undefined
  /** Refuse a topic whose records do not have the broker's time. Otherwise that is a warning. */
  readonly needsAppendTime?: boolean
  /** Refuse a topic whose settings cannot be read. Otherwise that is a warning. */
  readonly needsSettings?: boolean
  /** What errors advise for a topic that is missing or has a wrong setting, in place of the usual advice. */
  readonly remedies?: { readonly missing: string; readonly misfit: string } | undefined
}

export interface TopicFacts {
  readonly partitions: number
  /** Undefined where the cluster does not say. */
  readonly topicId: string | undefined
  /** How long a compacted tombstone can still be read, in ms; undefined where the settings may not be read. */
  readonly deleteRetentionMs: number | undefined
  /** What works, but less well than it could. */
  readonly warnings: readonly string[]
}

const policy = 'cleanup.policy'

/**
 * These settings limit what a starting process reads to the stored records and a little over an hour of markers and
 * tombstones. Without them everything works, but a start reads more. Earlier releases assume a retention of an hour at least.
 */
export const growthSettings: ReadonlyMap<string, string> = new Map([
  ['segment.bytes', String(16 * 1024 * 1024)],
  ['segment.ms', '60000'],
  ['max.compaction.lag.ms', '3600000'],
  ['min.cleanable.dirty.ratio', '0.02'],
  ['delete.retention.ms', '3600000'],
])

/** Each pass of the cleaner writes a whole partition anew, and one of state may have gigabytes. So it is cleaned less often. */
export const stateGrowthSettings: ReadonlyMap<string, string> = new Map([
  ...growthSettings,
  ['min.cleanable.dirty.ratio', '0.1'],
])

/** Some services refuse a lower `segment.ms` than this. */
const longerSegmentMs = '600000'

/** Without the first, a crash of one broker can lose leases. Fleets, lease stores and notes need the second. */
const essentials = ['min.insync.replicas', 'message.timestamp.type']
/** The order in which the other settings are given up. */
const givenUpInOrder = ['unclean.leader.election.enable', 'compression.type', ...essentials]

/** `uncompressed` lets every port's producer be read by every other, whatever codec it prefers. */
function settingsFor(replicationFactor: number, growth = growthSettings): ReadonlyMap<string, string> {
  return new Map([
    [policy, 'compact'],
    ['compression.type', 'uncompressed'],
    ['message.timestamp.type', 'LogAppendTime'],
    ['min.insync.replicas', replicationFactor >= 3 ? '2' : '1'],
    ['unclean.leader.election.enable', 'false'],
    ...growth,
  ])
}

/**
 * Finds the topic, or makes it, and checks it.
 *
 * @throws `TOPIC` when it is missing or does not fit; `UNAUTHORIZED`, `UNSUPPORTED`; `TRANSPORT` at the deadline.
 */
export async function ensureTopic(cluster: Cluster, spec: TopicSpec, deadline: Deadline): Promise<TopicFacts> {
  const { found, warnings } = await findOrCreate(cluster, spec, deadline)
  const partitions = found.partitions.length
  if (spec.partitionsAreFixed && partitions !== spec.partitions) {
    throw misfit(spec, 'partitions', String(partitions), String(spec.partitions))
  }
  const configs = await readSettings(cluster, spec.topic, deadline)
  if (configs === undefined && spec.needsSettings === true) {
    const resource = `topic '${spec.topic}'`
    const message = `DescribeConfigs on ${resource} is not allowed, so nothing shows that the topic keeps its records; grant DESCRIBE_CONFIGS to this client's principal`
    throw coordinationError('UNAUTHORIZED', message, { operation: 'DescribeConfigs', resource })
  }
  if (configs === undefined) {
    return {
      partitions,
      topicId: found.topicId,
      deleteRetentionMs: undefined,
      warnings: [
        ...warnings,
        `The settings of topic '${spec.topic}' could not be read: no DESCRIBE_CONFIGS, or the cluster does not serve them`,
      ],
    }
  }
  const replicas = minOf(found.partitions.map((partition) => partition.replicas.length))
  refuseMisfits(spec, configs, replicas)
  const missingCodec = await cluster.connection.missingCodec?.(configs.get('compression.type') ?? 'producer')
  if (missingCodec !== undefined) throw codecError(spec.topic, missingCodec)
  const retention = Number(configs.get('delete.retention.ms') ?? Number.NaN)
  return {
    partitions,
    topicId: found.topicId,
    deleteRetentionMs: Number.isFinite(retention) ? retention : undefined,
    warnings: [...warnings, ...warningsOf(spec.topic, configs)],
  }
}

/** The partition count of a topic, whatever its settings are. It makes no topic. Throws as `ensureTopic`. */
export async function countPartitions(cluster: Cluster, spec: TopicSpec, deadline: Deadline): Promise<number> {
  const { found } = await findOrCreate(cluster, { ...spec, create: false }, deadline)
  return found.partitions.length
}

function refuseMisfits(spec: TopicSpec, configs: ReadonlyMap<string, string | null>, replicas: number): void {
  const policy = configs.get('cleanup.policy') ?? ''
  if (policy !== 'compact') throw misfit(spec, 'cleanup.policy', policy, 'compact')
  const unclean = configs.get('unclean.leader.election.enable') ?? 'false'
  if (unclean !== 'false') throw misfit(spec, 'unclean.leader.election.enable', unclean, 'false')
  const timestamps = configs.get('message.timestamp.type') ?? 'LogAppendTime'
  if (spec.needsAppendTime === true && timestamps !== 'LogAppendTime') {
    throw misfit(spec, 'message.timestamp.type', timestamps, 'LogAppendTime')
  }
  const inSync = configs.get('min.insync.replicas') ?? '1'
  if (Number(inSync) > replicas)
    throw misfit(spec, 'min.insync.replicas', inSync, `at most the ${replicas} replicas it has`)
}

function warningsOf(topic: string, configs: ReadonlyMap<string, string | null>): readonly string[] {
  const wanted: readonly (readonly [string, string, string])[] = [
    ['message.timestamp.type', 'LogAppendTime', 'a process that starts after a crash waits a whole lease'],
    ['compression.type', 'uncompressed', 'a member stops at a batch whose codec it has not installed'],
  ]
  return wanted.flatMap(([setting, value, consequence]) => {
    const found = configs.get(setting)
    if (found === undefined || found === value) return []
    return [`Topic '${topic}' has ${setting} = ${found ?? 'null'}, better ${value}: ${consequence}`]
  })
}

function misfit({ topic, remedies }: TopicSpec, setting: string, found: string, wanted: string): Error {
  const remedy = remedies?.misfit ?? 'change the topic or name another with the topic option'
  return coordinationError('TOPIC', `Topic '${topic}' has ${setting} = ${found}, wanted ${wanted}; ${remedy}`, {
    topic,
    setting,
    found,
    wanted,
  })
}

/** For one of the library's own topics, none of whose batches may be skipped for want of a codec. */
export function codecError(topic: string, { codec, reason }: MissingCodec): CoordinationError {
  const details = { topic, setting: 'compression.type', found: codec, wanted: 'uncompressed' }
  return coordinationError('TOPIC', `Topic '${topic}' cannot be read: ${reason}`, details)
}

/** The default names begin with `_`, which Azure Event Hubs forbids. */
function namingHint(topic: string): string {
  return topic.startsWith('_')
    ? "; if the service forbids names that begin with '_', set the option topic (--topic)"
    : ''
}

interface FoundTopic {
  readonly found: MetadataTopic
  readonly warnings: readonly string[]
}

async function findOrCreate(cluster: Cluster, spec: TopicSpec, deadline: Deadline): Promise<FoundTopic> {
  const { connection, metadata, runtime } = cluster
  let warnings: readonly string[] = []
  const describe = { operation: 'Describe', resource: `topic '${spec.topic}'` }
  let asked = false
  const found = await retryRequest(runtime, describe, deadline, async () => {
    const expiresAt = requestDeadline(runtime, cluster.requestTimeoutMs, deadline)
    const lookup = await metadata.fetchMetadata(spec.topic, { expiresAt })
    if (lookup.kind === 'found') {
      const leaderless = lookup.topic.partitions.filter(({ leaderId }) => leaderId < 0)
      if (asked && leaderless.length > 0)
        throw new OperatingFailure(`${leaderless.length} partitions have no leader yet`)
      return lookup.topic
    }
    if (lookup.kind === 'refused') {
      if (isInvalidTopicName(lookup.errorCode)) {
        const message = `The cluster refuses the name of topic '${spec.topic}'${namingHint(spec.topic)}`
        throw coordinationError('TOPIC', message, { topic: spec.topic })
      }
      // READ includes DESCRIBE, and would be refused next.
      checkAnswer('Metadata', lookup.errorCode, { ...describe, operation: 'Read' })
    }
    if (asked) throw new OperatingFailure('the topic was made and is not known everywhere yet')
    if (!spec.create) {
      if (lookup.kind !== 'absent' || !lookup.isCertain) throw new OperatingFailure('the topic does not exist')
      const remedy = spec.remedies?.missing ?? `make it with ${spec.partitions} partitions and cleanup.policy=compact`
      throw coordinationError('TOPIC', `Topic '${spec.topic}' does not exist and createTopic is false; ${remedy}`, {
        topic: spec.topic,
        setting: 'existence',
        found: 'missing',
        wanted: 'present',
      })
    }
    const { brokers, controllerId } = await askAnyBroker(
      connection,
      runtime,
      { api: 'Metadata', topics: [] },
      { expiresAt },
    )
    if (brokers.length === 0) throw new OperatingFailure('the broker that was asked knows no brokers yet')
    const replicationFactor = spec.replicationFactor ?? Math.min(3, brokers.length)
    const create = async (configs: ReadonlyMap<string, string>): Promise<ApiResponse<'CreateTopics'>> => {
      const { topic, partitions } = spec
      const timeoutMs = cluster.requestTimeoutMs
      const request = { api: 'CreateTopics', topic, partitions, replicationFactor, configs, timeoutMs } as const
      const answer = await connection.request('seed', 'work', request, { expiresAt })
      // With ZooKeeper only the controller makes topics. With KRaft any broker does, and `controllerId` is a random one.
      const controller = brokers.find(({ id }) => id === controllerId)
      if (dispositionOf('CreateTopics', answer.errorCode) !== 'find-again' || controller === undefined) return answer
      return await connection.request(controller, 'work', request, { expiresAt })
    }
    const leftOutWarnings: string[] = []
    let configs = settingsFor(replicationFactor, spec.growth)
    let created = await create(configs)
    let disposition = dispositionOf('CreateTopics', created.errorCode)
    while (disposition === 'refuse' && configs.size > 1) {
      const accepted = withoutRefused(configs, created.errorMessage ?? '')
      const leftOut = [...configs.keys()].filter((setting) => !accepted.has(setting)).join(', ')
      if (leftOut !== '') {
        leftOutWarnings.push(
          `Topic '${spec.topic}' is made without ${leftOut}, which the cluster refused (${created.errorMessage ?? kafkaErrorName(created.errorCode)}); mandate doctor explains what that means`,
        )
      }
      configs = accepted
      created = await create(configs)
      disposition = dispositionOf('CreateTopics', created.errorCode)
    }
    if (disposition === 'permanent' || disposition === 'refuse') {
      const refusal = refusalError('CreateTopics', created.errorCode, {
        operation: 'Create',
        resource: `topic '${spec.topic}'`,
      })
      if (refusal.code === 'UNAUTHORIZED') throw refusal
      throw coordinationError(
        'TOPIC',
        `Topic '${spec.topic}' could not be made with ${spec.partitions} partitions and replication ${replicationFactor}: ${created.errorMessage ?? refusal.message}${namingHint(spec.topic)}`,
        { topic: spec.topic },
        { cause: refusal },
      )
    }
    if (disposition === 'ok') {
      asked = true
      warnings = leftOutWarnings
    }
    throw new OperatingFailure(
      disposition === 'ok'
        ? 'the topic was made just now'
        : `CreateTopics answered ${kafkaErrorName(created.errorCode)}`,
    )
  })
  return { found, warnings }
}

/**
 * The settings to try after a refusal: without those that the broker names; else without those that only save time;
 * else without the next of `givenUpInOrder`. A longer `segment.ms` is tried before it is left out. What is missing then is checked like the settings of any topic.
 */
function withoutRefused(configs: ReadonlyMap<string, string>, message: string): ReadonlyMap<string, string> {
  const given = [...configs.keys()]
  const named = given.filter((setting) => message.includes(setting))
  const choices = [
    // A text that names several settings may list those that are allowed, or repeat the request.
    named.filter((setting) => setting !== policy && (!essentials.includes(setting) || named.length === 1)),
    given.filter((setting) => growthSettings.has(setting)),
    givenUpInOrder.filter((setting) => configs.has(setting)).slice(0, 1),
  ]
  const refused = choices.find((settings) => settings.length > 0) ?? []
  if (refused.includes('segment.ms') && configs.get('segment.ms') !== longerSegmentMs) {
    return new Map(configs).set('segment.ms', longerSegmentMs)
  }
  return new Map([...configs].filter(([setting]) => !refused.includes(setting)))
}

/** Undefined when this principal may not read the settings, or the cluster does not serve them. */
export async function readSettings(
  cluster: Cluster,
  topic: string,
  deadline: Deadline,
): Promise<ReadonlyMap<string, string | null> | undefined> {
  const attempted = { operation: 'DescribeConfigs', resource: `topic '${topic}'` }
  const { connection, runtime, requestTimeoutMs } = cluster
  return await retryRequest(runtime, attempted, deadline, async () => {
    const expiresAt = requestDeadline(runtime, requestTimeoutMs, deadline)
    const request = { api: 'DescribeConfigs', topic } as const
    const described = await askAnyBroker(connection, runtime, request, { expiresAt })
    const disposition = dispositionOf('DescribeConfigs', described.errorCode)
    if (disposition === 'ok') return described.configs
    if (disposition !== 'permanent')
      throw new OperatingFailure(`DescribeConfigs answered ${kafkaErrorName(described.errorCode)}`)
    const refusal = refusalError('DescribeConfigs', described.errorCode, attempted)
    if (refusal.code === 'UNAUTHORIZED') return undefined
    throw refusal
  }).catch((error: unknown) => {
    if (!isUnserved(error)) throw error
    return undefined
  })
}
