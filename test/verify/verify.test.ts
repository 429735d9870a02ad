/**
 * What a check makes of facts, without a broker: a table of facts and findings, each beside the facts that give none; and how its
 * questions and its reading end when a cluster misbehaves.
 */
import { describe, expect, test } from 'vitest'
import { leasePolicy } from '../../src/election/policy.js'
import { parseRole, rolePartition } from '../../src/index.js'
import type { MetadataTopic, TransactionDescription } from '../../src/kafka/requests/api-table.js'
import type { FetchedBatch } from '../../src/kafka/requests/record-types.js'
import type { Asked } from '../../src/kafka/requests/survey.js'
import { Survey } from '../../src/kafka/requests/survey.js'
import { sentVersions } from '../../src/services/connect.js'
import type { SettledRecord } from '../../src/topics/read/markers.js'
import type { PartitionScan } from '../../src/topics/read/scan.js'
import { scanPartition } from '../../src/topics/read/scan.js'
import type { BrokerFacts } from '../../src/verify/broker-findings.js'
import { judgeBrokers, judgeServer } from '../../src/verify/broker-findings.js'
import type { Judgement } from '../../src/verify/finding.js'
import { notChecked, orderedFindings } from '../../src/verify/finding.js'
import type { LogContext, RoleLookup } from '../../src/verify/log-findings.js'
import { LogReading } from '../../src/verify/log-findings.js'
import { judgeRolePermissions, judgeTopicPermissions } from '../../src/verify/permission-findings.js'
import type { TopicCheck } from '../../src/verify/topic-findings.js'
import { judgeOptionalTopic, judgeTopic, judgeTransactionLog } from '../../src/verify/topic-findings.js'
import { judgeProducers, judgeTransactions } from '../../src/verify/transaction-findings.js'
import { node, otherNode, requestTimeoutMs, watched, world } from '../kafka/requests/support.js'
import type { HandMadeRecord } from '../support/hand-made.js'
import { leaseRecord, registrationRecord } from '../support/hand-writer.js'
import type { Step } from '../support/scripted-connection.js'
import { lost, unreachable } from '../support/scripted-connection.js'

const responded = <T>(value: T): Asked<T> => ({ kind: 'responded', value })
const forbidden: Asked<never> = {
  kind: 'forbidden',
  operation: 'DescribeConfigs',
  resource: 'the cluster',
  reason: 'DescribeConfigs answered CLUSTER_AUTHORIZATION_FAILED (31)',
}
const silent: Asked<never> = { kind: 'no-response', reason: 'timeout' }
const told = (findings: readonly Judgement[]): readonly string[] =>
  findings.map(({ severity, code, found }) => `${severity} ${code}: ${found}`)

describe('brokers', () => {
  const ranges = sentVersions.map(({ apiKey, minVersion }) => ({ apiKey, minVersion, maxVersion: minVersion }))
  const broker = (changes: {
    readonly without?: string
    readonly level?: number
    readonly settings?: BrokerFacts['settings']
    readonly versions?: BrokerFacts['versions']
    readonly id?: number
  }): BrokerFacts => {
    const missing = sentVersions.find(({ api }) => api === changes.without)
    const apis = ranges.filter(({ apiKey }) => apiKey !== missing?.apiKey)
    const features = new Map([['transaction.version', changes.level ?? 2]])
    return {
      node: { ...node, id: changes.id ?? 1 },
      versions: changes.versions ?? responded({ errorCode: 0, apis, features }),
      settings: changes.settings ?? responded(new Map([['transaction.max.timeout.ms', '900000']])),
    }
  }

  test.each<[string, readonly BrokerFacts[], readonly string[]]>([
    ['as wanted', [broker({}), broker({ id: 2 })], []],
    [
      'one silent',
      [broker({}), broker({ id: 2, versions: silent, settings: silent })],
      ['error broker-unreachable: no answer from one:9092: timeout'],
    ],
    [
      'one silent, at an IPv6 address',
      [broker({}), { node: { id: 2, host: '::1', port: 9092 }, versions: silent, settings: silent }],
      ['error broker-unreachable: no answer from [::1]:9092: timeout'],
    ],
    ['without a request', [broker({ without: 'EndTxn' })], ['error api-unsupported: EndTxn is not supported']],
    [
      "without a check's request",
      [broker({ without: 'DescribeProducers' })],
      ['info api-unsupported: DescribeProducers is not supported'],
    ],
    ['on version 0', [broker({ level: 0 })], ['info transaction-version: transaction.version = 0']],
    ['on version 1', [broker({ level: 1 })], ['info transaction-version: transaction.version = 1']],
    [
      'whose longest transaction just suffices',
      [broker({ settings: responded(new Map([['transaction.max.timeout.ms', '30000']])) })],
      [],
    ],
    [
      'whose longest transaction is too short',
      [broker({ settings: responded(new Map([['transaction.max.timeout.ms', '29999']])) })],
      ['error transaction-timeout: transaction.max.timeout.ms = 29999'],
    ],
    [
      'whose settings may not be read, told once',
      [broker({ settings: forbidden }), broker({ id: 2, settings: forbidden })],
      [
        "info not-checked: the brokers' settings could not be checked: DescribeConfigs answered CLUSTER_AUTHORIZATION_FAILED (31)",
      ],
    ],
  ])('%s', (_, brokers, expected) => {
    expect(told(judgeBrokers(brokers, sentVersions, 30_000))).toEqual(expected)
  })

  test.each<[string, number, number, string | undefined, readonly string[]]>([
    ['3.5', 3, 9, undefined, ['warning']],
    ['3.6', 4, 9, undefined, ['info']],
    ['3.7', 4, 10, undefined, []],
    ['3.7 with verification off', 4, 10, 'false', ['warning']],
    ['the dev broker', 3, 9, 'true', []],
  ])('that verify writes or not: %s', (_, addPartitions, produce, setting, expected) => {
    const apis = [
      { apiKey: 24, minVersion: 0, maxVersion: addPartitions },
      { apiKey: 0, minVersion: 0, maxVersion: produce },
    ]
    const versions = responded({ errorCode: 0, apis, features: new Map() })
    const settings =
      setting === undefined ? forbidden : responded(new Map([['transaction.partition.verification.enable', setting]]))
    const findings = judgeBrokers([broker({ versions, settings })], [], 30_000)
    expect(findings.filter(({ broker }) => broker === 1).map(({ severity }) => severity)).toEqual(expected)
  })

  test('that serve only other versions', () => {
    const versions = responded({
      errorCode: 0,
      apis: ranges.map((range) => (range.apiKey === 26 ? { apiKey: 26, minVersion: 5, maxVersion: 6 } : range)),
      features: new Map([['transaction.version', 2]]),
    })
    const findings = judgeBrokers([broker({ versions })], sentVersions, 30_000)
    expect(findings).toMatchObject([
      { found: 'EndTxn is supported in versions 5 to 6', wanted: 'EndTxn in versions 3 to 4' },
    ])
  })

  test('are asked for each API once', () => {
    const keys = sentVersions.map(({ apiKey }) => apiKey)
    expect(new Set(keys).size).toBe(keys.length)
    expect(sentVersions.find(({ api }) => api === 'DescribeTransactions')?.isOptional).toBe(false)
    expect(sentVersions.find(({ api }) => api === 'DescribeConfigs')?.isOptional).toBe(true)
  })
})

const settings = {
  'cleanup.policy': 'compact',
  'unclean.leader.election.enable': 'false',
  'compression.type': 'uncompressed',
  'message.timestamp.type': 'LogAppendTime',
  'max.message.bytes': '1048588',
  'delete.retention.ms': '86400000',
  'segment.ms': '600000',
  'segment.bytes': '16777216',
  'max.compaction.lag.ms': '3600000',
  'min.insync.replicas': '2',
}

function topicOf(replicas: number, changes: Partial<MetadataTopic['partitions'][number]> = {}): MetadataTopic {
  const nodes = Array.from({ length: replicas }, (_, index) => index + 1)
  const partition = { errorCode: 0, partition: 0, leaderId: 1, leaderEpoch: 1, replicas: nodes, inSyncReplicas: nodes }
  return { errorCode: 0, topic: 't', partitions: [{ ...partition, ...changes }] }
}

function checkOf(topic: Asked<MetadataTopic>, changes: Record<string, string> = {}, brokerCount = 3): TopicCheck {
  return { name: 't', topic, settings: responded(new Map(Object.entries({ ...settings, ...changes }))), brokerCount }
}

describe('topics', () => {
  const wanted = { create: true, partitions: 16, partitionsAreFixed: false }
  const three = responded(topicOf(3))

  test.each<[string, TopicCheck, readonly string[]]>([
    ['as wanted', checkOf(three), []],
    [
      'replication 1',
      checkOf(responded(topicOf(1)), { 'min.insync.replicas': '1' }),
      ['warning topic-replication: replication 1'],
    ],
    [
      'replication 2',
      checkOf(responded(topicOf(2)), { 'min.insync.replicas': '1' }),
      ['warning topic-replication: replication 2'],
    ],
    [
      'min ISR above the replicas',
      checkOf(three, { 'min.insync.replicas': '4' }),
      ['error topic-replication: min.insync.replicas = 4 of 3 replicas'],
    ],
    [
      'min ISR of all',
      checkOf(three, { 'min.insync.replicas': '3' }),
      ['warning topic-replication: min.insync.replicas = 3 of 3 replicas'],
    ],
    [
      'min ISR 1 of 3',
      checkOf(three, { 'min.insync.replicas': '1' }),
      ['warning topic-replication: min.insync.replicas = 1 of 3 replicas'],
    ],
    [
      'a replica behind',
      checkOf(responded(topicOf(3, { inSyncReplicas: [1, 2] }))),
      ['warning partition-unavailable: 2 of 3 replicas in sync'],
    ],
    [
      'too few in sync',
      checkOf(responded(topicOf(3, { inSyncReplicas: [1] }))),
      ['error partition-unavailable: 1 of 3 replicas in sync'],
    ],
    [
      'no leader',
      checkOf(responded(topicOf(3, { leaderId: -1, inSyncReplicas: [1, 2] }))),
      ['error partition-unavailable: no leader, 2 of 3 replicas in sync'],
    ],
    [
      'compact and delete',
      checkOf(three, { 'cleanup.policy': 'compact,delete' }),
      ['error topic-setting: cleanup.policy = compact,delete'],
    ],
    [
      'producers compress',
      checkOf(three, { 'compression.type': 'producer' }),
      ['warning topic-setting: compression.type = producer'],
    ],
    ['gzip', checkOf(three, { 'compression.type': 'gzip' }), []],
    [
      'missing',
      checkOf({ kind: 'absent', reason: 'no' }),
      ['info topic-missing: the coordination topic does not exist'],
    ],
    ['silent', checkOf(silent), ['info not-checked: the coordination topic could not be checked: timeout']],
  ])('%s', (_, check, expected) => {
    expect(told(judgeTopic(check, wanted))).toEqual(expected)
  })

  test('where the settings may not be read', () => {
    const findings = judgeTopic({ ...checkOf(three), settings: forbidden }, wanted)
    expect(told(findings)).toEqual([
      "info not-checked: the coordination topic's settings could not be checked: DescribeConfigs answered CLUSTER_AUTHORIZATION_FAILED (31)",
    ])
    expect(findings[0]?.remedy).toContain('grant DescribeConfigs on the cluster')
  })

  test('that of fleets: nothing where there is none, and more is demanded of it', () => {
    const partitions = Array.from({ length: 16 }, () => topicOf(3).partitions).flat()
    const sixteen = responded({ ...topicOf(3), partitions })
    for (const check of [
      checkOf(sixteen),
      checkOf({ kind: 'absent', reason: 'no' }),
      checkOf(forbidden),
      checkOf(silent),
    ]) {
      expect(judgeOptionalTopic('fleets', check)).toEqual([])
    }
    expect(told(judgeOptionalTopic('fleets', checkOf(three)))).toEqual(['error partition-count: 1 partitions'])
    const byProducers = judgeOptionalTopic('fleets', checkOf(sixteen, { 'message.timestamp.type': 'CreateTime' }))
    expect(told(byProducers)).toEqual(['error topic-setting: message.timestamp.type = CreateTime'])
    expect(told(judgeOptionalTopic('fleets', checkOf(sixteen, { 'cleanup.policy': 'delete' })))).toHaveLength(1)
    expect(told(judgeOptionalTopic('fleets', { ...checkOf(sixteen), settings: forbidden }))).toEqual([
      'info not-checked: the settings of the fleet topic could not be checked: DescribeConfigs answered CLUSTER_AUTHORIZATION_FAILED (31)',
    ])
  })

  test('the log of the transactions', () => {
    expect(judgeTransactionLog(checkOf(three), 3)).toEqual([])
    const absent = checkOf({ kind: 'absent', reason: 'no' })
    for (const replicas of [undefined, absent.brokerCount]) {
      expect(told(judgeTransactionLog(absent, replicas))).toEqual(['info transaction-log: t does not exist yet'])
    }
    expect(told(judgeTransactionLog({ ...absent, brokerCount: 1 }, 3))).toEqual([
      'error transaction-log: t cannot be created: transaction.state.log.replication.factor = 3, brokers = 1',
    ])
    const unclean = judgeTransactionLog(checkOf(three, { 'unclean.leader.election.enable': 'true' }), 3)
    expect(told(unclean)).toEqual(['error transaction-log: unclean.leader.election.enable = true'])
    const weak = judgeTransactionLog(checkOf(responded(topicOf(2)), { 'min.insync.replicas': '2' }), 3)
    expect(told(weak)).toEqual([
      'warning transaction-log: replication 2',
      'warning transaction-log: min.insync.replicas = 2 of 2 replicas',
    ])
  })
})

describe('permissions', () => {
  const mayDo = (...bits: readonly number[]): MetadataTopic => ({
    ...topicOf(3),
    authorizedOperations: bits.reduce((all, bit) => all | (1 << bit), 0),
  })
  const allow = (principal: string, operation: number, isAllowed = true) => ({ principal, operation, isAllowed })
  const members = responded([allow('User:m', 4)])
  const byName = 'info write-held-widely: User:m may write'

  test.each<[string, MetadataTopic, Parameters<typeof judgeTopicPermissions>[1], readonly string[]]>([
    ['a member', mayDo(3, 4, 8), members, [byName]],
    [
      'an observer',
      mayDo(3, 8),
      members,
      ["warning permission-missing: this principal may not WRITE topic 't'", byName],
    ],
    ['a writer', mayDo(4, 8), members, ["error permission-missing: this principal may not READ topic 't'", byName]],
    ['a cluster that does not say', topicOf(3), members, [byName]],
    [
      'nobody by name',
      mayDo(3, 4),
      responded([allow('User:m', 3)]),
      ['info write-held-widely: no ACL grants WRITE: either only super users may write, or everybody'],
    ],
    [
      'no authorizer',
      mayDo(3, 4),
      { kind: 'absent', reason: 'SECURITY_DISABLED' },
      ['warning write-held-widely: the cluster has no authorizer: everybody may write'],
    ],
    [
      'writers, readers and who is refused',
      mayDo(3, 4),
      responded([allow('User:b', 4), allow('User:a', 2), allow('User:c', 3), allow('User:*', 4, false)]),
      ['info write-held-widely: User:a, User:b may write'],
    ],
    [
      'everybody',
      mayDo(3, 4),
      responded([allow('User:b', 4), allow('User:*', 2)]),
      ['warning write-held-widely: User:* may write'],
    ],
  ])('%s', (_, topic, acls, expected) => {
    expect(told(judgeTopicPermissions(topic, acls))).toEqual(expected)
  })

  test('of ids', () => {
    const yes = responded(true)
    expect(judgeRolePermissions([{ role: 'r', describe: responded({}), write: yes }])).toEqual([])
    expect(judgeRolePermissions([{ role: 'r', describe: { kind: 'absent', reason: 'no' }, write: yes }])).toEqual([])
    expect(told(judgeRolePermissions([{ role: 'r', describe: forbidden, write: forbidden }]))).toEqual([
      "warning permission-missing: this principal may not DESCRIBE the transactional id 'r'",
    ])
    expect(told(judgeRolePermissions([{ role: 'r', describe: responded({}), write: responded(false) }]))).toEqual([
      "warning permission-missing: this principal may not WRITE the transactional id 'r'",
    ])
    expect(told(judgeRolePermissions([{ role: 'r', describe: silent, write: silent }]))).toEqual([
      "info not-checked: the coordinator of role 'r' could not be checked: timeout",
    ])
  })
})

describe('transactions', () => {
  const now = 1_000_000_000n
  const transactionOf = (state: string, ageMs: number): TransactionDescription => ({
    errorCode: 0,
    transactionalId: 'r',
    state,
    timeoutMs: 30_000,
    startTimeMs: now - BigInt(ageMs),
    producerId: 1n,
    producerEpoch: 1,
    topics: [{ topic: 't', partitions: [0, 1] }],
  })

  test.each<[string, string, number, boolean, readonly string[]]>([
    ['young', 'Ongoing', 60_000, true, []],
    ['past its timeout', 'Ongoing', 60_001, false, ['error hanging-transaction: Ongoing for 60 s, with t-0, t-1']],
    ['being finished', 'PrepareCommit', 600_000, false, []],
    ['stuck', 'PrepareAbort', 7_000, true, ['error hanging-transaction: PrepareAbort for 7 s, with t-0, t-1']],
  ])('%s', (_, state, ageMs, isStuck, expected) => {
    expect(told(judgeTransactions([{ transaction: transactionOf(state, ageMs), isStuck }], now))).toEqual(expected)
  })

  test('that no coordinator knows of', () => {
    const producer = (transactionStart: bigint, ageMs: number) => ({
      producerId: 4n,
      producerEpoch: 2,
      lastSequence: 0,
      lastTimestamp: now - BigInt(ageMs),
      transactionStart,
    })
    const judged = (start: bigint, ageMs: number, longestMs?: number): readonly string[] =>
      told(judgeProducers('t', responded(new Map([[3, [producer(start, ageMs)]]])), longestMs, now))
    expect(judged(-1n, 10_000_000)).toEqual([])
    expect(judged(7n, 930_000)).toEqual([])
    expect(judged(7n, 930_001)).toEqual([
      'error hanging-transaction: producer 4:2 left a transaction open at offset 7, 930 s ago',
    ])
    expect(judged(7n, 40_001, 10_000)).toHaveLength(1)
    expect(judged(7n, 40_000, 10_000)).toHaveLength(0)
  })
})

describe('records', () => {
  const policy = leasePolicy({ leaseMs: 30_000 })
  const role = 'orders'
  const idAndEpoch = { producerId: 7n, producerEpoch: 3 }
  const now = Date.now()
  const lookup: RoleLookup = { found: true, ...idAndEpoch, sentAt: 100 }

  const settledRecord = (
    offset: bigint,
    { key, value, headers = [] }: HandMadeRecord,
    changes: Partial<SettledRecord> = {},
  ): SettledRecord => ({
    offset,
    key: bytesOf(key),
    value: bytesOf(value),
    headers,
    transactional: false,
    producerId: -1n,
    producerEpoch: -1,
    receivedAt: 1,
    leaderEpoch: 1,
    appendTime: BigInt(now),
    ...changes,
  })
  const lease = (offset: bigint, changes: Partial<SettledRecord> = {}, lengthMs = 30_000n): SettledRecord =>
    settledRecord(offset, leaseRecord(role, idAndEpoch, { lengthMs }), {
      transactional: true,
      ...idAndEpoch,
      ...changes,
    })
  const scan = (changes: Partial<PartitionScan> = {}): PartitionScan => ({
    partition: 0,
    firstOffset: 0n,
    end: 9n,
    problem: undefined,
    size: { bytes: 0, markerBytes: 0, longestMarkerRunBytes: 0 },
    undecodable: [],
    widestStepBack: undefined,
    newestAppendTime: BigInt(now),
    ...changes,
  })
  const judged = (
    records: readonly SettledRecord[],
    changes: Partial<LogContext> = {},
    scans: readonly PartitionScan[] = [scan()],
    partitions = 1,
  ): readonly string[] => {
    const reading = new LogReading(partitions)
    reading.take(0, records, 100n)
    const context = {
      topic: 't',
      now,
      policy,
      lookups: new Map([[role, lookup]]),
      idExpirationMs: undefined,
      ...changes,
    }
    return told(reading.findings(scans, context))
  }

  test('of a healthy role', () => {
    expect(judged([settledRecord(0n, registrationRecord(role, 'hand')), lease(1n), lease(3n)])).toEqual([])
  })

  test('in a partition that is not theirs', () => {
    const place = rolePartition(parseRole(role), 64)
    expect(place).not.toBe(0)
    expect(judged([lease(4n), lease(6n)], {}, [scan()], 64)).toEqual([
      `error partition-count: 2 records, the first at offset 4, of a role that belongs in partition ${place} of 64`,
    ])
  })

  test('of a producer id that a lookup refutes, and of none without a lookup', () => {
    const forged = settledRecord(5n, leaseRecord(role, { producerId: 9n, producerEpoch: 0 }), {
      transactional: true,
      producerId: 9n,
      producerEpoch: 0,
    })
    expect(judged([lease(1n), forged])).toEqual([
      'warning foreign-record: a record, the first at offset 5: producer id 9, where a lookup shows 7',
    ])
    expect(judged([lease(1n), forged], { lookups: new Map() })).toEqual([])
  })

  test('that waited three leases without anybody acting', () => {
    const registered = (ageMs: number): SettledRecord =>
      settledRecord(0n, registrationRecord(role, 'm'), { appendTime: BigInt(now - ageMs) })
    const deadAfterMs = 3 * policy.leaseMs + policy.staggerMs
    expect(judged([registered(deadAfterMs)])).toEqual([])
    expect(judged([registered(deadAfterMs + 1)])).toEqual([
      'warning dead-registration: 1 registered (m), the first at offset 0, and no leader for 95 s',
    ])
    // Somebody leads, or it cannot be told.
    expect(judged([registered(10_000_000), lease(1n)])).toEqual([])
    expect(judged([{ ...registered(10_000_000), appendTime: undefined }])).toEqual([])
    // A lease of which nobody can tell whether it counts.
    expect(judged([registered(10_000_000), lease(1n)], { lookups: new Map() })).toEqual([])
    // The last holder's own, after it crashed alone.
    const crashed = lease(1n, { appendTime: BigInt(now - 10_000_000) })
    const own = settledRecord(0n, registrationRecord(role, 'hand'), { appendTime: BigInt(now - 10_000_000) })
    const findings = judged([own, crashed])
    expect(findings.filter((line) => line.includes('dead-registration'))).toEqual([
      'info dead-registration: 1 registered (hand), the first at offset 0, and no leader for 9970 s',
    ])
  })

  test('of ids near their ends', () => {
    const epoch = (producerEpoch: number): readonly string[] =>
      judged([lease(1n)], { lookups: new Map([[role, { ...lookup, producerEpoch }]]) })
    expect(epoch(30_000)).toEqual([])
    expect(epoch(30_001)).toEqual(['info epoch-near-exhaustion: producer id 7 is in epoch 30001 of 32767'])
    const unused = (ageMs: number): readonly string[] =>
      judged([lease(1n, { appendTime: BigInt(now - ageMs) })], { idExpirationMs: 100_000 }).filter((line) =>
        line.includes('id-near-expiry'),
      )
    expect(unused(75_000)).toEqual([])
    expect(unused(75_001)).toEqual(['info id-near-expiry: unused for 75 s'])
  })

  test('and clocks', () => {
    expect(judged([], {}, [scan({ widestStepBack: { offset: 3n, ms: 1_000 } })])).toEqual([])
    expect(judged([], {}, [scan({ widestStepBack: { offset: 3n, ms: 1_001 } })])).toEqual([
      'warning clock: append times went back by 1001 ms at offset 3',
    ])
    expect(judged([], {}, [scan({ newestAppendTime: BigInt(now + 10_000) })])).toEqual([])
    expect(judged([], {}, [scan({ newestAppendTime: BigInt(now + 10_001) })])).toEqual([
      "warning clock: the broker's clock is at least 10001 ms ahead of this process's",
    ])
    const skewed = judged([lease(1n, { appendTime: BigInt(now - 60_000) })])
    expect(skewed.map((line) => line.replace(/\d+ ms/, 'N ms'))).toEqual([
      "warning clock: the clock of hand is N ms ahead of the broker's",
    ])
    const behind = judged([lease(1n, { appendTime: BigInt(now + 60_000) })])
    expect(behind.map((line) => line.replace(/\d+ ms/, 'N ms'))).toEqual([
      "warning clock: the clock of hand is N ms behind the broker's",
    ])
  })

  test('and leases below 15 s', () => {
    expect(judged([lease(1n, {}, 14_999n)])).toEqual(['info short-lease: the last lease, of hand, is 14999 ms long'])
    expect(judged([], { policy: leasePolicy({ leaseMs: 14_999 }) })).toEqual(['info short-lease: leaseMs = 14999'])
  })

  test('and partitions that could not be read', () => {
    expect(
      judged([], {}, [scan({ problem: 'Fetch answered X (1)', undecodable: [{ offset: 2n, reason: 'lz4' }] })]),
    ).toEqual([
      'info not-checked: the rest of the partition could not be checked: Fetch answered X (1)',
      'warning unreadable-record: a batch, the first at offset 2: lz4',
    ])
  })
})

describe('findings', () => {
  const finding = (severity: Judgement['severity'], code: Judgement['code'], found = ''): Judgement => ({
    code,
    severity,
    found,
    wanted: '',
    remedy: '',
  })

  test('come worst first, and no more than twenty of one kind', () => {
    const many = Array.from({ length: 25 }, (_, index) => finding('info', 'short-lease', String(index)))
    const ordered = orderedFindings([...many, finding('warning', 'clock'), finding('error', 'topic-setting')])
    expect(ordered.map(({ code }) => code)).toEqual([
      'topic-setting',
      'clock',
      ...Array.from({ length: 20 }, () => 'short-lease'),
    ])
    expect(ordered.at(-1)?.found).toBe('19; and 5 more like it')
    expect(orderedFindings(many.slice(0, 20))).toMatchObject(many.slice(0, 20))
    expect(ordered[1]?.why).toContain('fencing does not depend on clocks')
  })

  test('say what would have let a question be answered', () => {
    expect(notChecked('x', { kind: 'unsupported', reason: 'old' }).remedy).toMatch(/^upgrade the brokers/)
    expect(notChecked('x', { kind: 'no-response', reason: 'late' }, { broker: 3 })).toMatchObject({ broker: 3 })
  })
})

describe('questions', () => {
  const setUp = () => {
    const cluster = world()
    const { runtime, connection } = cluster
    connection.always('FindCoordinators', ({ request }) => ({
      coordinators: request.keys.map((key) => ({ key, errorCode: 0, node })),
    }))
    const survey = new Survey(cluster)
    return { runtime, connection, survey, cluster, deadline: { expiresAt: runtime.monotonicNow() + 10_000 } }
  }
  const configs = (errorCode: number) => ({ errorCode, errorMessage: null, configs: new Map([['a', 'b']]) })

  test.each<[string, readonly Step<'DescribeBrokerConfigs'>[], Asked<unknown>['kind'], number]>([
    ['responded', [configs(0)], 'responded', 1],
    ['refused for want of a permission', [configs(31)], 'forbidden', 1],
    ['refused for good', [configs(42)], 'refused', 1],
    ['of an old broker', [{ fails: 'unsupported', written: false }], 'unsupported', 1],
    ['of a broker that is away: not again', [unreachable], 'no-response', 1],
    ['cut off by the channel: again', [lost, configs(0)], 'responded', 2],
    ['busy: again', [configs(14), configs(0)], 'responded', 2],
  ])('%s', async (_, steps, kind, sendings) => {
    const { runtime, connection, survey, deadline } = setUp()
    connection.next('DescribeBrokerConfigs', ...steps)
    const asked = watched(survey.brokerSettings(node, deadline))
    await runtime.advance(1_000)
    expect(asked.now().value).toMatchObject({ kind })
    expect(connection.of('DescribeBrokerConfigs')).toHaveLength(sendings)
  })

  test('end at their bound while the request goes on, for others share its channel', async () => {
    const { runtime, connection, survey } = setUp()
    connection.next('DescribeBrokerConfigs', 'silent')
    const expiresAt = runtime.monotonicNow() + 100
    const deadline = { expiresAt, responsesUntil: Number.POSITIVE_INFINITY }
    const asked = watched(survey.brokerSettings(otherNode, deadline))
    await runtime.advance(100)
    expect(asked.now().value).toMatchObject({ kind: 'no-response' })
    expect(connection.resets).toEqual([])
    await runtime.advance(requestTimeoutMs)
    expect(connection.resets).toEqual([{ node: otherNode.id, channel: 'work' }])
  })

  test('end with the reason of a signal', async () => {
    const { runtime, connection, survey, deadline } = setUp()
    connection.next('DescribeBrokerConfigs', 'silent')
    const controller = new AbortController()
    const asked = watched(survey.brokerSettings(node, { ...deadline, signal: controller.signal }))
    await runtime.advance(10)
    const reason = new Error('enough')
    controller.abort(reason)
    await runtime.advance(0)
    expect(asked.now().error).toBe(reason)
  })

  test.each<[string, number, Asked<boolean>]>([
    ['refused for its producer id', 49, { kind: 'responded', value: true }],
    ['fenced', 90, { kind: 'responded', value: true }],
    ['not allowed', 53, { kind: 'responded', value: false }],
  ])('a write that nobody can have begun, %s', async (_, errorCode, expected) => {
    const { runtime, connection, survey, deadline } = setUp()
    connection.next('EndTxn', { errorCode })
    const asked = watched(survey.mayWriteUnder('r', deadline))
    await runtime.advance(0)
    expect(asked.now().value).toEqual(expected)
    // Of a producer id that no coordinator hands out, so nothing can be ended by it.
    const [sent] = connection.of('EndTxn')
    expect(sent?.request).toMatchObject({ producerId: 2n ** 63n - 1n, committed: false })
  })

  test('of ids: each has its own result', async () => {
    const { runtime, connection, survey, deadline } = setUp()
    const rest = { state: '', timeoutMs: 0, startTimeMs: -1n, producerId: 1n, producerEpoch: 1, topics: [] }
    connection.next('DescribeTransactions', {
      transactions: [
        { errorCode: 0, transactionalId: 'a', ...rest },
        { errorCode: 53, transactionalId: 'b', ...rest },
        { errorCode: 105, transactionalId: 'c', ...rest },
      ],
    })
    for (let more = 0; more < 50; more++) connection.next('DescribeTransactions', { transactions: [] })
    const asked = watched(survey.transactions(['a', 'b', 'c', 'd'], deadline))
    await runtime.advance(5_000)
    expect(connection.of('DescribeTransactions')[1]?.request).toMatchObject({ transactionalIds: ['d'] })
    const kindsOf = [...(asked.now().value ?? [])].map(([id, { kind }]) => `${id} ${kind}`)
    expect(kindsOf).toEqual(['a responded', 'b forbidden', 'c absent', 'd no-response'])
  })

  const batch = (baseOffset: bigint, maxTimestamp: bigint): FetchedBatch => ({
    baseOffset,
    lastOffset: baseOffset,
    partitionLeaderEpoch: 1,
    producerId: -1n,
    producerEpoch: -1,
    transactional: false,
    logAppendTime: true,
    maxTimestamp,
    control: undefined,
    records: [{ offset: baseOffset, key: null, value: null, headers: [] }],
  })
  const fetched = (batches: readonly FetchedBatch[], errorCode = 0) => ({
    errorCode: 0,
    partitions: [{ partition: 0, errorCode, highWatermark: 3n, logStartOffset: 0n, batches }],
  })
  const offsets = (offset: bigint) => ({ partitions: [{ partition: 0, errorCode: 0, offset, leaderEpoch: 1 }] })

  test('a reading leaves out what lies before its start, was aborted, or is open', async () => {
    const { runtime, connection, cluster, deadline } = setUp()
    const idAndEpoch = { producerId: 7n, producerEpoch: 1, transactional: true }
    const batches: FetchedBatch[] = [
      batch(0n, 5n),
      { ...batch(1n, 5n), ...idAndEpoch },
      { ...batch(2n, 5n), ...idAndEpoch, control: 'abort', records: [] },
      batch(3n, 5n),
      { ...batch(4n, 5n), ...idAndEpoch },
    ]
    connection.next('ListOffsets', offsets(1n), offsets(5n)).next('Fetch', fetched(batches))
    const taken: [bigint[], bigint][] = []
    const place = { topic: 't', partition: 0 }
    const scanned = watched(
      scanPartition(
        cluster,
        place,
        (records, settledBelow) => taken.push([records.map(({ offset }) => offset), settledBelow]),
        deadline,
      ),
    )
    await runtime.advance(0)
    expect(scanned.now().value).toMatchObject({ firstOffset: 1n, end: 5n, problem: undefined })
    expect(taken).toEqual([[[3n], 4n]])
  })

  test.each<[string, readonly Step<'Fetch'>[], number, Partial<PartitionScan>]>([
    [
      'to its end, however many steps it takes',
      [fetched([batch(0n, 500n)]), lost, fetched([batch(1n, 300n), batch(2n, 400n)])],
      3,
      { problem: undefined, end: 3n, newestAppendTime: 500n, widestStepBack: { offset: 1n, ms: 200 } },
    ],
    [
      'whose time ends, with what it read so far',
      [fetched([batch(0n, 500n)]), 'silent'],
      1,
      { problem: 'the request timed out', end: 3n, newestAppendTime: 500n },
    ],
    ['that gives nothing', [fetched([])], 0, { problem: 'nothing was read at offset 0' }],
    [
      'that may not be read',
      [fetched([], 29)],
      0,
      { problem: expect.stringMatching(/^Read on topic 't' is not allowed: .*TOPIC_AUTHORIZATION_FAILED/) },
    ],
    [
      'whose leader moves',
      [fetched([batch(0n, 500n)]), fetched([], 6), unreachable, fetched([batch(1n, 600n), batch(2n, 700n)])],
      3,
      { problem: undefined },
    ],
    [
      'of a broker that goes',
      [fetched([batch(0n, 500n)]), unreachable, unreachable, unreachable, unreachable],
      1,
      { problem: 'unreachable by script' },
    ],
  ])('a reading %s', async (_, steps, count, expected) => {
    const { runtime, connection, cluster } = setUp()
    const soon = { expiresAt: runtime.monotonicNow() + 900, responsesUntil: Number.POSITIVE_INFINITY }
    connection.next('ListOffsets', offsets(0n), offsets(3n)).next('Fetch', ...steps)
    const taken: SettledRecord[] = []
    const place = { topic: 't', partition: 0 }
    const scanned = watched(scanPartition(cluster, place, (records) => taken.push(...records), soon))
    await runtime.advance(1_000)
    expect(scanned.now().value).toMatchObject(expected)
    expect(taken).toHaveLength(count)
  })
})

function bytesOf(value: Uint8Array | string | null): Uint8Array | null {
  return typeof value === 'string' ? new TextEncoder().encode(value) : value
}

test('warns of the compaction of Redpanda, which its cluster id shows', () => {
  const findings = ['redpanda.5f0c1d2e', 'M8XbVDmITl6ZTs4WNdt8eg', null].map(judgeServer)
  expect(findings).toMatchObject([
    [{ severity: 'warning', wanted: expect.stringContaining('tx_batch_removal') }],
    [],
    [],
  ])
})
