/** The coordination topic: made once where that is allowed, never changed, refused by name and value. */
import { describe, expect, test, vi } from 'vitest'
import { ensureTopic, unwritablePartitions } from '../../../src/kafka/requests/topic.js'
import type { TopicSpec } from '../../../src/kafka/requests/topic-creation.js'
import { LazyTopic } from '../../../src/topics/table/lazy-topic.js'
import { lost, unreachable } from '../../support/scripted-connection.js'
import type { World } from './support.js'
import { metadataOf, topicOf, watched, world } from './support.js'

const topic = 'states'
const spec: TopicSpec = { topic, create: true, partitions: 4, partitionsAreFixed: false, replicationFactor: undefined }
const good: readonly (readonly [string, string | null])[] = [
  ['cleanup.policy', 'compact'],
  ['message.timestamp.type', 'LogAppendTime'],
  ['compression.type', 'uncompressed'],
  ['delete.retention.ms', '60000'],
]

function configs(...changes: (readonly [string, string | null])[]) {
  return { errorCode: 0, errorMessage: null, configs: new Map([...good, ...changes]) }
}

const absent = (name: string) => ({ ...metadataOf([]), topics: [topicOf(name, 1, 3)] })

function ensure(cluster: World, changes: Partial<TopicSpec> = {}, ms = 5_000, signal?: AbortSignal) {
  const expiresAt = cluster.runtime.monotonicNow() + ms
  const deadline = signal === undefined ? { expiresAt } : { expiresAt, signal }
  return watched(ensureTopic(cluster, { ...spec, ...changes }, deadline))
}

const lookup = (errorCode: number) => ({ errorCode, errorMessage: null, node: { id: 1, host: 'h', port: 1 } })

function withReplicas(replicas: readonly number[]) {
  const log = topicOf('__transaction_state', 1)
  return { ...log, partitions: log.partitions.map((partition) => ({ ...partition, replicas })) }
}

/** Missing until it is made. The cluster `holds` so many replicas, and the topic `shownBy` lies on the brokers `internalOn`. */
function missing(
  brokers = 3,
  { holds = brokers, internalOn = [] as readonly number[], shownBy = '__transaction_state' } = {},
): World {
  const cluster = world()
  let isMade = false
  cluster.connection.always('DescribeConfigs', configs())
  cluster.connection.always('Metadata', ({ request }) => ({
    ...(isMade || request.topics.length === 0 ? metadataOf(request.topics) : absent(topic)),
    ...(request.topics.includes(shownBy) && { topics: [withReplicas(internalOn)] }),
    brokers: Array.from({ length: brokers }, (_, id) => ({ id: id + 1, host: 'h', port: 1 })),
  }))
  cluster.connection.always('FindCoordinator', lookup(0))
  cluster.connection.always('CreateTopics', ({ request }) => {
    if (request.replicationFactor > holds) return { errorCode: 38, errorMessage: 'too few brokers' }
    isMade = true
    return { errorCode: 0, errorMessage: null }
  })
  return cluster
}

describe('a cluster that cannot be reached', () => {
  test('gives TRANSPORT with the cause, and gets no request after the deadline', async () => {
    const cluster = world()
    const { runtime } = cluster
    const started = runtime.monotonicNow()
    const sentAt: number[] = []
    cluster.connection.always('Metadata', () => {
      sentAt.push(runtime.monotonicNow() - started)
      return unreachable
    })
    const ensured = ensure(cluster, {}, 3_000)
    await runtime.advance(4_000)
    expect(ensured.now().error).toMatchObject({ code: 'TRANSPORT', retriable: true, cause: { kind: 'unreachable' } })
    expect(sentAt.length).toBeGreaterThan(1)
    expect(Math.max(...sentAt)).toBeLessThan(3_000)
  })
})

describe('a topic that exists', () => {
  test('is awaited while a newly started broker still returns empty metadata', async () => {
    const cluster = world()
    cluster.connection.always('DescribeConfigs', configs())
    cluster.connection.always('Metadata', { ...absent(topic), brokers: [], controllerId: -1 })
    const ensured = ensure(cluster, { create: false }, 20_000)
    await cluster.runtime.advance(10_000)
    expect(ensured.now().state).toBe('pending')
    expect(cluster.metadata.latestLookup(topic)).toBeUndefined()
    cluster.connection.always('Metadata', metadataOf([topic]))
    await cluster.runtime.advance(5_000)
    expect(ensured.now().value).toMatchObject({ partitions: 4 })
  })

  test.each([
    ['with ZooKeeper, a minute after an outage', [{ apiKey: 6, minVersion: 0, maxVersion: 7 }], 60_000],
    ['with KRaft, soon after an outage', [], 1_000],
  ])('is reported as missing only after a grace period: %s', async (_, apis, doubtedMs) => {
    const cluster = world()
    cluster.connection.always('ApiVersions', { errorCode: 0, apis, features: new Map() })
    cluster.connection.always('Metadata', { ...absent(topic), brokers: [], controllerId: -1 })
    const ensured = ensure(cluster, { create: false }, 120_000)
    await cluster.runtime.advance(100)
    cluster.connection.always('Metadata', absent(topic))
    await cluster.runtime.advance(doubtedMs)
    expect(ensured.now().state).toBe('pending')
    await cluster.runtime.advance(8_000)
    expect(ensured.now().error).toMatchObject({ code: 'TOPIC', setting: 'existence' })
  })

  test('is not reported as missing to an observer just after an outage of a ZooKeeper cluster', async () => {
    const cluster = world()
    const apis = [{ apiKey: 6, minVersion: 0, maxVersion: 7 }]
    cluster.connection.always('ApiVersions', { errorCode: 0, apis, features: new Map() })
    cluster.connection.next('Metadata', { ...absent(topic), brokers: [], controllerId: -1 })
    const expiresAt = cluster.runtime.monotonicNow() + 1_000
    await cluster.runtime.settle(cluster.metadata.fetchMetadata(topic, { expiresAt }))
    cluster.connection.next('Metadata', absent(topic))
    const lazy = new LazyTopic({ cluster, topic: () => topic, open: async () => 'reader' })
    expect(await cluster.runtime.settle(lazy.find(undefined))).toBe('reader')
    cluster.connection.next('Metadata', absent(topic))
    const lookup = cluster.metadata.fetchMetadata(topic, { expiresAt })
    expect(await cluster.runtime.settle(lookup)).toEqual({ kind: 'absent', isCertain: false })
  })

  test('is named as missing if the deadline passes during the grace period', async () => {
    const cluster = world()
    cluster.connection.always('Metadata', absent(topic))
    const ensured = ensure(cluster, { create: false }, 500)
    await cluster.runtime.advance(1_000)
    expect(ensured.now().error).toMatchObject({ message: expect.stringContaining('the topic does not exist') })
  })

  test('is used as it is if its settings fit, without CreateTopics', async () => {
    const cluster = world()
    cluster.connection.always('DescribeConfigs', configs())
    const ensured = ensure(cluster)
    await cluster.runtime.advance(1)
    expect(ensured.now().value).toMatchObject({ partitions: 4, deleteRetentionMs: 60_000, warnings: [] })
    expect(cluster.connection.of('CreateTopics')).toEqual([])
  })

  test.each([
    ['cleanup.policy', 'delete', 'compact'],
    ['cleanup.policy', 'compact,delete', 'compact'],
    ['unclean.leader.election.enable', 'true', 'false'],
    ['min.insync.replicas', '2', 'at most the 1 replicas it has'],
  ])('with %s = %s is refused', async (setting, found, wanted) => {
    const cluster = world()
    cluster.connection.always('DescribeConfigs', configs([setting, found]))
    const ensured = ensure(cluster)
    await cluster.runtime.advance(1)
    expect(ensured.now().error).toMatchObject({ code: 'TOPIC', topic, setting, found, wanted })
    for (const word of [topic, setting, found, wanted]) expect(String(ensured.now().error)).toContain(word)
  })

  test('with CreateTime is refused if LogAppendTime is required, and otherwise gets a warning', async () => {
    const cluster = world()
    cluster.connection.always('DescribeConfigs', configs(['message.timestamp.type', 'CreateTime']))
    const [needed, liked] = [ensure(cluster, { needsAppendTime: true }), ensure(cluster)]
    await cluster.runtime.advance(1)
    expect(needed.now().error).toMatchObject({
      code: 'TOPIC',
      setting: 'message.timestamp.type',
      found: 'CreateTime',
      wanted: 'LogAppendTime',
    })
    expect(liked.now().value?.warnings).toHaveLength(1)
  })

  test('is refused for its partition count only if the caller has fixed the count', async () => {
    const cluster = world()
    cluster.connection.always('DescribeConfigs', configs())
    const ensured = ensure(cluster, { partitions: 16, partitionsAreFixed: true })
    await cluster.runtime.advance(1)
    expect(ensured.now().error).toMatchObject({ code: 'TOPIC', setting: 'partitions', found: '4', wanted: '16' })
    const taken = ensure(cluster, { partitions: 16 })
    await cluster.runtime.advance(1)
    expect(taken.now().value).toMatchObject({ partitions: 4 })
  })

  test.each([
    ['message.timestamp.type', 'CreateTime'],
    ['compression.type', 'producer'],
    ['compression.type', 'zstd'],
  ])('with %s = %s works, with a warning', async (setting, found) => {
    const cluster = world()
    cluster.connection.always('DescribeConfigs', configs([setting, found]))
    const ensured = ensure(cluster)
    await cluster.runtime.advance(1)
    expect(ensured.now().value?.warnings).toEqual([expect.stringContaining(`${setting} = ${found}`)])
  })

  test('is accepted with a warning if DescribeConfigs is denied (error 29)', async () => {
    const cluster = world()
    cluster.connection.always('DescribeConfigs', { errorCode: 29, errorMessage: null, configs: new Map() })
    const ensured = ensure(cluster)
    await cluster.runtime.advance(1)
    expect(ensured.now().value).toMatchObject({ partitions: 4, deleteRetentionMs: undefined })
    expect(ensured.now().value?.warnings).toHaveLength(1)
  })

  test('that may not be described is UNAUTHORIZED', async () => {
    const cluster = world()
    cluster.connection.always('Metadata', { ...metadataOf([]), topics: [topicOf(topic, 1, 29)] })
    const ensured = ensure(cluster)
    await cluster.runtime.advance(1)
    expect(ensured.now().error).toMatchObject({ code: 'UNAUTHORIZED', resource: `topic '${topic}'` })
  })
})

describe('a topic that is missing', () => {
  test.each([
    [1, undefined, 1, '1'],
    [5, undefined, 3, '2'],
    [5, 5, 5, '2'],
  ])(
    'is created: %d brokers, requested replication %s, actual replication %d, min.insync.replicas %s',
    async (brokers, wished, factor, inSync) => {
      const cluster = missing(brokers)
      const ensured = ensure(cluster, { replicationFactor: wished })
      await cluster.runtime.advance(500)
      expect(ensured.now().state).toBe('fulfilled')
      expect(cluster.connection.of('CreateTopics')).toHaveLength(1)
      const { request } = cluster.connection.of('CreateTopics')[0] ?? {}
      expect(request).toMatchObject({ topic, partitions: 4, replicationFactor: factor })
      expect(Object.fromEntries(request?.configs ?? [])).toMatchObject({
        'cleanup.policy': 'compact',
        'message.timestamp.type': 'LogAppendTime',
        'min.insync.replicas': inSync,
        'unclean.leader.election.enable': 'false',
      })
    },
  )

  test.each([
    ['one of three is down', 2, { holds: 3, internalOn: [1, 2, 3] }, '3 2', false],
    ['one of three is down, and no topic lists it', 2, { holds: 3 }, '3 2', false],
    ['two of three are down', 1, { holds: 3, internalOn: [1, 2, 3] }, '3 2', false],
    ['two are up, with ZooKeeper, and no topic lists the brokers', 2, {}, '2 1', true],
    ['one is up, and the transaction log has one replica', 1, { holds: 3, internalOn: [1] }, '1 1', false],
    ['one of two is down', 1, { holds: 2, internalOn: [1, 2] }, '2 1', false],
    ['there are only two', 2, { internalOn: [1, 2] }, '2 1', false],
    ['a service shows one broker, and accepts anything', 1, { holds: 9 }, '1 1', false],
  ])('gets a replication factor that fits the cluster: %s', async (_, live, shape, expected, isWarned) => {
    const cluster = missing(live, shape)
    const ensured = ensure(cluster)
    await cluster.runtime.advance(500)
    const { request } = cluster.connection.of('CreateTopics').at(-1) ?? {}
    expect(`${request?.replicationFactor} ${request?.configs.get('min.insync.replicas')}`).toBe(expected)
    expect(ensured.now().value?.warnings).toEqual(
      isWarned ? [expect.stringContaining(`replication factor ${live}`)] : [],
    )
  })

  describe.each([
    [2, [1, 2, 3]],
    [1, [1, 2, 3]],
    [1, [1, 2]],
    [2, [1, 2, 3, 4, 5]],
  ])('with ZooKeeper, while only %i of the brokers %j are up', (live, internalOn) => {
    async function outcomeOf(cluster: World, changes: Partial<TopicSpec>) {
      const ensured = ensure(cluster, changes)
      await cluster.runtime.advance(500)
      const fewest = Math.min(...cluster.connection.of('CreateTopics').map((one) => one.request.replicationFactor))
      return { ...ensured.now(), fewest }
    }
    const wayOut = `Start the other brokers, or set the option replicationFactor (--replication-factor) to ${live}`
    const refusal = {
      error: { code: 'TOPIC', message: expect.stringContaining(wayOut) },
      fewest: Math.min(3, internalOn.length),
    }

    test('is refused, with the way out', async () => {
      expect(await outcomeOf(missing(live, { internalOn }), {})).toMatchObject(refusal)
    })

    test('is refused if only another topic of the library shows those brokers', async () => {
      const cluster = missing(live, { internalOn, shownBy: 'sibling' })
      expect(await outcomeOf(cluster, { sibling: 'sibling' })).toMatchObject(refusal)
    })

    test.each([{ replicationFactor: live }, { isTemporary: true }])('is created with %j', async (changes) => {
      expect(await outcomeOf(missing(live, { internalOn }), changes)).toMatchObject({
        state: 'fulfilled',
        fewest: live,
      })
    })
  })

  describe('on a cluster that shows no topic of its own', () => {
    const factors = (cluster: World) =>
      cluster.connection.of('CreateTopics').map((one) => one.request.replicationFactor)

    test.each([1, 2])('is not created while %i brokers give no transaction coordinator', async (live) => {
      const cluster = missing(live)
      cluster.connection.always('FindCoordinator', lookup(15))
      const ensured = ensure(cluster)
      await cluster.runtime.advance(6_000)
      const message = expect.stringContaining('transaction.state.log.replication.factor=1')
      expect(ensured.now().error).toMatchObject({ code: 'TRANSPORT', retriable: true, message })
      expect(factors(cluster)).toEqual([])
    })

    test('gets three replicas if the other brokers start during the lookup', async () => {
      const internalOn: number[] = []
      const cluster = missing(1, { holds: 3, internalOn })
      cluster.connection.always('FindCoordinator', () => {
        internalOn.push(1, 2, 3)
        return lookup(0)
      })
      ensure(cluster)
      await cluster.runtime.advance(500)
      expect(factors(cluster)).toEqual([3])
    })

    test.each<[string, number, Partial<TopicSpec>, number, string | undefined]>([
      ['the lookup is denied', 53, {}, 3, 'set the option replicationFactor'],
      ['the lookup is denied, and the factor is given', 53, { replicationFactor: 1 }, 1, undefined],
      ['the lookup is denied, and the topic is temporary', 53, { isTemporary: true }, 1, undefined],
      ['the server has no transactions', 42, {}, 1, undefined],
    ])('with one broker, where %s', async (_, errorCode, changes, factor, advice) => {
      const cluster = missing(1)
      cluster.connection.always('FindCoordinator', lookup(errorCode))
      const ensured = ensure(cluster, changes)
      await cluster.runtime.advance(500)
      expect(factors(cluster)).toEqual([factor])
      const error = { code: 'TOPIC', message: expect.stringContaining(advice ?? '') }
      expect(ensured.now()).toMatchObject(advice === undefined ? { state: 'fulfilled' } : { error })
    })
  })

  test('never gets fewer replicas than were asked for', async () => {
    const cluster = missing(2)
    const ensured = ensure(cluster, { replicationFactor: 3 })
    await cluster.runtime.advance(500)
    expect(ensured.now().error).toMatchObject({
      code: 'TOPIC',
      message: expect.stringContaining('replication factor 3'),
    })
  })

  test('fails with TOPIC and is not created if create is false', async () => {
    const cluster = missing()
    const ensured = ensure(cluster, { create: false })
    // A broker may not have heard yet of a topic that was made just now.
    await cluster.runtime.advance(1_500)
    expect(ensured.now().state).toBe('pending')
    await cluster.runtime.advance(2_500)
    expect(ensured.now().error).toMatchObject({ code: 'TOPIC', topic, setting: 'existence' })
    expect(cluster.connection.of('CreateTopics')).toEqual([])
  })

  test('is used if another client created it meanwhile (error 36)', async () => {
    const cluster = missing()
    cluster.connection.next('CreateTopics', { errorCode: 36, errorMessage: 'exists' })
    cluster.connection.next(
      'Metadata',
      absent(topic),
      metadataOf([]),
      absent(topic),
      absent(topic),
      metadataOf([topic]),
    )
    const ensured = ensure(cluster)
    await cluster.runtime.advance(500)
    expect(ensured.now().state).toBe('fulfilled')
    expect(cluster.connection.of('CreateTopics')).toHaveLength(1)
  })

  test('is created through the controller after NOT_CONTROLLER (41), as on ZooKeeper clusters', async () => {
    const cluster = missing()
    cluster.connection.next('CreateTopics', { errorCode: 41, errorMessage: null })
    const ensured = ensure(cluster)
    await cluster.runtime.advance(500)
    expect(ensured.now().state).toBe('fulfilled')
    expect(cluster.connection.of('CreateTopics')).toMatchObject([{ node: 'seed' }, { node: { id: 1 } }])
  })

  test('is created at a later try if the cluster names no controller', async () => {
    const cluster = missing()
    const leaderless = { ...absent(topic), controllerId: -1 }
    cluster.connection.next('Metadata', leaderless, leaderless)
    cluster.connection.next('CreateTopics', { errorCode: 41, errorMessage: null })
    const ensured = ensure(cluster)
    await cluster.runtime.advance(2_000)
    expect(ensured.now().state).toBe('fulfilled')
    expect(cluster.connection.of('CreateTopics').map(({ node }) => node)).toEqual(['seed', 'seed'])
  })

  test('is still set up if the response to CreateTopics is lost', async () => {
    const cluster = missing()
    cluster.connection.next('CreateTopics', lost)
    const ensured = ensure(cluster)
    await cluster.runtime.advance(500)
    expect(ensured.now().state).toBe('fulfilled')
  })

  test('is waited for until it has leaders', async () => {
    const cluster = missing()
    let lookups = 0
    cluster.connection.always('Metadata', ({ request }) => {
      if (request.topics.length === 0) return metadataOf([])
      lookups += 1
      if (lookups === 1) return absent(topic)
      return { ...metadataOf([]), topics: [topicOf(topic, lookups < 4 ? -1 : 1)] }
    })
    const ensured = ensure(cluster)
    await cluster.runtime.advance(1_000)
    expect(ensured.now().state).toBe('fulfilled')
    expect(lookups).toBe(4)
  })

  test.each([
    [29, 'UNAUTHORIZED'],
    [31, 'UNAUTHORIZED'],
    [38, 'TOPIC'],
  ])('turns error %d from CreateTopics into %s', async (errorCode, code) => {
    const cluster = missing()
    cluster.connection.next('CreateTopics', { errorCode, errorMessage: 'no' })
    const ensured = ensure(cluster)
    await cluster.runtime.advance(500)
    expect(ensured.now().error).toMatchObject({ code })
  })
})

describe('a cluster that refuses settings', () => {
  const settingsOf = (cluster: World): readonly string[][] =>
    cluster.connection.of('CreateTopics').map(({ request }) => [...request.configs.keys()])
  const refusal = (errorMessage: string | null) => ({ errorCode: 44, errorMessage })

  test('gets a CreateTopics retry that omits only the setting named in its error', async () => {
    const cluster = missing()
    const message = "Config property 'segment.bytes' with value '16777216' is lower than the minimum allowed value"
    cluster.connection.next('CreateTopics', refusal(message))
    const ensured = ensure(cluster)
    await cluster.runtime.advance(500)
    const [first = [], second] = settingsOf(cluster)
    expect(second).toEqual(first.filter((setting) => setting !== 'segment.bytes'))
    expect(ensured.now().value?.warnings).toEqual([expect.stringContaining('segment.bytes')])
  })

  test.each(['segment.ms must be at least 600000', null])(
    'gets a retry with a longer segment.ms: %s',
    async (message) => {
      const cluster = missing()
      cluster.connection.next('CreateTopics', refusal(message))
      const ensured = ensure(cluster)
      await cluster.runtime.advance(500)
      const [first = [], second] = cluster.connection.of('CreateTopics').map(({ request }) => request.configs)
      expect(second).toEqual(new Map([...first, ['segment.ms', '600000']]))
      expect(ensured.now().value?.warnings).toEqual([])
    },
  )

  test.each([
    ['no text', null],
    ['a general text', 'Request parameters do not satisfy the configured policy.'],
    ['a list of what is allowed', 'Only cleanup.policy and message.timestamp.type may be set'],
  ])('with %s: the tuning settings are dropped first, and LogAppendTime last', async (_, message) => {
    const cluster = missing()
    cluster.connection.next('CreateTopics', ...Array.from({ length: 7 }, () => refusal(message)))
    const ensured = ensure(cluster)
    await cluster.runtime.advance(500)
    const [policy, times] = ['cleanup.policy', 'message.timestamp.type']
    expect(settingsOf(cluster).slice(2)).toEqual([
      [
        policy,
        'compression.type',
        times,
        'min.insync.replicas',
        'unclean.leader.election.enable',
        'delete.retention.ms',
      ],
      [policy, 'compression.type', times, 'min.insync.replicas', 'unclean.leader.election.enable'],
      [policy, 'compression.type', times, 'min.insync.replicas'],
      [policy, times, 'min.insync.replicas'],
      [policy, times],
      [policy],
    ])
    expect(ensured.now().value?.warnings).toHaveLength(6)
  })

  const allowed = ['cleanup.policy', 'compression.type', 'max.compaction.lag.ms', 'message.timestamp.type']
  const listed = [...allowed, 'max.message.bytes', 'retention.ms']

  test.each<(refused: string) => string>([
    // The wording of MSK Serverless, as users have reported it for a change of settings.
    (refused) =>
      `Amazon MSK Serverless can't alter topic configuration ${refused}. Only the following topic configurations are alterable: [${listed.join(', ')}]. For all topic configurations, MSK Serverless uses defaults that follow best practices.`,
    (refused) => `Invalid config specified: ${refused}. The following configs are allowed: ${listed.join(',')}`,
    (refused) => `'${refused}' is not allowed, supported settings are '${allowed.join("', '")}'`,
    (refused) => `${refused} is not one of [${allowed.join(', ')}]`,
    (refused) => `Unsupported config ${refused} (allowed: ${allowed.join(' ')})`,
    (refused) => `Allowed:\n- ${allowed.join('\n- ')}\nRefused: ${refused}`,
    () => `Invalid config: only ${allowed.join(' and ')} may be set`,
    () => `Choose from ${listed.join(', ')}`,
  ])('keeps each setting that the refusal lists as allowed: text %#', async (textOf) => {
    const cluster = missing()
    const ensured = ensure(cluster)
    const create = cluster.connection.request.bind(cluster.connection)
    vi.spyOn(cluster.connection, 'request').mockImplementation((to, channel, request, options) => {
      const settings = request.api === 'CreateTopics' ? [...request.configs.keys()] : []
      const refused = settings.find((setting) => !allowed.includes(setting))
      if (refused !== undefined) cluster.connection.next('CreateTopics', refusal(textOf(refused)))
      return create(to, channel, request, options)
    })
    await cluster.runtime.advance(500)
    expect(settingsOf(cluster).at(-1)?.toSorted()).toEqual(allowed)
    expect(ensured.now().error).toBeUndefined()
  })

  test.each([
    'These settings are not allowed: [segment.bytes, compression.type]',
    'Unsupported configs: segment.bytes, compression.type',
    'segment.bytes and compression.type are read-only',
    'Forbidden settings: flush.ms, segment.bytes, compression.type',
    'Only the default values are allowed for segment.bytes and compression.type',
    'Allowed: cleanup.policy, segment.ms\nRefused: segment.bytes, compression.type',
  ])('drops the settings of a list of what is refused: %s', async (message) => {
    const cluster = missing()
    cluster.connection.next('CreateTopics', refusal(message))
    ensure(cluster)
    await cluster.runtime.advance(500)
    const [first = [], second] = settingsOf(cluster)
    expect(second).toEqual(first.filter((setting) => !['segment.bytes', 'compression.type'].includes(setting)))
  })

  test('with an error that echoes the request: LogAppendTime and min.insync.replicas are kept', async () => {
    const cluster = missing()
    const refused = refusal('Refused: {message.timestamp.type=LogAppendTime, min.insync.replicas=2, segment.ms=60000}')
    cluster.connection.next('CreateTopics', refused, refused)
    ensure(cluster)
    await cluster.runtime.advance(500)
    expect(settingsOf(cluster).at(-1)).toContain('message.timestamp.type')
    expect(settingsOf(cluster).at(-1)).toContain('min.insync.replicas')
    expect(settingsOf(cluster).at(-1)).not.toContain('segment.ms')
  })

  test.each(['Metadata', 'CreateTopics'] as const)(
    'if %s rejects a topic name that starts with _, the error suggests --topic',
    async (api) => {
      const cluster = missing()
      if (api === 'CreateTopics') cluster.connection.always(api, { errorCode: 17, errorMessage: null })
      else cluster.connection.always(api, { ...metadataOf([]), topics: [topicOf('_states', 1, 17)] })
      const ensured = ensure(cluster, { topic: '_states' })
      await cluster.runtime.advance(500)
      expect(ensured.now().error).toMatchObject({ code: 'TOPIC', message: expect.stringContaining('--topic') })
    },
  )

  test('if even cleanup.policy alone is refused, the TOPIC error quotes the broker', async () => {
    const cluster = missing()
    cluster.connection.always('CreateTopics', refusal('topics are made by the platform team'))
    const ensured = ensure(cluster)
    await cluster.runtime.advance(500)
    expect(ensured.now().error).toMatchObject({ code: 'TOPIC', message: expect.stringContaining('platform team') })
    expect(settingsOf(cluster).at(-1)).toEqual(['cleanup.policy'])
  })
})

describe('a cluster that does not respond', () => {
  test('gives TRANSPORT at the deadline', async () => {
    const cluster = world()
    cluster.connection.always('Metadata', unreachable)
    const ensured = ensure(cluster)
    await cluster.runtime.advance(6_000)
    expect(ensured.now().error).toMatchObject({ code: 'TRANSPORT', retriable: true })
    expect(cluster.runtime.pendingTimers).toBe(0)
  })

  test('is given up when the signal aborts', async () => {
    const cluster = world()
    cluster.connection.always('Metadata', unreachable)
    const abort = new AbortController()
    const ensured = ensure(cluster, {}, 60_000, abort.signal)
    await cluster.runtime.advance(300)
    const reason = new Error('enough')
    abort.abort(reason)
    await cluster.runtime.advance(0)
    expect(ensured.now().error).toBe(reason)
  })

  test.each([
    ['authentication', 'UNAUTHORIZED'],
    ['unsupported', 'UNSUPPORTED'],
  ] as const)('because of a permanent failure (%s) gives %s at once', async (fails, code) => {
    const cluster = world()
    cluster.connection.always('Metadata', { fails, written: false })
    const ensured = ensure(cluster)
    await cluster.runtime.advance(1)
    expect(ensured.now().error).toMatchObject({ code })
  })
})

test('a refused name gets no advice about underscores unless it begins with one', async () => {
  const cluster = world()
  cluster.connection.always('Metadata', { ...metadataOf([]), topics: [topicOf('a b_', 1, 17)] })
  await expect(ensureTopic(cluster, { ...spec, topic: 'a b_' }, cluster.deadline(1))).rejects.toThrow(
    /'a b_'; use 1 to 249 [^;]*$/,
  )
})

test('a topic is created once, although brokers hear of it late', async () => {
  const cluster = missing()
  cluster.connection.always('CreateTopics', { errorCode: 0, errorMessage: null })
  await expect(cluster.runtime.settle(ensureTopic(cluster, spec, cluster.deadline(1)))).rejects.toThrow(
    'not all brokers know it yet',
  )
  expect(cluster.connection.of('CreateTopics')).toHaveLength(1)
})

test('a topic whose compression this process cannot read is refused', async () => {
  const cluster = world()
  cluster.connection.always('DescribeConfigs', configs(['compression.type', 'lz4']))
  Object.assign(cluster.connection, {
    missingCodec: (codec: string) => Promise.resolve({ codec, reason: 'install it' }),
  })
  await expect(ensureTopic(cluster, spec, cluster.deadline(1))).rejects.toMatchObject({
    code: 'TOPIC',
    message: expect.stringContaining("'states' cannot be read: install it"),
    topic,
    setting: 'compression.type',
    found: 'lz4',
    wanted: 'uncompressed',
  })
})

test.each([
  ['1', configs(['min.insync.replicas', '1']), [0]],
  ['above the replicas', configs(['min.insync.replicas', '4']), [0, 1, 2]],
  ['unknown', unreachable, [0, 1]],
])(
  'a partition is unwritable without a leader or enough replicas, where the minimum is %s',
  async (_, step, expected) => {
    const cluster = world()
    const replicas = [1, 2, 3]
    const partitions = [3, 1, 2, 3].map((inSync, partition) => ({
      errorCode: 0,
      partition,
      leaderId: partition - 1,
      leaderEpoch: 0,
      replicas,
      inSyncReplicas: replicas.slice(0, inSync),
    }))
    cluster.connection
      .always('Metadata', { ...metadataOf([]), topics: [{ errorCode: 0, topic, partitions }] })
      .always('DescribeConfigs', step)
    expect(await cluster.runtime.settle(unwritablePartitions(cluster, topic, cluster.deadline(1)))).toEqual(expected)
  },
)
