/**
 * How the dev broker answers each message that has a layout in `messages.ts`. A handler translates the request for the
 * cluster, which takes one topic, group or resource at a time, and refuses what the cluster lacks.
 */
import { entryOf } from '../../base/maps.js'
import type { TopicPartitions } from '../../kafka/requests/api-table.js'
import {
  keyTypes,
  type MessageWith,
  manyKeysFrom,
  namedTimestamps,
  permissions,
  type Read,
  resourceTypes,
  tiersFrom,
  type Written,
} from '../../kafka/wire/protocol/messages.js'
import { code } from '../memory/codes.js'
import { offsetsOfPartitions } from '../memory/group-offsets.js'
import { ofEachPartition } from '../memory/refusal.js'
import type { ServedResponse } from '../memory/served.js'
import { isInternal } from '../memory/topics.js'
import { type Ask, NoResponse, type Site } from './server-codec.js'

export type HandledName = MessageWith<'served' | 'request' | 'response'>

type Handler<Name extends HandledName> = (
  request: Read<Name, 'request'>,
  site: Site,
) => Promise<Written<Name, 'response'>>

export const handlers: { readonly [Name in HandledName]: Handler<Name> } = {
  // The cluster

  // The response names the versions of the dev broker, not those that the cluster in memory reports.
  async ApiVersions(_, { ask, apis }) {
    const { errorCode, features } = await ask({ api: 'ApiVersions' })
    return {
      errorCode,
      apis,
      supportedFeatures: [...features].map(([name, level]) => ({ name, minLevel: 0, maxLevel: level })),
      finalizedFeaturesEpoch: 0n,
      finalizedFeatures: [...features].map(([name, level]) => ({ name, minLevel: level, maxLevel: level })),
    }
  },

  // It creates no topic, whatever the request allows.
  async Metadata({ topics, withAuthorizedOperations }, { ask, version, advertised }) {
    // Version 0 asks for all topics by an empty list, the later ones by none.
    const isForAll = topics === null || (version === 0 && topics.length === 0)
    const names = isForAll
      ? null
      : topics.map(({ topic }) => topic ?? close('Metadata of a topic by its id is not served, only by its name'))
    const response = await ask({ api: 'Metadata', topics: names, withAuthorizedOperations })
    return {
      ...response,
      brokers: response.brokers.map(advertised),
      topics: response.topics.map((topic) => ({ ...topic, isInternal: isInternal(topic.topic) })),
    }
  },

  async FindCoordinator(request, { ask, version, advertised }) {
    const keyType = keyTypeOf(request.keyType)
    const keys = version >= manyKeysFrom ? request.keys : [request.key]
    const [key] = keys
    // Use the single-key request where possible, because only its response has an error message.
    if (key !== undefined && keys.length === 1) {
      const { node, ...outcome } = await ask({ api: 'FindCoordinator', keyType, key })
      const found = { ...outcome, ...advertised(node) }
      return { ...found, coordinators: [{ key, ...found }] }
    }
    const { coordinators } = await ask({ api: 'FindCoordinators', keyType, keys })
    return {
      coordinators: coordinators.map(({ node, ...rest }) => ({ ...rest, ...advertised(node), errorMessage: null })),
    }
  },

  // Topics

  CreateTopics: async ({ topics, timeoutMs, validateOnly }, { ask }) => ({
    topics: await inSequence(topics, async ({ assignments, configs, ...topic }) => ({
      topic: topic.topic,
      ...(creationRefusal(validateOnly, assignments) ??
        (await ask({ api: 'CreateTopics', ...topic, configs: withValues(configs), timeoutMs }))),
    })),
  }),

  CreatePartitions: async ({ topics, validateOnly }, { ask }) => ({
    topics: await inSequence(topics, async ({ topic, count, assignments }) => ({
      topic,
      ...(creationRefusal(validateOnly, assignments ?? []) ?? (await ask({ api: 'CreatePartitions', topic, count }))),
    })),
  }),

  DeleteTopics: async ({ topicNames }, { ask }) => ({
    topics: await inSequence(topicNames, async (topic) => ({ topic, ...(await ask({ api: 'DeleteTopics', topic })) })),
  }),

  DeleteRecords: async ({ topics }, { ask }) => ({
    topics: await inSequence(topics, async ({ topic, partitions }) => ({
      topic,
      partitions: await inSequence(partitions, async ({ partition, offset }) => ({
        partition,
        ...(await ask({ api: 'DeleteRecords', topic, partition, offset })),
      })),
    })),
  }),

  ListOffsets: async ({ isolation, topics }, { ask, version }) =>
    await ask({
      api: 'ListOffsets',
      isolation: isolation === 1 ? 1 : 0,
      topics: ofEachPartition(topics, ({ timestamp, ...rest }) => ({ ...rest, at: positionOf(timestamp, version) })),
    }),

  DescribeConfigs: async ({ resources }, { ask }) => ({
    resources: await inSequence(resources, async ({ keys, ...resource }) => {
      const { configs, ...outcome } = await describeConfigs(resource, ask)
      const asked = [...configs].filter(([name]) => keys === null || keys.includes(name))
      return { ...resource, ...outcome, configs: asked.map(([name, value]) => ({ name, value })) }
    }),
  }),

  AlterConfigs: async ({ resources, validateOnly }, { ask }) => ({
    resources: await inSequence(resources, async (resource) => ({
      ...resource,
      ...(await alterConfigs(resource, validateOnly, ask)),
    })),
  }),

  async DescribeAcls({ type, name }, { ask }) {
    if (type !== resourceTypes.topic || name === null) {
      return { errorCode: code.securityDisabled, errorMessage: 'the dev broker has no authorizer', resources: [] }
    }
    const { bindings, ...outcome } = await ask({ api: 'DescribeAcls', topic: name })
    const acls = bindings.map((acl) => ({ ...acl, permission: acl.isAllowed ? permissions.allow : permissions.deny }))
    return { ...outcome, resources: acls.length === 0 ? [] : [{ type, name, acls }] }
  },

  // Transactions

  InitProducerId: (request, { ask }) => ask({ api: 'InitProducerId', ...request }),
  AddPartitionsToTxn: (request, { ask }) => ask({ api: 'AddPartitionsToTxn', ...request }),
  AddOffsetsToTxn: (request, { ask }) => ask({ api: 'AddOffsetsToTxn', ...request }),
  // Versions before 3 name no member of the group.
  TxnOffsetCommit: ({ generationId, memberId, ...request }, { ask, version }) =>
    ask({ api: 'TxnOffsetCommit', ...request, ...(version >= 3 && { generationId, memberId }) }),
  EndTxn: (request, { ask }) => ask({ api: 'EndTxn', ...request }),
  DescribeTransactions: (request, { ask }) => ask({ api: 'DescribeTransactions', ...request }),
  ListTransactions: (request, { ask }) =>
    ask({ api: 'ListTransactions', ...request, longerThanMs: Number(request.longerThanMs) }),

  DescribeProducers: async ({ topics }, { ask }) => ({
    topics: await inSequence(topics, async ({ topic, partitions }) => ({
      topic,
      ...(await ask({ api: 'DescribeProducers', topic, partitions })),
    })),
  }),

  // Groups

  JoinGroup: (request, { ask, clientId }) => ask({ api: 'JoinGroup', ...request, clientId: clientId ?? '' }),
  SyncGroup: (request, { ask }) => ask({ api: 'SyncGroup', ...request }),
  Heartbeat: (request, { ask }) => ask({ api: 'Heartbeat', ...request }),
  LeaveGroup: (request, { ask }) => ask({ api: 'LeaveGroup', ...request }),
  ListGroups: (_, { ask }) => ask({ api: 'ListGroups' }),
  // Offsets are kept for good, whatever retention is asked for.
  OffsetCommit: (request, { ask }) => ask({ api: 'OffsetCommit', ...request }),

  async OffsetFetch({ groupId, topics, requireStable }, { ask, version }) {
    const all = await ask({ api: 'OffsetFetch', groupId })
    if (version >= 2) return offsetsOfPartitions(all, topics ?? partitionsWithOffsets(all), requireStable)
    // Version 1 cannot ask for every partition, and has no error code of the whole response.
    const { errorCode, topics: found } = offsetsOfPartitions(all, topics ?? [], requireStable)
    return { topics: ofEachPartition(found, (partition) => ({ ...partition, errorCode })) }
  },

  DescribeGroups: async ({ groupIds }, { ask }) => ({
    groups: await inSequence(groupIds, async (groupId) => ({
      groupId,
      ...(await ask({ api: 'DescribeGroups', groupId })),
    })),
  }),

  DeleteGroups: async ({ groupIds }, { ask }) => ({
    groups: await inSequence(groupIds, async (groupId) => ({
      groupId,
      ...(await ask({ api: 'DeleteGroups', groupId })),
    })),
  }),
}

/** Serves the parts of a request one after the other. */
async function inSequence<Part, Result>(
  parts: readonly Part[],
  serve: (part: Part) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  for (const part of parts) results.push(await serve(part))
  return results
}

function close(reason: string): never {
  throw new NoResponse('close', reason)
}

function invalid(errorMessage: string) {
  return { errorCode: code.invalidRequest, errorMessage }
}

function keyTypeOf(number: number): keyof typeof keyTypes {
  if (number === keyTypes.group) return 'group'
  if (number === keyTypes.transaction) return 'transaction'
  return close(`FindCoordinator of the key type ${number} is not served, only 0 (group) and 1 (transaction)`)
}

function positionOf(timestamp: bigint, version: number): 'earliest' | 'latest' | bigint {
  if (timestamp === namedTimestamps.latest) return 'latest'
  if (timestamp === namedTimestamps.earliest) return 'earliest'
  if (timestamp === namedTimestamps['earliest-local'] && version >= tiersFrom) return 'earliest'
  if (timestamp >= 0n) return timestamp
  return close(`ListOffsets at ${timestamp} is not served, only at -1 (end), -2 (begin) and timestamps`)
}

function creationRefusal(validateOnly: boolean, assignments: readonly unknown[]) {
  if (validateOnly) return invalid('the dev broker does not validate only')
  return assignments.length > 0 ? invalid('the dev broker does not take assignments of replicas') : undefined
}

type Resource = Read<'AlterConfigs', 'request'>['resources'][number]

function withValues(configs: Resource['configs']): ReadonlyMap<string, string> {
  return new Map(configs.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const])))
}

async function describeConfigs(
  { type, name }: Omit<Resource, 'configs'>,
  ask: Ask,
): Promise<ServedResponse<'DescribeConfigs'>> {
  if (type === resourceTypes.topic) return await ask({ api: 'DescribeConfigs', topic: name })
  if (type === resourceTypes.broker && /^\d{1,9}$/.test(name)) {
    return await ask({ api: 'DescribeBrokerConfigs', broker: Number(name) })
  }
  const refusal = invalid(`the dev broker describes topics and brokers, not type ${type} of name '${name}'`)
  return { ...refusal, configs: new Map() }
}

/** The settings of a broker are refused, as Kafka refuses those that cannot change while it runs. */
async function alterConfigs(
  { type, name, configs: given }: Resource,
  validateOnly: boolean,
  ask: Ask,
): Promise<ServedResponse<'AlterConfigs'>> {
  if (type !== resourceTypes.topic) return invalid(`the dev broker alters topics, not type ${type} of name '${name}'`)
  const configs = withValues(given)
  if (configs.size < given.length) return invalid('a setting has no value, or is given twice')
  return await ask({ api: 'AlterConfigs', topic: name, configs, validateOnly })
}

function partitionsWithOffsets({ offsets }: ServedResponse<'OffsetFetch'>): readonly TopicPartitions[] {
  const partitionsByTopic = new Map<string, number[]>()
  for (const { topic, partition } of offsets) entryOf(partitionsByTopic, topic, () => []).push(partition)
  return [...partitionsByTopic].map(([topic, partitions]) => ({ topic, partitions }))
}
