/** Transactions under one token: their order (I11, add before produce), their doubt (I9, unknown outcome), and what each response makes of the epoch. */
import { describe, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import type { ApiResponse } from '../../../src/kafka/requests/api-table.js'
import type { PartitionRecords, ProducerEpoch, TransactionFailure } from '../../../src/kafka/requests/transaction.js'
import { producerEpoch, Transaction } from '../../../src/kafka/requests/transaction.js'
import { lost, unreachable } from '../../support/scripted-connection.js'
import type { World } from './support.js'
import {
  addResponse,
  idAndEpoch,
  offsetCommitResponse,
  produceResponse,
  record,
  requestTimeoutMs,
  role,
  watched,
  world,
} from './support.js'

const deadline = { expiresAt: 31_000 }
const entry: PartitionRecords = { topic: 'jobs', partition: 1, records: [record('a'), record('b')] }
const offsets = {
  consumerGroupId: 'g',
  topics: [{ topic: 'jobs', partitions: [{ partition: 0, offset: 5n, metadata: null }] }],
}

function begin(): World & { epoch: ProducerEpoch; transaction: Transaction } {
  const cluster = world()
  const epoch = producerEpoch(role, idAndEpoch)
  return { ...cluster, epoch, transaction: new Transaction(cluster, epoch) }
}

function reasonOf(error: unknown): unknown {
  return (error as TransactionFailure).reason
}

async function failed(promise: Promise<unknown>): Promise<unknown> {
  return await promise.then(
    () => {
      throw new Error('it succeeded')
    },
    (error: unknown) => error,
  )
}

const sequencesOf = ({ connection }: World): number[] =>
  connection.of('Produce').map(({ request }) => request.topics[0]?.partitions[0]?.batch.baseSequence ?? -1)

describe('the order of requests (I11, add before produce)', () => {
  test('Produce follows a successful AddPartitionsToTxn, and EndTxn comes last', async () => {
    const { connection, transaction } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).next('Produce', produceResponse(0, 100n))
    connection.next('EndTxn', { errorCode: 0 })
    expect(await transaction.send([entry], deadline)).toEqual([[100n, 101n]])
    await transaction.end(true, deadline)
    expect(connection.order).toEqual(['AddPartitionsToTxn', 'Produce', 'EndTxn'])
    expect(connection.of('EndTxn')[0]?.request).toMatchObject({ ...idAndEpoch, transactionalId: role, committed: true })
  })

  test('on error 51, AddPartitionsToTxn is retried eight times at once, then with backoff, and Produce waits', async () => {
    const { connection, runtime, transaction } = begin()
    connection.next('AddPartitionsToTxn', ...Array.from({ length: 15 }, () => addResponse(51)), addResponse(0))
    connection.next('Produce', produceResponse(0))
    const sent = watched(transaction.send([entry], deadline))
    await runtime.advance(100)
    expect(sent.now().state).toBe('fulfilled')
    const at = connection.of('AddPartitionsToTxn').map((seen) => seen.at)
    const atOnce = Array.from({ length: 8 }, () => 0)
    const delays = at.slice(1).map((instant, index) => instant - (at[index] ?? 0))
    expect(delays).toEqual([...atOnce, 1, 1, 2, 5, 10, 20, 20])
    expect(connection.order.lastIndexOf('AddPartitionsToTxn')).toBeLessThan(connection.order.indexOf('Produce'))
  })

  test('a partition is added only once, and counts as added from the first attempt', async () => {
    const { connection, runtime, transaction } = begin()
    connection
      .next('AddPartitionsToTxn', addResponse(51), addResponse(51), addResponse(0))
      .always('Produce', produceResponse(0))
    const startedAt = runtime.monotonicNow()
    const sent = watched(transaction.send([entry], deadline))
    await runtime.advance(10)
    await transaction.send([entry], deadline)
    expect(sent.now().state).toBe('fulfilled')
    expect(connection.of('AddPartitionsToTxn')).toHaveLength(3)
    expect(transaction.enlistedAt('jobs', 1)?.monotonic).toBe(startedAt)
    expect(sequencesOf({ connection } as World)).toEqual([0, 2])
  })

  test('TxnOffsetCommit goes out only after AddOffsetsToTxn succeeded', async () => {
    const { connection, runtime, transaction, epoch } = begin()
    connection.next('AddOffsetsToTxn', { errorCode: 51 }, { errorCode: 0 })
    connection.next('TxnOffsetCommit', offsetCommitResponse(0)).next('EndTxn', { errorCode: 0 })
    const sent = watched(transaction.sendOffsets(offsets, deadline))
    await runtime.advance(5)
    expect(sent.now().state).toBe('fulfilled')
    await transaction.end(true, deadline)
    expect(connection.order).toEqual(['AddOffsetsToTxn', 'AddOffsetsToTxn', 'TxnOffsetCommit', 'EndTxn'])
    expect(epoch.taint).toBeUndefined()
  })

  test('an AddOffsetsToTxn that was refused is followed by no TxnOffsetCommit', async () => {
    const { connection, transaction } = begin()
    connection.next('AddOffsetsToTxn', { errorCode: 30 })
    expect(reasonOf(await failed(transaction.sendOffsets(offsets, deadline)))).toMatchObject({
      kind: 'refused',
      refusals: [{ topic: 'jobs', partition: 0, consumerGroupId: 'g', error: { code: 'UNAUTHORIZED' } }],
    })
    expect(connection.of('TxnOffsetCommit')).toEqual([])
  })

  test('a transaction that sent nothing ends without a request', async () => {
    const { connection, transaction } = begin()
    await transaction.end(true, deadline)
    await transaction.end(false, deadline)
    expect(connection.seen).toEqual([])
  })

  test('a tainted epoch begins no transaction', () => {
    const { epoch, ...cluster } = begin()
    epoch.taint = 'a response was lost'
    expect(() => new Transaction(cluster, epoch)).toThrow('tainted')
  })
})

describe('records and offsets', () => {
  test('are sent concurrently, once the partitions were added', async () => {
    const { connection, transaction, runtime } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).next('AddOffsetsToTxn', { errorCode: 0 })
    connection.next('TxnOffsetCommit', offsetCommitResponse(0)).next('Produce', async (seen) => {
      await sleep(runtime, 100)
      return produceResponse(0, 100n)(seen)
    })
    const written = watched(transaction.write([entry], [offsets], deadline))
    await runtime.advance(50)
    expect(connection.order[0]).toBe('AddPartitionsToTxn')
    expect(connection.order.toSorted()).toEqual(['AddOffsetsToTxn', 'AddPartitionsToTxn', 'Produce', 'TxnOffsetCommit'])
    await runtime.advance(50)
    expect(written.now().value).toEqual([[{ baseOffset: 100n, count: 2 }]])
  })

  test('take three round trips with EndTxn, and no offset overtakes the partitions', async () => {
    const { connection, transaction, runtime } = begin()
    connection.next('AddPartitionsToTxn', (seen) => sleep(runtime, 10).then(() => addResponse(0)(seen)))
    connection.next('AddOffsetsToTxn', { errorCode: 0 }).next('TxnOffsetCommit', offsetCommitResponse(0))
    connection.next('Produce', produceResponse(0))
    watched(transaction.write([entry], [offsets], deadline))
    await runtime.advance(9)
    expect(connection.order).toEqual(['AddPartitionsToTxn', 'AddOffsetsToTxn'])
    await runtime.advance(1)
    expect(connection.order.slice(2).toSorted()).toEqual(['Produce', 'TxnOffsetCommit'])
  })

  test.each([
    ['refused', addResponse(29)],
    ['never sent', unreachable],
  ])('are not sent if the partitions were %s, and the added group is aborted', async (_, step) => {
    const { connection, transaction, runtime } = begin()
    connection.always('AddPartitionsToTxn', step).always('AddOffsetsToTxn', { errorCode: 0 })
    connection.next('EndTxn', { errorCode: 0 })
    const written = watched(transaction.write([entry], [offsets], { expiresAt: runtime.monotonicNow() + 300 }))
    await runtime.advance(400)
    expect(written.now().state).toBe('rejected')
    await transaction.end(false, deadline)
    expect(new Set(connection.order)).toEqual(new Set(['AddPartitionsToTxn', 'AddOffsetsToTxn', 'EndTxn']))
    expect(connection.of('EndTxn')[0]?.request).toMatchObject({ committed: false })
  })

  test('fail with one error that lists the refused records and the refused offsets of every group', async () => {
    const { connection, transaction, runtime } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).always('AddOffsetsToTxn', { errorCode: 0 })
    connection.next('Produce', produceResponse(87)).always('TxnOffsetCommit', offsetCommitResponse(12))
    const written = watched(transaction.write([entry], [offsets, { ...offsets, consumerGroupId: 'h' }], deadline))
    await runtime.advance(5)
    expect(reasonOf(written.now().error)).toMatchObject({
      kind: 'refused',
      refusals: [
        { topic: 'jobs', partition: 1, kafkaCode: 87 },
        { topic: 'jobs', partition: 0, kafkaCode: 12, consumerGroupId: 'g', isPartitionRefused: false },
        { topic: 'jobs', partition: 0, kafkaCode: 12, consumerGroupId: 'h', isPartitionRefused: false },
      ],
    })
  })

  test('fail only after both have settled, and fencing takes precedence over other errors', async () => {
    const { connection, transaction, runtime } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).next('AddOffsetsToTxn', { errorCode: 0 })
    connection.next('Produce', produceResponse(87))
    connection.next('TxnOffsetCommit', async (seen) => {
      await sleep(runtime, 500)
      return offsetCommitResponse(90)(seen)
    })
    const written = watched(transaction.write([entry], [offsets], deadline))
    await runtime.advance(400)
    expect(written.now().state).toBe('pending')
    await runtime.advance(200)
    expect(reasonOf(written.now().error)).toEqual({ kind: 'fenced' })
  })
})

describe('AddPartitionsToTxn', () => {
  test('names the partitions at fault and not those that were not attempted (55)', async () => {
    const { connection, transaction, epoch, runtime } = begin()
    connection.always('AddPartitionsToTxn', {
      topics: [
        { topic: 'jobs', partitions: [{ partition: 1, errorCode: 55 }] },
        {
          topic: 'gone',
          partitions: [
            { partition: 0, errorCode: 3 },
            { partition: 2, errorCode: 29 },
          ],
        },
      ],
    })
    connection.next('EndTxn', { errorCode: 48 })
    const gone = (partition: number): PartitionRecords => ({ topic: 'gone', partition, records: [record('x')] })
    const sent = watched(transaction.send([entry, gone(0), gone(2)], deadline))
    await runtime.advanceUntil(() => sent.now().state !== 'pending', 4_000)
    expect(reasonOf(sent.now().error)).toMatchObject({
      kind: 'refused',
      refusals: [
        { topic: 'gone', partition: 0, kafkaCode: 3 },
        { topic: 'gone', partition: 2, kafkaCode: 29 },
      ],
    })
    expect(connection.of('Produce')).toEqual([])
    expect(transaction.enlistedAt('jobs', 1)).toBeUndefined()
    // The broker began nothing, so 48 to the abort is what is to be expected.
    await transaction.end(false, deadline)
    expect(epoch.taint).toBeUndefined()
  })

  test('is retried on UNKNOWN_TOPIC_OR_PARTITION, and so is TxnOffsetCommit', async () => {
    const { connection, transaction, runtime } = begin()
    connection.next('AddPartitionsToTxn', addResponse(3), addResponse(0)).next('Produce', produceResponse(0))
    connection.next('AddOffsetsToTxn', { errorCode: 0 })
    connection.next('TxnOffsetCommit', offsetCommitResponse(3), offsetCommitResponse(0))
    const sent = watched(transaction.send([entry], deadline).then(() => transaction.sendOffsets(offsets, deadline)))
    await runtime.advance(100)
    expect(sent.now().state).toBe('fulfilled')
  })

  test.each([47, 49, 90])('reports error %d as fenced', async (errorCode) => {
    const { connection, transaction } = begin()
    connection.next('AddPartitionsToTxn', addResponse(errorCode))
    expect(reasonOf(await failed(transaction.send([entry], deadline)))).toEqual({ kind: 'fenced' })
    expect(connection.of('Produce')).toEqual([])
  })

  test('is retried after a lost response, without tainting the epoch', async () => {
    const { connection, runtime, transaction, epoch } = begin()
    connection.next('AddPartitionsToTxn', lost, addResponse(0)).next('Produce', produceResponse(0))
    const sent = watched(transaction.send([entry], deadline))
    await runtime.advance(100)
    expect(sent.now().state).toBe('fulfilled')
    expect(epoch.taint).toBeUndefined()
  })

  test('that was never sent needs no EndTxn', async () => {
    const { connection, runtime, transaction } = begin()
    connection.always('AddPartitionsToTxn', unreachable)
    const sent = watched(transaction.send([entry], { expiresAt: runtime.monotonicNow() + 300 }))
    await runtime.advance(400)
    expect(reasonOf(sent.now().error)).toEqual({ kind: 'failed' })
    await transaction.end(false, deadline)
    expect(connection.of('EndTxn')).toEqual([])
  })

  test('is not sent after the deadline', async () => {
    const { connection, runtime, transaction } = begin()
    const error = await failed(transaction.send([entry], { expiresAt: runtime.monotonicNow() }))
    expect(reasonOf(error)).toEqual({ kind: 'failed' })
    expect(connection.order).toEqual([])
  })
})

describe('Produce (I9, unknown outcome)', () => {
  test('is retried with the same batch after a lost response or a timeout, and success leaves the epoch untainted', async () => {
    const { connection, runtime, transaction, epoch } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).next('Produce', lost, 'silent', produceResponse(0, 40n))
    const sent = watched(transaction.send([entry], deadline))
    await runtime.advance(2 * requestTimeoutMs)
    expect(sent.now()).toEqual({ state: 'fulfilled', value: [[40n, 41n]] })
    const batches = connection.of('Produce').map(({ request }) => request.topics[0]?.partitions[0]?.batch)
    expect(batches).toHaveLength(3)
    expect(new Set(batches).size).toBe(1)
    expect(epoch.taint).toBeUndefined()
  })

  test('that gets no response taints the epoch, and its sequence numbers are not reused', async () => {
    const { connection, runtime, transaction, epoch } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).always('Produce', 'silent')
    const sent = watched(transaction.send([entry], { expiresAt: runtime.monotonicNow() + 1_500 }))
    await runtime.advance(2_000)
    expect(reasonOf(sent.now().error)).toEqual({ kind: 'failed' })
    expect(epoch.taint).toContain('never answered')
    expect(epoch.sequences.get('jobs-1')).toBe(2)
  })

  test('that was never sent frees its sequence numbers and does not taint the epoch', async () => {
    const { connection, runtime, transaction, epoch } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).always('Produce', unreachable)
    const sent = watched(transaction.send([entry], { expiresAt: runtime.monotonicNow() + 500 }))
    await runtime.advance(600)
    expect(reasonOf(sent.now().error)).toEqual({ kind: 'failed' })
    expect(epoch.taint).toBeUndefined()
    expect(epoch.sequences.get('jobs-1')).toBe(0)
  })

  test('is not sent after the deadline: the send fails, but the epoch is not tainted', async () => {
    const { connection, runtime, transaction, epoch } = begin()
    const shortly = { expiresAt: runtime.monotonicNow() + 500 }
    connection.next('AddPartitionsToTxn', addResponse(0)).next('Produce', produceResponse(0))
    await transaction.send([entry], shortly)
    runtime.leap(600)
    const sent = watched(transaction.send([entry], shortly))
    await runtime.advance(100)
    expect(reasonOf(sent.now().error)).toEqual({ kind: 'failed' })
    expect(connection.of('Produce')).toHaveLength(1)
    expect(connection.resets).toEqual([])
    expect(epoch.taint).toBeUndefined()
    expect(epoch.sequences.get('jobs-1')).toBe(2)
  })

  test('that is refused frees its sequence numbers and names the records at fault', async () => {
    const { connection, transaction, epoch } = begin()
    connection
      .next('AddPartitionsToTxn', addResponse(0))
      .next('Produce', produceResponse(87, -1n, [1]), produceResponse(0))
    const error = await failed(transaction.send([entry], deadline))
    expect(reasonOf(error)).toMatchObject({ kind: 'refused', refusals: [{ kafkaCode: 87, recordIndexes: [1] }] })
    expect(epoch.taint).toBeUndefined()
    await transaction.send([entry], deadline)
    expect(sequencesOf({ connection } as World)).toEqual([0, 0])
  })

  test('that is refused after a lost response taints the epoch', async () => {
    const { connection, runtime, transaction, epoch } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).next('Produce', lost, produceResponse(10))
    const sent = watched(transaction.send([entry], deadline))
    await runtime.advance(500)
    expect(reasonOf(sent.now().error)).toMatchObject({ kind: 'refused' })
    expect(epoch.taint).toContain('lost')
  })

  test('fails and taints the epoch on a duplicate with an unknown offset (error 46)', async () => {
    const { connection, transaction, epoch } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).next('Produce', produceResponse(46))
    expect(reasonOf(await failed(transaction.send([entry], deadline)))).toEqual({ kind: 'failed' })
    expect(epoch.taint).toBeDefined()
  })

  test.each([47, 49, 90])('reports error %d as fenced', async (errorCode) => {
    const { connection, transaction } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).next('Produce', produceResponse(errorCode))
    expect(reasonOf(await failed(transaction.send([entry], deadline)))).toEqual({ kind: 'fenced' })
  })

  test('sends AddPartitionsToTxn again after error 48, and reports fencing if that gets error 90', async () => {
    const { connection, transaction } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0), addResponse(90)).next('Produce', produceResponse(48))
    expect(reasonOf(await failed(transaction.send([entry], deadline)))).toEqual({ kind: 'fenced' })
    expect(connection.order).toEqual(['AddPartitionsToTxn', 'Produce', 'AddPartitionsToTxn'])
  })

  test('is retried with the same batch after error 48 if AddPartitionsToTxn then succeeds', async () => {
    const { connection, transaction, epoch } = begin()
    connection.always('AddPartitionsToTxn', addResponse(0)).next('Produce', produceResponse(48), produceResponse(0, 9n))
    expect(await transaction.send([entry], deadline)).toEqual([[9n, 10n]])
    const batches = connection.of('Produce').map(({ request }) => request.topics[0]?.partitions[0]?.batch)
    expect(new Set(batches).size).toBe(1)
    expect(epoch.taint).toBeUndefined()
  })

  test('fails and taints the epoch on a second error 48', async () => {
    const { connection, transaction, epoch } = begin()
    connection.always('AddPartitionsToTxn', addResponse(0)).always('Produce', produceResponse(48))
    expect(reasonOf(await failed(transaction.send([entry], deadline)))).toEqual({ kind: 'failed' })
    expect(connection.of('Produce')).toHaveLength(2)
    expect(epoch.taint).toBeDefined()
  })

  test('taints the epoch if one partition gets no response and another gets error 48', async () => {
    const { connection, runtime, transaction, epoch } = begin()
    const other = { topic: 'jobs', partition: 2, records: [record('c')] }
    connection.always('AddPartitionsToTxn', addResponse(0))
    // One leader, one request: partition 1 gets error 48, partition 2 is left out for ever.
    connection.always('Produce', ({ request }) => ({
      topics: produceResponse(48)({ request } as never).topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.filter(({ partition }) => partition === 1),
      })),
    }))
    const sent = watched(transaction.send([entry, other], { expiresAt: runtime.monotonicNow() + 800 }))
    await runtime.advance(1_500)
    expect(reasonOf(sent.now().error)).toEqual({ kind: 'failed' })
    expect(epoch.taint).toBeDefined()
  })

  test('goes in one request to each leader, with all its partitions', async () => {
    const { connection, transaction } = begin()
    connection.next('AddPartitionsToTxn', addResponse(0)).next('Produce', produceResponse(0))
    const at = (partition: number): PartitionRecords => ({ topic: 'jobs', partition, records: [record('x')] })
    await transaction.send([at(0), at(1), at(3)], deadline)
    expect(connection.of('Produce')).toHaveLength(1)
    expect(connection.of('Produce')[0]?.request.topics[0]?.partitions.map(({ partition }) => partition)).toEqual([
      0, 1, 3,
    ])
  })

  test('splits records that exceed one batch, in order and with consecutive sequence numbers', async () => {
    const { connection, transaction } = begin()
    let base = 0n
    connection.next('AddPartitionsToTxn', addResponse(0)).always('Produce', (seen) => {
      const response = produceResponse(0, base)(seen)
      base += BigInt(seen.request.topics[0]?.partitions[0]?.batch.records.length ?? 0)
      return response
    })
    const records = Array.from({ length: 5 }, (_, index) => record(String(index).repeat(400_000)))
    expect(await transaction.send([{ ...entry, records }], deadline)).toEqual([[0n, 1n, 2n, 3n, 4n]])
    expect(sequencesOf({ connection } as World)).toEqual([0, 2, 4])
  })
})

describe('a write that may still arrive (I9, unknown outcome)', () => {
  const lookup = (producerEpoch: number, state = 'Ongoing'): ApiResponse<'DescribeTransactions'> => ({
    transactions: [
      {
        errorCode: 0,
        transactionalId: role,
        state,
        timeoutMs: 1,
        startTimeMs: 0n,
        ...idAndEpoch,
        producerEpoch,
        topics: [],
      },
    ],
  })

  async function withoutResponse(): Promise<ReturnType<typeof begin>> {
    const begun = begin()
    begun.connection.next('AddPartitionsToTxn', addResponse(0)).always('Produce', lost)
    const sent = watched(begun.transaction.send([entry], { expiresAt: begun.runtime.monotonicNow() + 3_000 }))
    await begun.runtime.advance(5_000)
    expect(sent.now().state).toBe('rejected')
    return begun
  }

  test('is aborted by one conditional epoch bump, and not by EndTxn even if that bump is lost', async () => {
    const { connection, runtime, transaction } = await withoutResponse()
    connection.always('DescribeTransactions', lookup(idAndEpoch.producerEpoch)).always('InitProducerId', lost)
    const ended = watched(transaction.end(false, deadline))
    await runtime.advance(10_000)
    expect(ended.now().state).toBe('fulfilled')
    expect(connection.of('InitProducerId').map(({ request }) => request)).toMatchObject([idAndEpoch])
    expect(connection.of('EndTxn')).toEqual([])
  })

  test("causes no epoch bump after a takeover, which would abort the successor's transaction", async () => {
    const { connection, transaction } = await withoutResponse()
    connection.next('DescribeTransactions', lookup(idAndEpoch.producerEpoch + 2))
    expect(reasonOf(await failed(transaction.end(false, deadline)))).toEqual({ kind: 'fenced' })
    expect(connection.of('InitProducerId')).toEqual([])
  })

  test.each([
    ['was not sent', { fails: 'not-idle', written: false }],
    ['was refused by a former coordinator', { errorCode: 16, producerId: -1n, producerEpoch: -1 }],
  ] as const)('is aborted after another lookup if the epoch bump %s', async (_, first) => {
    const { connection, runtime, transaction } = await withoutResponse()
    connection.always('DescribeTransactions', lookup(idAndEpoch.producerEpoch))
    connection.next('InitProducerId', first, { errorCode: 51, producerId: -1n, producerEpoch: -1 })
    const ended = watched(transaction.end(false, deadline))
    await runtime.advance(10_000)
    expect(ended.now().state).toBe('fulfilled')
    expect(connection.order.slice(-3)).toEqual(['InitProducerId', 'DescribeTransactions', 'InitProducerId'])
  })

  test('does not mistake the epoch that its own refused bump has raised for a takeover', async () => {
    const { connection, runtime, transaction } = await withoutResponse()
    connection.next(
      'DescribeTransactions',
      lookup(idAndEpoch.producerEpoch),
      lookup(idAndEpoch.producerEpoch + 1, 'CompleteAbort'),
    )
    connection.next('InitProducerId', { errorCode: 16, producerId: -1n, producerEpoch: -1 })
    const ended = watched(transaction.end(false, deadline))
    await runtime.advance(10_000)
    expect(ended.now().state).toBe('fulfilled')
    expect(connection.of('InitProducerId')).toHaveLength(1)
  })

  test('causes no epoch bump if a takeover happens during a slow lookup', async () => {
    const { connection, runtime, transaction } = await withoutResponse()
    const slow = () => sleep(runtime, 900).then(() => lookup(idAndEpoch.producerEpoch))
    connection.next('DescribeTransactions', slow, lookup(idAndEpoch.producerEpoch + 2))
    connection.always('InitProducerId', { errorCode: 51, producerId: -1n, producerEpoch: -1 })
    const ended = failed(transaction.end(false, deadline)).catch(() => undefined)
    await runtime.advance(10_000)
    expect(connection.of('InitProducerId')).toEqual([])
    expect(reasonOf(await ended)).toEqual({ kind: 'fenced' })
  })

  test('is aborted even if every lookup is slow', async () => {
    const { connection, runtime, transaction } = await withoutResponse()
    connection.always('DescribeTransactions', () => sleep(runtime, 900).then(() => lookup(idAndEpoch.producerEpoch)))
    connection.always('InitProducerId', { errorCode: 51, producerId: -1n, producerEpoch: -1 })
    const ended = watched(transaction.end(false, deadline))
    await runtime.advance(10_000)
    expect(ended.now().state).toBe('fulfilled')
    expect(connection.of('InitProducerId')).toHaveLength(1)
  })

  test('does not fail a successful commit, even if its groups cannot be fenced afterwards', async () => {
    const { connection, runtime, transaction } = begin()
    connection.next('AddOffsetsToTxn', { errorCode: 0 }).next('TxnOffsetCommit', lost, offsetCommitResponse(0))
    connection.next('EndTxn', { errorCode: 0 }).always('DescribeTransactions', lost)
    const ended = watched(transaction.sendOffsets(offsets, deadline).then(() => transaction.end(true, deadline)))
    await runtime.advance(10_000)
    expect(connection.of('DescribeTransactions')).not.toEqual([])
    expect(ended.now().state).toBe('fulfilled')
  })
})

describe('EndTxn (I9, unknown outcome)', () => {
  async function sent(): Promise<ReturnType<typeof begin>> {
    const begun = begin()
    begun.connection.next('AddPartitionsToTxn', addResponse(0)).next('Produce', produceResponse(0))
    await begun.transaction.send([entry], deadline)
    return begun
  }

  test('succeeds on a retry after a lost response, and taints the epoch', async () => {
    const { connection, runtime, transaction, epoch } = await sent()
    connection.next('EndTxn', lost, { errorCode: 0 })
    const ended = watched(transaction.end(true, deadline))
    await runtime.advance(500)
    expect(ended.now().state).toBe('fulfilled')
    expect(epoch.taint).toContain('lost')
  })

  test('that gets no response reports commit-unknown, not a failure', async () => {
    const { connection, runtime, transaction, epoch } = await sent()
    connection.always('EndTxn', 'silent')
    const ended = watched(transaction.end(true, { expiresAt: runtime.monotonicNow() + 2_500 }))
    await runtime.advance(3_000)
    expect(reasonOf(ended.now().error)).toEqual({ kind: 'commit-unknown' })
    expect(epoch.taint).toBeDefined()
  })

  test.each([47, 90, 49, 48])('reports commit-unknown on error %d after a lost response', async (errorCode) => {
    const { connection, runtime, transaction, epoch } = await sent()
    connection.next('EndTxn', lost, { errorCode })
    const ended = watched(transaction.end(true, deadline))
    await runtime.advance(500)
    expect(reasonOf(ended.now().error)).toEqual({ kind: 'commit-unknown' })
    expect(epoch.taint).toBeDefined()
  })

  test.each([15, 16])(
    'reports commit-unknown on error %d and then 90, because the first attempt may have been applied',
    async (errorCode) => {
      const { connection, runtime, transaction } = await sent()
      connection.next('EndTxn', { errorCode }, { errorCode: 90 })
      const ended = watched(transaction.end(true, deadline))
      await runtime.advance(500)
      expect(reasonOf(ended.now().error)).toEqual({ kind: 'commit-unknown' })
    },
  )

  test.each(['authentication', 'unsupported'] as const)(
    'reports commit-unknown and taints the epoch if a lost response is followed by a permanent failure (%s)',
    async (fails) => {
      const { connection, runtime, transaction, epoch } = await sent()
      connection.next('EndTxn', lost).always('EndTxn', { fails, written: false })
      const ended = watched(transaction.end(true, deadline))
      await runtime.advance(500)
      expect(reasonOf(ended.now().error)).toEqual({ kind: 'commit-unknown' })
      expect(epoch.taint).toBeDefined()
    },
  )

  test('reports commit-unknown and taints the epoch if a lost response is followed by a denied FindCoordinator', async () => {
    const { connection, runtime, transaction, epoch } = await sent()
    connection.next('EndTxn', lost)
    connection.always('FindCoordinator', { errorCode: 53, errorMessage: null, node: { id: -1, host: '', port: -1 } })
    const ended = watched(transaction.end(true, deadline))
    await runtime.advance(500)
    expect(reasonOf(ended.now().error)).toEqual({ kind: 'commit-unknown' })
    expect(epoch.taint).toBeDefined()
  })

  test.each([47, 90, 49])('reports error %d on the first attempt as fenced', async (errorCode) => {
    const { connection, transaction } = await sent()
    connection.next('EndTxn', { errorCode })
    expect(reasonOf(await failed(transaction.end(true, deadline)))).toEqual({ kind: 'fenced' })
  })

  test('that was never sent reports a failure, not commit-unknown', async () => {
    const { connection, runtime, transaction, epoch } = await sent()
    connection.always('EndTxn', unreachable)
    const ended = watched(transaction.end(true, { expiresAt: runtime.monotonicNow() + 500 }))
    await runtime.advance(600)
    expect(reasonOf(ended.now().error)).toEqual({ kind: 'failed' })
    expect(epoch.taint).toBeUndefined()
  })

  test('taints the epoch and is not retried if an abort gets error 48', async () => {
    const { connection, transaction, epoch } = await sent()
    connection.next('EndTxn', { errorCode: 48 })
    await transaction.end(false, deadline)
    expect(epoch.taint).toContain('(48)')
    expect(connection.of('EndTxn')).toHaveLength(1)
  })

  test('taints the epoch if the abort of a transaction with only offsets gets error 48', async () => {
    const { connection, transaction, epoch } = begin()
    connection.next('AddOffsetsToTxn', { errorCode: 0 }).next('TxnOffsetCommit', offsetCommitResponse(0))
    connection.next('EndTxn', { errorCode: 48 })
    await transaction.sendOffsets(offsets, deadline)
    await transaction.end(false, deadline)
    expect(epoch.taint).toContain('(48)')
  })

  test('is retried on error 51, and looks up the coordinator again on error 16', async () => {
    const { connection, runtime, transaction, epoch } = await sent()
    const found = connection.of('FindCoordinator').length
    connection.next('EndTxn', { errorCode: 51 }, { errorCode: 16 }, { errorCode: 51 }, { errorCode: 0 })
    const ended = watched(transaction.end(true, deadline))
    await runtime.advance(500)
    expect(ended.now().state).toBe('fulfilled')
    expect(connection.of('EndTxn')).toHaveLength(4)
    expect(connection.of('FindCoordinator')).toHaveLength(found + 1)
    expect(epoch.taint).toBeUndefined()
  })
})

describe('TxnOffsetCommit (I9, unknown outcome)', () => {
  test('that was never sent, because AddOffsetsToTxn timed out, sets additionLost and does not taint the epoch', async () => {
    const { connection, runtime, transaction, epoch } = begin()
    connection.always('AddOffsetsToTxn', 'silent')
    const committed = watched(transaction.sendOffsets(offsets, { expiresAt: runtime.monotonicNow() + 2_500 }))
    await runtime.advance(3_000)
    expect(committed.now().state).toBe('rejected')
    expect(epoch).toMatchObject({ taint: undefined, additionLost: true })
  })

  test.each([
    ['that succeeds only on a retry', [lost, offsetCommitResponse(0)], 'fulfilled'],
    ['that gets no response', ['silent', 'silent', 'silent', 'silent'], 'rejected'],
    [
      'that is lost, and whose retry fails to authenticate,',
      [lost, { fails: 'authentication', written: false }],
      'rejected',
    ],
  ] as const)('%s taints the epoch', async (_name, steps, state) => {
    const { connection, runtime, transaction, epoch } = begin()
    connection.next('AddOffsetsToTxn', { errorCode: 0 }).next('TxnOffsetCommit', ...steps)
    const committed = watched(transaction.sendOffsets(offsets, { expiresAt: runtime.monotonicNow() + 2_500 }))
    await runtime.advance(3_000)
    expect(committed.now().state).toBe(state)
    expect(epoch.taint).toContain('TxnOffsetCommit')
  })

  test('names the partition that was refused', async () => {
    const { connection, transaction, epoch } = begin()
    connection.next('AddOffsetsToTxn', { errorCode: 0 }).next('TxnOffsetCommit', offsetCommitResponse(12))
    const error = await failed(transaction.sendOffsets(offsets, deadline))
    expect(reasonOf(error)).toMatchObject({
      kind: 'refused',
      refusals: [{ topic: 'jobs', partition: 0, kafkaCode: 12 }],
    })
    expect(epoch.taint).toBeUndefined()
  })

  test('reports error 90 as fenced', async () => {
    const { connection, transaction } = begin()
    connection.next('AddOffsetsToTxn', { errorCode: 0 }).next('TxnOffsetCommit', offsetCommitResponse(90))
    expect(reasonOf(await failed(transaction.sendOffsets(offsets, deadline)))).toEqual({ kind: 'fenced' })
  })

  test('looks up the group coordinator by the group id', async () => {
    const { connection, transaction } = begin()
    connection.next('AddOffsetsToTxn', { errorCode: 0 }).next('TxnOffsetCommit', offsetCommitResponse(0))
    await transaction.sendOffsets(offsets, deadline)
    expect(connection.of('FindCoordinator').map(({ request }) => [request.keyType, request.key])).toEqual([
      ['transaction', role],
      ['group', 'g'],
    ])
  })
})

test('a batch that was prepared but never sent consumes no sequence number', async () => {
  const cluster = begin()
  const { connection, epoch, transaction } = cluster
  connection.next('AddPartitionsToTxn', addResponse(29), addResponse(0)).next('Produce', produceResponse(0))
  await failed(transaction.send([entry], deadline))
  await new Transaction(cluster, epoch).send([entry], deadline)
  expect(sequencesOf(cluster)).toEqual([0])
})
