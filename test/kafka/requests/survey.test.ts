/** The questions of checks and observers: each gets its result, or the reason why there is none. */
import { describe, expect, test } from 'vitest'
import { describeTransactions, SharedLookups } from '../../../src/kafka/requests/describe-transactions.js'
import { abortHanging, asHanging, openTransactionsIn } from '../../../src/kafka/requests/hanging.js'
import { Survey } from '../../../src/kafka/requests/survey.js'
import { lost, unreachable } from '../../support/scripted-connection.js'
import {
  addResponse,
  coordinatorsResponse,
  describeResponse,
  idAndEpoch,
  metadataOf,
  node,
  otherNode,
  producersResponse,
  role,
  topicOf,
  watched,
  world,
} from './support.js'

const badLogIn = { fails: 'authentication', written: false } as const
const settings = (errorCode: number) => ({ errorCode, errorMessage: null, configs: new Map([['a', 'b']]) })
const listing = (...ids: string[]) => ({
  errorCode: 0,
  transactions: ids.map((transactionalId) => ({
    transactionalId,
    producerId: idAndEpoch.producerId,
    state: 'Ongoing',
  })),
})
const manyIds = Array.from({ length: 1_001 }, (_, index) => `role-${index}`)

function surveyed() {
  const cluster = world()
  const { connection, runtime } = cluster
  connection.always('FindCoordinators', coordinatorsResponse()).always('DescribeTransactions', describeResponse())
  const unserved: string[] = []
  const survey = new Survey(cluster, (reason) => {
    unserved.push(reason)
  })
  const sizes = () => connection.of('DescribeTransactions').map(({ request }) => request.transactionalIds.length)
  return { cluster, connection, runtime, survey, unserved, sizes, deadline: cluster.deadline(10) }
}

describe('a question', () => {
  test.each([
    ['responded', settings(0), 1],
    ['forbidden', settings(31), 1],
    ['forbidden', badLogIn, 1],
    ['unsupported', settings(35), 1],
    ['unsupported', { fails: 'unsupported', written: false }, 1],
    ['refused', settings(42), 1],
    ['no-response', settings(6), 6],
    ['no-response', settings(7), 6],
    ['no-response', settings(51), 6],
    ['no-response', lost, 6],
    ['no-response', unreachable, 1],
  ] as const)('to a named broker is %s after %j', async (kind, step, requests) => {
    const { connection, runtime, survey, unserved, deadline } = surveyed()
    connection.always('DescribeBrokerConfigs', step)
    expect(await runtime.settle(survey.brokerSettings(otherNode, deadline))).toMatchObject({ kind })
    expect(connection.seen).toMatchObject(
      Array.from({ length: requests }, () => ({ node: otherNode, channel: 'work', request: { broker: 2 } })),
    )
    expect(unserved).toHaveLength(kind === 'unsupported' || kind === 'refused' ? 1 : 0)
  })

  test('that is forbidden names the permission', async () => {
    const { connection, survey, deadline } = surveyed()
    for (const api of [
      'Metadata',
      'ApiVersions',
      'DescribeBrokerConfigs',
      'DescribeConfigs',
      'ListTransactions',
      'DescribeProducers',
      'FindCoordinators',
    ] as const)
      connection.always(api, badLogIn)
    const responses = await Promise.all([
      survey.topicNames(deadline),
      survey.apiVersions(node, deadline),
      survey.brokerSettings(node, deadline),
      survey.topicSettings('jobs', deadline),
      survey.unfinishedTransactions(node, 0, deadline),
      survey.producers(node, 'jobs', [0], deadline),
      survey.mayWriteUnder(role, deadline),
    ])
    expect(responses.map((one) => one.kind === 'forbidden' && `${one.operation} ${one.resource}`)).toEqual([
      'Describe the cluster',
      'Describe broker 1',
      'DescribeConfigs the cluster',
      "DescribeConfigs topic 'jobs'",
      'Describe the transactions of broker 1',
      "Read topic 'jobs'",
      "Describe transactional ids such as 'orders'",
    ])
    expect(await survey.transactionalIdsOf([7n], deadline)).toEqual(new Map())
    expect(await openTransactionsIn(survey, ['jobs'], deadline)).toEqual(new Map())
    expect(await survey.filtersByAge(node, deadline)).toBe(false)
  })

  test('to any broker goes to the next one while the first is silent', async () => {
    const { connection, runtime, survey, deadline } = surveyed()
    const bindings = [{ principal: 'User:a', operation: 3, isAllowed: true }]
    connection.next('DescribeAcls', 'silent', { errorCode: 0, errorMessage: null, bindings })
    const asked = watched(survey.acls('jobs', deadline))
    await runtime.advance(500)
    expect(asked.now().value).toEqual({ kind: 'responded', value: bindings })
  })

  test('waits for brokers that start and coordinators that load', async () => {
    const { cluster, connection, runtime, deadline } = surveyed()
    const survey = new Survey({ ...cluster, deadline: (requests) => cluster.deadline(5 * requests) })
    for (let count = 0; count < 7; count++)
      connection.next('Metadata', unreachable).next('ListTransactions', { ...listing(), errorCode: 14 })
    connection.next('ListTransactions', listing('a', 'b'))
    expect(await runtime.settle(survey.topicNames(deadline))).toMatchObject({ kind: 'responded' })
    expect(await runtime.settle(survey.unfinishedTransactions(node, 9, deadline))).toEqual({
      kind: 'responded',
      value: ['a', 'b'],
    })
    expect(connection.of('ListTransactions')[0]?.request).toMatchObject({
      states: ['Ongoing', 'PrepareCommit', 'PrepareAbort'],
      longerThanMs: 9,
    })
  })

  test('is not sent after its deadline or an abort, and hides no programming error', async () => {
    const { cluster, connection, survey, deadline } = surveyed()
    const aborted = cluster.deadline(1, AbortSignal.abort(new Error('enough')))
    expect(await survey.topicNames(cluster.deadline(0))).toEqual({
      kind: 'no-response',
      reason: expect.stringContaining('timed out'),
    })
    await expect(survey.topicNames(aborted)).rejects.toThrow('enough')
    await expect(describeTransactions(cluster, [role], aborted)).rejects.toThrow('enough')
    expect(connection.seen).toEqual([])
    connection.next('Metadata', () => Promise.reject(new TypeError('bug')))
    await expect(survey.topicNames(deadline)).rejects.toThrow('bug')
  })

  test.each([
    [49, { kind: 'responded', value: true }],
    [0, { kind: 'responded', value: true }],
    [53, { kind: 'responded', value: false }],
    [14, { kind: 'no-response', reason: 'EndTxn answered COORDINATOR_LOAD_IN_PROGRESS (14)' }],
  ])("about the right to write aborts nobody's transaction, and takes code %d for %j", async (errorCode, expected) => {
    const { connection, runtime, survey, deadline } = surveyed()
    connection.always('EndTxn', { errorCode })
    expect(await runtime.settle(survey.mayWriteUnder(role, deadline))).toEqual(expected)
    expect(connection.of('EndTxn')[0]?.request).toMatchObject({
      transactionalId: role,
      producerId: 2n ** 63n - 1n,
      committed: false,
    })
  })
})

describe('lookups of many ids', () => {
  test('have at most 500 in a request, and leave none out', async () => {
    const { cluster, connection, survey, deadline, sizes } = surveyed()
    expect((await survey.transactions(manyIds, deadline)).size).toBe(1_001)
    expect((await describeTransactions(cluster, manyIds, deadline)).size).toBe(1_001)
    const shared = new SharedLookups(cluster)
    await Promise.all(manyIds.map((id) => shared.lookUp(id, deadline)))
    expect(sizes()).toEqual([500, 500, 1, 500, 500, 1, 1, 1, 500, 499])
    expect(connection.of('FindCoordinators')).toHaveLength(3)
  })

  test('end with the first request after the deadline', async () => {
    const { cluster, deadline, sizes } = surveyed()
    await describeTransactions(cluster, manyIds, { ...cluster.deadline(0), responsesUntil: deadline.expiresAt })
    expect(sizes()).toEqual([500])
  })

  test('give each id its own outcome', async () => {
    const { cluster, connection, runtime, survey, deadline } = surveyed()
    const finding: Record<string, number> = { hidden: 53, homeless: 15 }
    const describing: Record<string, number> = { denied: 53, unknown: 105 }
    connection.always(
      'FindCoordinators',
      coordinatorsResponse((id) => finding[id] ?? 0),
    )
    connection.always(
      'DescribeTransactions',
      describeResponse((id) => ({ errorCode: describing[id] ?? 0 })),
    )
    const ids = ['hidden', 'homeless', 'denied', 'unknown', 'known']
    const permission = { operation: 'Describe', resource: "transactional id 'denied'" }
    const asked = await runtime.settle(survey.transactions(ids, deadline))
    expect(ids.map((id) => asked.get(id))).toMatchObject([
      { kind: 'forbidden' },
      { kind: 'no-response', reason: expect.stringContaining('coordinator') },
      { kind: 'forbidden', ...permission },
      { kind: 'absent' },
      { kind: 'responded', value: idAndEpoch },
    ])
    const described = await describeTransactions(cluster, ids, deadline)
    expect(ids.map((id) => described.get(id))).toMatchObject([
      { code: 'UNAUTHORIZED' },
      undefined,
      { ...permission, message: expect.stringContaining('DescribeTransactions answered') },
      { found: false },
      { found: true },
    ])
    await expect(new SharedLookups(cluster).lookUp('denied', deadline)).rejects.toMatchObject(permission)
    expect(await new SharedLookups(cluster).lookUp('homeless', deadline)).toMatchObject(idAndEpoch)
  })

  test.each([
    ['is unreachable', unreachable],
    ['has moved', describeResponse(() => ({ errorCode: 16 }))],
  ])('find a coordinator again that %s', async (_, step) => {
    const { cluster, connection, runtime, survey, deadline } = surveyed()
    connection.next('DescribeTransactions', step, describeResponse(), step).next('FindCoordinators', unreachable)
    expect((await runtime.settle(describeTransactions(cluster, ['a', 'b'], deadline, { retries: true }))).size).toBe(2)
    expect(cluster.coordinators.lastErrorAt({ keyType: 'transaction', key: 'b' })).toBeDefined()
    expect((await runtime.settle(survey.transactions(['a', 'b'], deadline))).get('b')?.kind).toBe('responded')
    expect(connection.of('FindCoordinators').map(({ request }) => request.keys.length)).toEqual([2, 2, 2, 2])
  })

  test.each([
    ['FindCoordinators', badLogIn, 'UNAUTHORIZED'],
    ['DescribeTransactions', badLogIn, 'UNAUTHORIZED'],
    ['DescribeTransactions', { fails: 'unsupported', written: false }, 'UNSUPPORTED'],
  ] as const)('reject if %s fails for good: %j', async (api, step, code) => {
    const { cluster, connection, deadline } = surveyed()
    connection.always(api, step)
    await expect(describeTransactions(cluster, [role], deadline)).rejects.toMatchObject({ code })
  })

  test.each([
    ['lacks it', listing('other'), -1, false],
    ['lacks it, but its epoch has just been bumped', listing(), 0, true],
    ['lacks it, because it has moved', listing(), 16, undefined],
    ['has it', listing('other', role), -1, undefined],
    ['is refused', { ...listing(), errorCode: 14 }, -1, undefined],
    ['is lost', lost, -1, undefined],
  ])('take UNKNOWN_SERVER_ERROR for an unknown id only with proof: the list %s', async (_, list, errorCode, found) => {
    const { cluster, connection, deadline } = surveyed()
    connection.next('ListTransactions', list)
    connection.next(
      'DescribeTransactions',
      describeResponse((id) => ({ errorCode: id === role ? -1 : 0 })),
      describeResponse(() => ({ errorCode })),
    )
    const described = await describeTransactions(cluster, ['other', role], deadline)
    expect([described.get('other'), described.get(role)]).toMatchObject([
      { found: true },
      found === undefined ? undefined : { found },
    ])
  })
})

describe('an open transaction', () => {
  const open = { topic: 'jobs', partition: 1, producerId: idAndEpoch.producerId, firstOffset: 0n, lastTimestamp: 5n }

  test('is found at every leader of the topics that may be read', async () => {
    const { connection, survey, deadline } = surveyed()
    const jobs = topicOf('jobs')
    const partitions = jobs.partitions.map((one) => ({ ...one, leaderId: [1, 2, 2][one.partition] ?? -1 }))
    connection.next('Metadata', {
      ...metadataOf([]),
      topics: [
        { ...topicOf('secret'), authorizedOperations: 1 << 8 },
        topicOf('down'),
        { ...jobs, partitions, authorizedOperations: 1 << 3 },
      ],
    })
    connection
      .next('DescribeProducers', unreachable)
      .always('DescribeProducers', producersResponse({ producerId: 8n, transactionStart: -1n }, {}))
    const found = await openTransactionsIn(survey, ['secret', 'down', 'jobs'], deadline)
    expect([...found.values()]).toEqual([0, 1, 2].map((partition) => ({ ...open, partition })))
  })

  const elsewhere = [
    { topic: 'jobs', partitions: [0] },
    { topic: 'audit', partitions: [1] },
  ]
  test.each([
    [
      'hangs if its coordinator knows only other partitions',
      [role],
      { topics: elsewhere },
      0n,
      { transactionalId: role },
    ],
    ['may hang if no broker names its id', [], {}, 0n, { transactionalId: undefined }],
    [
      'does not hang if its coordinator will end it',
      [role],
      { topics: [...elsewhere, { topic: 'jobs', partitions: [2, 1] }] },
      0n,
      undefined,
    ],
    ['does not count as hanging if its coordinator does not tell', [role], { errorCode: 53 }, 0n, undefined],
    ['does not hang if another one has followed it', [role], {}, 9n, undefined],
  ])('%s', async (_, ids, changes, transactionStart, expected) => {
    const { connection, survey, deadline } = surveyed()
    connection.next('ListTransactions', unreachable, listing(...ids)).next(
      'DescribeTransactions',
      describeResponse(() => changes),
    )
    connection.always('DescribeProducers', producersResponse({ transactionStart }))
    expect(await asHanging(survey, open, deadline)).toEqual(expected)
    expect(connection.of('ListTransactions')[1]?.request).toMatchObject({
      states: [],
      producerIds: [7n],
      longerThanMs: -1,
    })
  })

  test('is ended by the abort of an empty transaction in all its partitions', async () => {
    const { cluster, connection, deadline } = surveyed()
    connection.next('AddPartitionsToTxn', addResponse(0)).next('EndTxn', { errorCode: 0 })
    await abortHanging(cluster, role, idAndEpoch, [open, { topic: 'jobs', partition: 3 }], deadline)
    expect(connection.seen.slice(1)).toMatchObject([
      { request: { topics: [{ topic: 'jobs', partitions: [1, 3] }] } },
      { request: { ...idAndEpoch, committed: false } },
    ])
  })
})
