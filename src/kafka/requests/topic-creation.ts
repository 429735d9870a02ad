/** Finds one of the library's topics, or creates it with as many of the wanted settings as the cluster accepts. */
import { coordinationError } from '../../base/errors.js'
import { retentionSetting, shortestRetentionMs } from '../../base/retention.js'
import { splitAllowed } from './allowed-settings.js'
import { askAnyBroker } from './any-broker.js'
import type { ApiResponse, MetadataTopic } from './api-table.js'
import type { Cluster } from './cluster.js'
import { type Deadline, requestDeadline } from './deadline.js'
import { dispositionOf, isInvalidTopicName, kafkaErrorName, refusalError } from './error-table.js'
import { checkResponse, OperatingFailure } from './failures.js'
import { type NewTopic, planReplication } from './replication-plan.js'
import { retryRequest } from './retry.js'

export interface TopicSpec extends NewTopic {
  readonly create: boolean
  /** Partitions to create it with; an existing topic must have as many where `partitionsAreFixed`. */
  readonly partitions: number
  readonly partitionsAreFixed: boolean
  /** The retention that the user chose. Undefined = that of `growth`. */
  readonly deleteRetentionMs?: number | undefined
  /** The settings that limit its growth, to create it with. Undefined = `growthSettings`. */
  readonly growth?: ReadonlyMap<string, string> | undefined
  /** Refuse a topic whose records do not have the broker's time. Otherwise that is a warning. */
  readonly needsAppendTime?: boolean
  /** Refuse a topic whose settings cannot be read. Otherwise that is a warning. */
  readonly needsSettings?: boolean
  /** What errors advise for a topic that is missing or has a wrong setting, in place of the usual advice. */
  readonly remedies?: { readonly missing: string; readonly misfit: string } | undefined
}

const policy = 'cleanup.policy'
const invalidReplicationFactor = 38

/**
 * These settings limit what a starting process reads to the stored records and a little over an hour of markers and
 * tombstones. Without them everything works, but a start reads more.
 *
 * Shorter segments would speed starts up. But each segment takes two memory maps, and a broker whose cleaner has
 * stopped dies at 65,530 of them. With these times, a topic whose partitions are all busy needs a week for that.
 */
export const growthSettings: ReadonlyMap<string, string> = new Map([
  ['segment.bytes', String(16 * 1024 * 1024)],
  ['segment.ms', '300000'],
  ['max.compaction.lag.ms', '3600000'],
  ['min.cleanable.dirty.ratio', '0.02'],
  [retentionSetting, String(shortestRetentionMs)],
])

/**
 * Each pass of the cleaner writes a whole partition anew, and one of state may have gigabytes. So it is cleaned less
 * often. A state topic has up to twice as many partitions by default, so its segments are twice as long.
 */
export const stateGrowthSettings: ReadonlyMap<string, string> = new Map([
  ...growthSettings,
  ['segment.ms', '600000'],
  ['min.cleanable.dirty.ratio', '0.1'],
])

/** Some services refuse a lower `segment.ms` than this. */
const longerSegmentMs = '600000'

/** Without the first, a crash of one broker can lose leases. Fleets, lease stores and notes need the second. */
const essentials = ['min.insync.replicas', 'message.timestamp.type']
/** The order in which the other settings are given up. */
const givenUpInOrder = [retentionSetting, 'unclean.leader.election.enable', 'compression.type', ...essentials]

/** `uncompressed` lets every port's producer be read by every other, whatever codec it prefers. */
function settingsFor(
  { growth = growthSettings, deleteRetentionMs }: TopicSpec,
  replicationFactor: number,
): ReadonlyMap<string, string> {
  return new Map([
    [policy, 'compact'],
    ['compression.type', 'uncompressed'],
    ['message.timestamp.type', 'LogAppendTime'],
    ['min.insync.replicas', String(fewestInSyncOf(replicationFactor))],
    ['unclean.leader.election.enable', 'false'],
    ...growth,
    ...(deleteRetentionMs === undefined ? [] : [[retentionSetting, String(deleteRetentionMs)] as const]),
  ])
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

export async function findOrCreate(cluster: Cluster, spec: TopicSpec, deadline: Deadline): Promise<FoundTopic> {
  const { connection, metadata, runtime } = cluster
  let warnings: readonly string[] = []
  const describe = { operation: 'Describe', resource: `topic '${spec.topic}'` }
  const options = () => ({ expiresAt: requestDeadline(runtime, cluster.requestTimeoutMs, deadline) })
  let asked = false
  const found = await retryRequest(runtime, describe, deadline, async () => {
    const lookup = await metadata.fetchMetadata(spec.topic, options())
    if (lookup.kind === 'found') {
      const leaderless = lookup.topic.partitions.filter(({ leaderId }) => leaderId < 0)
      if (asked && leaderless.length > 0)
        throw new OperatingFailure(`${leaderless.length} partitions have no leader yet`)
      return lookup.topic
    }
    if (lookup.kind === 'refused') {
      if (isInvalidTopicName(lookup.errorCode)) {
        const message = `The cluster refuses the name of topic '${spec.topic}'; use 1 to 249 characters of a-z A-Z 0-9 . _ -${namingHint(spec.topic)}`
        throw coordinationError('TOPIC', message, { topic: spec.topic })
      }
      // READ includes DESCRIBE, and would be refused next.
      checkResponse('Metadata', lookup.errorCode, { ...describe, operation: 'Read' })
    }
    if (asked) throw new OperatingFailure('the topic was just created, and not all brokers know it yet')
    if (!spec.create) {
      if (lookup.kind !== 'absent' || !lookup.isCertain) throw new OperatingFailure('the topic does not exist')
      const remedy = spec.remedies?.missing ?? `create it with ${spec.partitions} partitions and cleanup.policy=compact`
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
      options(),
    )
    if (brokers.length === 0) throw new OperatingFailure("the cluster's metadata lists no brokers yet")
    const plan = await planReplication(cluster, spec, brokers.length, options)
    let replicationFactor = plan.most
    const create = async (configs: ReadonlyMap<string, string>): Promise<ApiResponse<'CreateTopics'>> => {
      const { topic, partitions } = spec
      const timeoutMs = cluster.requestTimeoutMs
      const request = { api: 'CreateTopics', topic, partitions, replicationFactor, configs, timeoutMs } as const
      const response = await connection.request('seed', 'work', request, options())
      // With ZooKeeper only the controller makes topics. With KRaft any broker does, and `controllerId` is a random
      // one.
      const controller = brokers.find(({ id }) => id === controllerId)
      if (dispositionOf('CreateTopics', response.errorCode) !== 'find-again' || controller === undefined)
        return response
      return await connection.request(controller, 'work', request, options())
    }
    const compromises: string[] = []
    let created = await create(settingsFor(spec, replicationFactor))
    while (created.errorCode === invalidReplicationFactor && replicationFactor > plan.least) {
      replicationFactor -= 1
      created = await create(settingsFor(spec, replicationFactor))
    }
    if (replicationFactor < plan.expected) {
      compromises.push(
        `Topic '${spec.topic}' is created with replication factor ${replicationFactor}, because the cluster refused ${plan.expected}. If a broker is down, wait until it is back. Then add replicas with kafka-reassign-partitions.sh, and with 3 of them set min.insync.replicas=2`,
      )
    }
    let configs = settingsFor(spec, replicationFactor)
    let disposition = dispositionOf('CreateTopics', created.errorCode)
    while (disposition === 'refuse' && configs.size > 1) {
      const accepted = withoutRefused(configs, created.errorMessage ?? '')
      const leftOut = [...configs.keys()].filter((setting) => !accepted.has(setting)).join(', ')
      if (leftOut !== '') {
        compromises.push(
          `Topic '${spec.topic}' is created without ${leftOut}, which the cluster refused (${created.errorMessage ?? kafkaErrorName(created.errorCode)}); run mandate doctor to see the consequences`,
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
      const remedy =
        (created.errorCode === invalidReplicationFactor ? plan.remedy : undefined) ??
        `choose settings that the cluster allows, or create the topic yourself as in docs/operations/topics.md${namingHint(spec.topic)}`
      throw coordinationError(
        'TOPIC',
        `Topic '${spec.topic}' could not be created with ${spec.partitions} partitions and replication factor ${replicationFactor}: ${created.errorMessage ?? refusal.message}; ${remedy}`,
        { topic: spec.topic },
        { cause: refusal },
      )
    }
    if (disposition === 'ok') {
      asked = true
      warnings = compromises
    }
    throw new OperatingFailure(
      disposition === 'ok'
        ? 'the topic was just created'
        : `CreateTopics answered ${kafkaErrorName(created.errorCode)}`,
    )
  })
  return { found, warnings }
}

/**
 * The settings to try after a refusal: without those that the broker names as refused; else without those that only
 * save time; else without the next of `givenUpInOrder`. Settings that the broker lists as allowed go last of all.
 * A longer `segment.ms` is tried before it is left out. What is missing then is checked like the settings of any topic.
 */
function withoutRefused(configs: ReadonlyMap<string, string>, message: string): ReadonlyMap<string, string> {
  const given = [...configs.keys()]
  const { allowed, rest } = splitAllowed(message, given)
  const named = given.filter((setting) => rest.includes(setting))
  const guesses = (suspects: readonly string[]): readonly string[][] => [
    suspects.filter((setting) => growthSettings.has(setting) && setting !== retentionSetting),
    givenUpInOrder.filter((setting) => suspects.includes(setting)).slice(0, 1),
  ]
  const choices = [
    // A text that names several settings may repeat the request.
    named.filter((setting) => setting !== policy && (!essentials.includes(setting) || named.length === 1)),
    ...guesses(given.filter((setting) => !allowed.has(setting))),
    ...guesses(given),
  ]
  const refused = choices.find((settings) => settings.length > 0) ?? []
  if (refused.includes('segment.ms') && configs.get('segment.ms') !== longerSegmentMs) {
    return new Map(configs).set('segment.ms', longerSegmentMs)
  }
  return new Map([...configs].filter(([setting]) => !refused.includes(setting)))
}

/** The `min.insync.replicas` of a topic that the library makes. */
export function fewestInSyncOf(replicas: number): number {
  return replicas >= 3 ? 2 : 1
}
