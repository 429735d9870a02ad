/**
 * Makes sure that one of the library's topics exists, and checks its settings. `topic-creation.ts` creates it.
 *
 * An existing topic is never changed: a wrong setting is refused, with the value found and the value wanted.
 */

import { type CoordinationError, coordinationError } from '../../base/errors.js'
import { minOf } from '../../base/extremes.js'
import { limitOf, retentionSetting } from '../../base/retention.js'
import { askAnyBroker } from './any-broker.js'
import type { Cluster } from './cluster.js'
import { type Deadline, requestDeadline, withinTime } from './deadline.js'
import { dispositionOf, refusalError } from './error-table.js'
import { checkResponse, isUnserved } from './failures.js'
import type { MissingCodec } from './record-types.js'
import { retryRequest } from './retry.js'
import { fewestInSyncOf, findOrCreate, type TopicSpec } from './topic-creation.js'

export interface TopicFacts {
  readonly partitions: number
  /** Undefined where the cluster does not say. */
  readonly topicId: string | undefined
  /**
   * How long a compacted tombstone can still be read, in ms; `Infinity` if for ever; undefined where the settings may
   * not be read.
   */
  readonly deleteRetentionMs: number | undefined
  /** What works, but less well than it could. */
  readonly warnings: readonly string[]
  /** The warnings that say that the topic was just created with too few replicas, or without a setting. */
  readonly compromises?: readonly string[]
}

/**
 * Finds the topic, or makes it, and checks it.
 *
 * @throws `TOPIC` when it is missing or does not fit; `UNAUTHORIZED`, `UNSUPPORTED`; `TRANSPORT` at the deadline.
 */
export async function ensureTopic(cluster: Cluster, spec: TopicSpec, deadline: Deadline): Promise<TopicFacts> {
  const finding = findOrCreate(cluster, spec, deadline)
  // Asked beside the metadata, which saves a round trip. After any failure, as for a topic that is new, it is asked
  // again.
  const early = askSettings(cluster, spec.topic, deadline).catch(() => undefined)
  const { found, warnings } = await finding
  const partitions = found.partitions.length
  const facts = { partitions, topicId: found.topicId, ...(warnings.length > 0 && { compromises: warnings }) }
  if (spec.partitionsAreFixed && partitions !== spec.partitions) {
    throw misfit(spec, 'partitions', String(partitions), String(spec.partitions))
  }
  const response = await early
  const configs = response?.errorCode === 0 ? response.configs : await readSettings(cluster, spec.topic, deadline)
  if (configs === undefined && spec.needsSettings === true) {
    const resource = `topic '${spec.topic}'`
    const message = `DescribeConfigs on ${resource} is not allowed, so the topic's cleanup.policy cannot be checked; grant DESCRIBE_CONFIGS to this client's principal`
    throw coordinationError('UNAUTHORIZED', message, { operation: 'DescribeConfigs', resource })
  }
  if (configs === undefined) {
    const unchecked = `The settings of topic '${spec.topic}' could not be read, so they are not checked. Grant DESCRIBE_CONFIGS on the topic, if the cluster supports DescribeConfigs`
    return { ...facts, deleteRetentionMs: undefined, warnings: [...warnings, unchecked] }
  }
  const replicas = minOf(found.partitions.map((partition) => partition.replicas.length))
  refuseMisfits(spec, configs, replicas)
  const missingCodec = await cluster.connection.missingCodec?.(configs.get('compression.type') ?? 'producer')
  if (missingCodec !== undefined) throw codecError(spec.topic, missingCodec)
  const deleteRetentionMs = limitOf(configs, retentionSetting)
  return {
    ...facts,
    deleteRetentionMs,
    warnings: [...warnings, ...warningsOf(spec.topic, configs), ...retentionWarnings(spec, deleteRetentionMs)],
  }
}

/** The partition count of a topic, whatever its settings are. It makes no topic. Throws as `ensureTopic`. */
export async function countPartitions(cluster: Cluster, spec: TopicSpec, deadline: Deadline): Promise<number> {
  const { found } = await findOrCreate(cluster, { ...spec, create: false }, deadline)
  return found.partitions.length
}

/**
 * The partitions that have no leader or too few replicas in sync, as a broker shows them now. Throws as `ensureTopic`.
 */
export async function unwritablePartitions(
  cluster: Cluster,
  topic: string,
  deadline: Deadline,
): Promise<readonly number[]> {
  const { runtime, metadata } = cluster
  // Others share the channel of these requests, so a short deadline must not cut them.
  const usual = cluster.deadline(1, deadline.signal)
  const lookup = await withinTime(runtime, metadata.fetchMetadata(topic, { expiresAt: usual.expiresAt }), deadline)
  const partitions = lookup.kind === 'found' ? lookup.topic.partitions : []
  const isShort = partitions.some(({ replicas, inSyncReplicas }) => inSyncReplicas.length < replicas.length)
  // An operator may lower the minimum during an outage.
  const settings = isShort
    ? await withinTime(runtime, readSettings(cluster, topic, usual), deadline).catch(() => undefined)
    : undefined
  return partitions.flatMap(({ partition, leaderId, replicas, inSyncReplicas }) => {
    const fewest = Number(settings?.get('min.insync.replicas') ?? fewestInSyncOf(replicas.length))
    return leaderId < 0 || inSyncReplicas.length < Math.min(fewest, replicas.length) ? [partition] : []
  })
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
    ['message.timestamp.type', 'LogAppendTime', 'a process started after a crash waits a full lease to take over'],
    ['compression.type', 'uncompressed', 'a process cannot read past a batch whose compression codec it lacks'],
  ]
  return wanted.flatMap(([setting, value, consequence]) => {
    const found = configs.get(setting)
    if (found === undefined || found === value) return []
    return [`Topic '${topic}' has ${setting} = ${found ?? 'null'}; set it to ${value}, or ${consequence}`]
  })
}

function retentionWarnings(
  { topic, deleteRetentionMs: wanted }: TopicSpec,
  found: number | undefined,
): readonly string[] {
  if (wanted === undefined || found === undefined || found >= wanted) return []
  return [
    `Topic '${topic}' has ${retentionSetting} = ${found}, but the option deleteRetentionMs is ${wanted}. The option applies only to new topics, so change the topic's setting: it limits how long a broker may safely be offline; see docs/operations/cluster.md#retention`,
  ]
}

function misfit({ topic, remedies }: TopicSpec, setting: string, found: string, wanted: string): Error {
  const remedy = remedies?.misfit ?? 'change that setting, or choose another topic with the topic option'
  return coordinationError('TOPIC', `Topic '${topic}' has ${setting} = ${found}, expected ${wanted}; ${remedy}`, {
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

function askSettings({ connection, runtime, requestTimeoutMs }: Cluster, topic: string, deadline: Deadline) {
  const expiresAt = requestDeadline(runtime, requestTimeoutMs, deadline)
  return askAnyBroker<'DescribeConfigs'>(connection, runtime, { api: 'DescribeConfigs', topic }, { expiresAt })
}

/** Undefined when this principal may not read the settings, or the cluster does not serve them. */
export async function readSettings(
  cluster: Cluster,
  topic: string,
  deadline: Deadline,
): Promise<ReadonlyMap<string, string | null> | undefined> {
  const attempted = { operation: 'DescribeConfigs', resource: `topic '${topic}'` }
  return await retryRequest(cluster.runtime, attempted, deadline, async () => {
    const { errorCode, configs } = await askSettings(cluster, topic, deadline)
    const isFinal = dispositionOf('DescribeConfigs', errorCode) === 'permanent'
    if (isFinal && refusalError('DescribeConfigs', errorCode, attempted).code === 'UNAUTHORIZED') return undefined
    checkResponse('DescribeConfigs', errorCode, attempted)
    return configs
  }).catch((error: unknown) => {
    if (!isUnserved(error)) throw error
    return undefined
  })
}
