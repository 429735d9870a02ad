/** What a transaction does and reports after a refusal, a lost response or a lost marker. */
import { describe, expect, test } from 'vitest'
import { fenceGroups, raiseEpoch } from '../../../src/kafka/requests/late-writes.js'
import { LostMarkers, type WritePosition } from '../../../src/kafka/requests/lost-markers.js'
import type { ProducedRecord } from '../../../src/kafka/requests/record-types.js'
import {
  abortStrayTransaction,
  missingPermissionIn,
  producerEpoch,
  refusalsOf,
  Transaction,
} from '../../../src/kafka/requests/transaction.js'
import { lost, unreachable } from '../../support/scripted-connection.js'
import {
  addResponse,
  describeResponse,
  idAndEpoch,
  metadataOf,
  node,
  offsetCommitResponse,
  otherNode,
  produceResponse,
  producersResponse,
  record,
  role,
  topicOf,
  world,
} from './support.js'

const entry = { topic: 'my-jobs', partition: 1, records: [record('a'), record('b')] }
const other = { ...entry, partition: 2 }
const offsets = {
  consumerGroupId: 'g',
  topics: [{ topic: 'input', partitions: [{ partition: 0, offset: 5n, metadata: null }] }],
}
const nextIdAndEpoch = { ...idAndEpoch, producerEpoch: idAndEpoch.producerEpoch + 1 }

/** Every request succeeds unless the test scripts another response. Writes to `covered` topics look for lost markers. */
function begin(...covered: string[]) {
  const cluster = world()
  const { connection, runtime } = cluster
  connection.always('AddPartitionsToTxn', addResponse(0)).always('Produce', produceResponse(0))
  connection.always('AddOffsetsToTxn', { errorCode: 0 }).always('TxnOffsetCommit', offsetCommitResponse(0))
  connection.always('EndTxn', { errorCode: 0 }).always('DescribeProducers', producersResponse())
  connection
    .always('DescribeTransactions', describeResponse())
    .always('InitProducerId', { errorCode: 0, ...nextIdAndEpoch })
  const epoch = producerEpoch(role, idAndEpoch)
  const lastCommits = new Map<string, WritePosition>()
  const found: string[] = []
  const markers = new LostMarkers({
    cluster,
    idAndEpoch,
    lastCommits,
    covers: (topic) => covered.includes(topic),
    found: ({ topic, partition }, offset) => {
      found.push(`${topic}-${partition}@${offset}`)
    },
  })
  let transaction = new Transaction(cluster, epoch, markers)
  return {
    cluster,
    connection,
    runtime,
    epoch,
    lastCommits,
    found,
    first: transaction,
    write: (entries = [entry], groups: (typeof offsets)[] = []) =>
      runtime.settle(transaction.write(entries, groups, cluster.deadline(1))),
    end: async (committed: boolean) => {
      await runtime.settle(transaction.end(committed, cluster.deadline(1)))
      if (epoch.taint === undefined) transaction = new Transaction(cluster, epoch, markers)
    },
    batches: () =>
      connection
        .of('Produce')
        .flatMap(({ request }) => request.topics.flatMap(({ partitions }) => partitions.map(({ batch }) => batch))),
  }
}

describe('records in several batches', () => {
  const large = record('x'.repeat(300_000))
  const threeToABatch = (length: number) => ({ ...entry, records: Array.from({ length }, () => large) })

  test.each([
    { count: 8, named: [1], recordIndexes: [7] },
    { count: 9, named: [0, 2], recordIndexes: [6, 8] },
    { count: 7, named: [], recordIndexes: [6] },
    { count: 8, named: [], recordIndexes: [] },
  ])(
    'of $count, a refusal of $named in the third batch blames $recordIndexes',
    async ({ count, named, recordIndexes }) => {
      const { connection, write } = begin()
      connection.next('Produce', produceResponse(0), produceResponse(0), produceResponse(87, -1n, named))
      expect(await write([other, threeToABatch(count)]).catch(refusalsOf)).toMatchObject([
        { partition: 1, isPartitionRefused: false, recordIndexes },
      ])
    },
  )

  test.each<[string, Partial<ProducedRecord>]>([
    ['keys', { key: Buffer.alloc(300_000) }],
    [
      'header values',
      {
        headers: [
          ['a', null],
          ['b', Buffer.alloc(300_000)],
        ],
      },
    ],
    ['header names', { headers: [['€'.repeat(100_000), null]] }],
  ])('are divided by the size of their %s too', async (_, fields) => {
    const { write, batches } = begin()
    await write([{ ...entry, records: Array.from({ length: 4 }, () => ({ ...record('a'), ...fields })) }])
    expect(batches().map(({ baseSequence }) => baseSequence)).toEqual([0, 3])
  })

  test('are counted by topic', async () => {
    const { first, write } = begin()
    await write([threeToABatch(5), other, { ...entry, topic: 'audit' }])
    expect(['my-jobs', 'audit', 'unused'].map((topic) => first.recordsIn(topic))).toEqual([7, 2, 0])
    expect([first.recordCount, first.lastOffset('my-jobs', 1)]).toEqual([9, 101n])
  })

  test.each([10, 18])('are all sent in smaller batches after error %d, and so are later ones', async (code) => {
    const { connection, write, batches } = begin()
    connection.next('Produce', produceResponse(code))
    await write([threeToABatch(4)])
    await write([threeToABatch(2)])
    expect(batches().map(({ baseSequence }) => baseSequence)).toEqual([0, 0, 1, 2, 3, 4, 5])
  })

  test('are announced to the connection one batch ahead', async () => {
    const { connection, write, batches } = begin()
    const announced: unknown[] = []
    Object.assign(connection, { expect: (next: readonly unknown[]) => announced.push(...next) })
    await write([threeToABatch(7)])
    expect(batches().map((batch) => announced.indexOf(batch))).toEqual([0, 1, 2])
  })

  test('are numbered from 0 again in a partition that has forgotten the producer, and only there', async () => {
    const { connection, write, end, batches, epoch, lastCommits } = begin('my-jobs')
    await write([other, entry])
    await end(true)
    const response = { baseOffset: 150n, errorMessage: null, recordErrors: [] }
    const partitions = [
      { ...response, partition: 2, errorCode: 0 },
      { ...response, partition: 1, errorCode: 45 },
    ]
    connection.next(
      'Produce',
      { topics: [{ topic: 'my-jobs', partitions }] },
      produceResponse(0, 200n),
      produceResponse(0, 203n),
    )
    expect(await write([other, threeToABatch(4)])).toMatchObject([
      [{ baseOffset: 150n }],
      [{ baseOffset: 200n }, { baseOffset: 203n }],
    ])
    expect(batches().map(({ baseSequence }) => baseSequence)).toEqual([0, 0, 2, 2, 0, 3])
    expect(epoch.taint).toBeUndefined()
    expect([...lastCommits.keys()]).toEqual(['my-jobs-2'])
  })
})

test.each([
  ['is taken for a duplicate', true, [produceResponse(45), produceResponse(0, 100n)], 'failed'],
  ['is fenced', true, [produceResponse(45), produceResponse(90)], 'fenced'],
  ['may still arrive', true, [lost, produceResponse(45)], 'failed'],
  ['is not the first of its transaction', false, [produceResponse(45)], 'failed'],
])('a batch out of sequence fails if it %s', async (_, commits, steps, kind) => {
  const { connection, write, end } = begin()
  await write()
  if (commits) await end(true)
  connection.next('Produce', ...steps, produceResponse(0, 200n))
  await expect(write()).rejects.toMatchObject({ reason: { kind } })
})

describe('a failure', () => {
  const id = "transactional id 'orders'"
  const refuse = (api: string, errorCode: number) => {
    const { connection, write, end } = begin()
    if (api === 'AddPartitionsToTxn') connection.always(api, addResponse(errorCode))
    if (api === 'Produce') connection.always(api, produceResponse(errorCode))
    if (api === 'TxnOffsetCommit') connection.always(api, offsetCommitResponse(errorCode))
    if (api === 'AddOffsetsToTxn' || api === 'EndTxn') connection.always(api, { errorCode })
    return write([entry], [offsets]).then(() => end(true))
  }

  test.each([
    ['AddPartitionsToTxn', 53, 'failed', `Write on ${id} is not allowed`],
    ['AddPartitionsToTxn', 51, 'failed', `for ${id} timed out`],
    ['AddPartitionsToTxn', 55, 'failed', 'OPERATION_NOT_ATTEMPTED'],
    ['AddPartitionsToTxn', 29, 'refused', 'my-jobs-1 answered TOPIC_AUTHORIZATION_FAILED'],
    ['Produce', 29, 'failed', "Write on topic 'my-jobs' is not allowed: Produce answered"],
    ['Produce', 48, 'failed', 'INVALID_TXN_STATE (48) twice'],
    ['Produce', 19, 'failed', 'timed out: Produce to my-jobs-1 answered NOT_ENOUGH_REPLICAS'],
    ['Produce', 10, 'refused', 'raise max.message.bytes'],
    ['Produce', 18, 'refused', 'raise segment.bytes'],
    ['AddOffsetsToTxn', 30, 'refused', "Read on group 'g' is not allowed: AddOffsetsToTxn answered"],
    ['AddOffsetsToTxn', 42, 'failed', 'INVALID_REQUEST'],
    ['AddOffsetsToTxn', 90, 'fenced', "token 7:3 of 'orders'"],
    ['TxnOffsetCommit', 28, 'refused', "group 'g' for input-0 answered INVALID_COMMIT_OFFSET_SIZE"],
    ['TxnOffsetCommit', 25, 'failed', 'TxnOffsetCommit answered UNKNOWN_MEMBER_ID'],
    ['TxnOffsetCommit', 48, 'failed', 'INVALID_TXN_STATE'],
    ['EndTxn', 53, 'failed', `Write on ${id} is not allowed: EndTxn answered`],
    ['EndTxn', 15, 'commit-unknown', "'orders' got no response: it may or may not be committed"],
  ])('of %s with error %d is %s, and says "%s"', async (api, code, kind, text) => {
    await expect(refuse(api, code)).rejects.toMatchObject({ reason: { kind }, message: expect.stringContaining(text) })
  })

  test.each([
    ['AddPartitionsToTxn', 'Write', "topic 'my-jobs'"],
    ['TxnOffsetCommit', 'Read', "topic 'input'"],
  ])('of %s for want of an ACL asks for %s on %s', async (api, operation, resource) => {
    expect(await refuse(api, 29).catch(missingPermissionIn)).toMatchObject({
      code: 'UNAUTHORIZED',
      operation,
      resource,
    })
  })

  test('of offsets with error 48 is fenced if adding the partitions again says so', async () => {
    const { connection, write } = begin()
    connection.next('TxnOffsetCommit', offsetCommitResponse(48), offsetCommitResponse(48))
    connection.next('AddPartitionsToTxn', addResponse(0), addResponse(90))
    await expect(write([], [offsets])).rejects.toMatchObject({
      reason: { kind: 'failed' },
      message: expect.stringContaining('(48)'),
    })
    await expect(write([entry, other], [offsets])).rejects.toMatchObject({ reason: { kind: 'fenced' } })
    expect(connection.of('AddPartitionsToTxn')[1]?.request.topics).toEqual([{ topic: 'my-jobs', partitions: [1, 2] }])
    expect(connection.of('AddOffsetsToTxn')).toHaveLength(1)
  })

  test('to log in after a lost Produce makes the abort raise the epoch', async () => {
    const { connection, write, end } = begin()
    connection.next('Produce', lost, { fails: 'authentication', written: false })
    await expect(write()).rejects.toMatchObject({
      cause: { code: 'UNAUTHORIZED', operation: 'Write', resource: "topic 'my-jobs'" },
    })
    connection.always(
      'DescribeTransactions',
      describeResponse(() => ({ state: 'PrepareAbort' })),
    )
    await expect(end(false)).rejects.toMatchObject({
      reason: { kind: 'failed' },
      message: "Timed out fencing producer 'orders'",
    })
  })
})

describe('after a lost response', () => {
  test.each([
    ['AddPartitionsToTxn', 'next', lost, 1],
    ['AddPartitionsToTxn', 'always', lost, 1],
    ['AddOffsetsToTxn', 'next', lost, 1],
    ['AddPartitionsToTxn', 'always', unreachable, 0],
    ['AddOffsetsToTxn', 'always', unreachable, 0],
    ['AddOffsetsToTxn', 'next', unreachable, 0],
  ] as const)('a stray transaction is aborted only if %s may arrive late (%s %o)', async (api, when, step, length) => {
    const { cluster, connection, epoch, write } = begin()
    if (when === 'next') connection.next(api, step)
    else connection.always(api, step)
    await Promise.allSettled([write([entry], [offsets])])
    cluster.coordinators.forgetNode(node.id)
    connection.always('FindCoordinator', ({ request: { keyType, key } }) => ({
      errorCode: keyType === 'transaction' && key === role ? 0 : 42,
      errorMessage: null,
      node,
    }))
    await abortStrayTransaction(cluster, epoch, cluster.deadline(1))
    const abort = { channel: 'work', request: { transactionalId: role, ...idAndEpoch, committed: false } }
    expect(connection.of('EndTxn')).toMatchObject(Array.from({ length }, () => abort))
  })

  test('to TxnOffsetCommit, the commit is followed by an abort of the next epoch in every group', async () => {
    const { connection, write, end } = begin()
    connection.next('TxnOffsetCommit', lost)
    await write([], [offsets, { ...offsets, consumerGroupId: 'h' }])
    await end(true)
    expect(connection.seen.slice(-3).map(({ request }) => request)).toMatchObject([
      { ...nextIdAndEpoch, groupId: 'g' },
      { ...nextIdAndEpoch, groupId: 'h' },
      { ...nextIdAndEpoch, committed: false },
    ])
  })

  test.each([{ errorCode: 105 }, { producerId: 8n }])(
    'nothing is fenced if the coordinator shows %o',
    async (changes) => {
      const { cluster, connection, runtime } = begin()
      connection.always(
        'DescribeTransactions',
        describeResponse(() => changes),
      )
      expect(await runtime.settle(raiseEpoch(cluster, role, idAndEpoch, cluster.deadline(1)))).toBeUndefined()
      await runtime.settle(fenceGroups(cluster, role, idAndEpoch, ['g'], cluster.deadline(1)))
      expect(connection.order).toEqual(['DescribeTransactions', 'DescribeTransactions'])
    },
  )
})

describe('records that an earlier transaction left open', () => {
  test('are reported in every topic and partition, and aborted until they are gone', async () => {
    const { connection, write, found } = begin('my-jobs', 'audit')
    connection.next(
      'DescribeProducers',
      producersResponse({}),
      producersResponse(),
      producersResponse(),
      producersResponse({ transactionStart: 9n }),
    )
    await write([entry, other, { ...entry, topic: 'audit' }, { ...entry, topic: 'uncovered' }])
    expect(found).toEqual(['my-jobs-1@0', 'my-jobs-2@0', 'audit-1@9'])
    const look = ['AddPartitionsToTxn', 'DescribeProducers', 'DescribeProducers']
    expect(connection.order).toEqual([...look, 'EndTxn', ...look, 'EndTxn', ...look, 'Produce'])
    expect(connection.of('EndTxn').map(({ request }) => request.committed)).toEqual([false, false])
  })

  test.each([
    [true, 1],
    [false, 2],
  ])('are looked for again only after an abort (committed: %s)', async (committed, lookups) => {
    const { connection, write, end } = begin('my-jobs')
    await write([entry, other])
    await write()
    await end(committed)
    await write([entry, other])
    expect(connection.of('DescribeProducers')).toHaveLength(lookups)
  })

  test.each([
    ['end at the last commit', {}, {}, 0],
    ['go beyond the last commit', {}, { lastSequence: 2 }, 1],
    ['have another epoch than the last commit', { producerEpoch: 2 }, {}, 1],
    ['have another producer id than the last commit', { producerId: 6n }, {}, 1],
    ["are a stranger's", {}, { producerId: 8n }, 0],
    ['have got their marker', {}, { lastSequence: 2, transactionStart: -1n }, 0],
  ])('are aborted only if their outcome is unknown: they %s', async (_, commit, producer, aborts) => {
    const { connection, write, lastCommits } = begin('my-jobs')
    lastCommits.set('my-jobs-1', { ...idAndEpoch, nextSequence: 2, ...commit })
    connection.next('DescribeProducers', producersResponse(producer))
    await write()
    expect(connection.of('EndTxn')).toHaveLength(aborts)
  })

  test.each([
    ['records', [other], []],
    ['offsets', [], [offsets]],
  ])('fail a transaction that already holds %s', async (_, entries, groups) => {
    const { connection, write } = begin('my-jobs')
    await write(entries, groups)
    connection.next('DescribeProducers', producersResponse({}))
    await expect(write()).rejects.toMatchObject({
      reason: { kind: 'failed' },
      message: expect.stringContaining('without a marker'),
    })
  })

  test('fail the transaction if a copy of their abort may still arrive', async () => {
    const { connection, write } = begin('my-jobs')
    connection.next('DescribeProducers', producersResponse({})).next('EndTxn', lost)
    await expect(write()).rejects.toThrow('EndTxn(abort) was lost')
  })

  test('are looked for at each new leader, and nothing is written without a response', async () => {
    const { connection, write } = begin('my-jobs')
    connection.next(
      'Metadata',
      { ...metadataOf([]), topics: [topicOf('my-jobs', -1)] },
      metadataOf(['my-jobs'], otherNode),
    )
    connection.always('DescribeProducers', unreachable)
    await expect(write()).rejects.toMatchObject({
      reason: { kind: 'failed' },
      message: expect.stringContaining("'my-jobs' were not listed: unreachable"),
    })
    expect(connection.of('DescribeProducers').slice(0, 2)).toMatchObject([{ node: otherNode }, { node }])
  })
})
