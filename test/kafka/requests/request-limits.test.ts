/** A broker that does not respond to large requests: how its limit is found, kept and obeyed. */
import { describe, expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { plainBatch } from '../../../src/kafka/requests/plain-append.js'
import { produceUntilResponse } from '../../../src/kafka/requests/produce.js'
import { producerEpoch, refusalsOf, Transaction } from '../../../src/kafka/requests/transaction.js'
import { type Failing, lost, unreachable } from '../../support/scripted-connection.js'
import { addResponse, idAndEpoch, node, otherNode, produceResponse, record, role, world } from './support.js'

const timedOut: Failing = { fails: 'timeout', written: true }

function limited(mostBytes: number, failing = lost) {
  const cluster = world()
  const { connection, runtime, requestLimits } = cluster
  const broker = { mostBytes }
  connection.always('Produce', (seen) => {
    const records = seen.request.topics.flatMap(({ partitions }) => partitions.flatMap(({ batch }) => batch.records))
    const bytes = records.reduce((sum, { value }) => sum + (value?.length ?? 0), 0)
    return bytes > broker.mostBytes ? failing : produceResponse(0)(seen)
  })
  return {
    cluster,
    connection,
    runtime,
    requestLimits,
    broker,
    sentOn: (name: string) => connection.of('Produce').filter(({ channel }) => channel === name),
    suspect: async (bytes = 64_000, largestBytes = bytes) => {
      requestLimits.suspect(node, { topic: 'jobs', bytes, largestBytes, timeoutMs: 1_000 })
      await runtime.advance(1)
    },
    produce: (sizes: readonly number[], compression?: 'gzip') => {
      const batches = sizes.map((size, partition) => ({
        topic: 'jobs',
        partition,
        batch: { ...plainBatch([record('x'.repeat(size))]), compression },
      }))
      return runtime.settle(
        produceUntilResponse(cluster, null, batches, { ...cluster.deadline(5), replicationTimeoutMs: 2_000 }),
      )
    },
  }
}

describe('a trial', () => {
  test.each([
    ['closes the connection four times', 50_000, lost, 60_000, 9],
    ['times out twice', 50_000, timedOut, 60_000, 5],
    ['takes a slightly smaller request', 64_000, lost, 64_000, 11],
    ['takes the request now', 70_000, lost, undefined, 4],
    ['takes no small request either', -1, lost, undefined, 1],
    ['never got the request', 50_000, { ...lost, written: false }, undefined, 2],
  ])('blames a size only with proof: the broker %s', async (_, mostBytes, failing, limit, requests) => {
    const { suspect, requestLimits, sentOn } = limited(mostBytes, failing)
    await suspect()
    expect([requestLimits.of(node), requestLimits.of(otherNode)]).toEqual([limit, undefined])
    expect(sentOn('trial')).toHaveLength(requests)
    const partitions = [
      { partition: 2 ** 31 - 1, batch: { producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false } },
    ]
    expect(sentOn('trial')[0]?.request).toMatchObject({
      transactionalId: null,
      topics: [{ topic: 'jobs', partitions }],
    })
  })

  test('is not made for a small request, beside another trial, or for a size that is known to fail', async () => {
    const { suspect, requestLimits, sentOn } = limited(1_000)
    await suspect(16_383)
    requestLimits.suspect(node, { topic: 'jobs', bytes: 64_000, largestBytes: 64_000, timeoutMs: 1_000 })
    await suspect(32_000)
    await suspect()
    expect(sentOn('trial')).toHaveLength(9)
    await suspect(16_384, 8_000)
    expect(requestLimits.of(node)).toBe(16_384)
  })

  test.each([
    ['one quick close', [lost], 0, false],
    ['failed dials', [unreachable, unreachable], 0, false],
    ['two quick closes', [lost, lost], 0, true],
    ['a late close', [lost], 1_000, true],
    ['a timeout', [timedOut], 0, true],
  ])('follows only a suspicious loss: %s', async (_, steps, afterMs, isTried) => {
    const { connection, runtime, produce, sentOn } = limited(100_000)
    for (const step of steps) connection.next('Produce', () => sleep(runtime, afterMs).then(() => step))
    expect(await produce([64_000])).toMatchObject([{ kind: 'appended' }])
    expect(sentOn('trial').length > 0).toBe(isTried)
  })
})

describe('a limit', () => {
  test('is forgotten after a minute in which it changed no request', async () => {
    const { suspect, runtime, produce, requestLimits } = limited(50_000)
    await suspect()
    await runtime.advance(59_000)
    await produce([10])
    expect(requestLimits.of(node)).toBe(60_000)
    await runtime.advance(1_000)
    expect(requestLimits.of(node)).toBeUndefined()
  })

  test('is tried again every 15 s while it is in use, and dropped once the operator has raised it', async () => {
    const { suspect, runtime, produce, sentOn, broker } = limited(50_000)
    await suspect()
    for (let round = 0; round < 9; round++) {
      await runtime.advance(8_000)
      expect(await produce([64_000])).toMatchObject([{ kind: 'refused' }])
    }
    expect(sentOn('trial')).toHaveLength(5 * 9)
    broker.mostBytes = 100_000
    await runtime.advance(8_000)
    await produce([64_000])
    await runtime.advance(1)
    expect(await produce([64_000])).toMatchObject([{ kind: 'appended' }])
  })

  test('divides batches into requests of half its size, and leaves out one that is too large', async () => {
    const { suspect, produce, sentOn } = limited(50_000)
    await suspect()
    const outcomes = await produce([12_000, 64_000, 12_000, 12_000])
    expect(outcomes.map(({ kind }) => kind)).toEqual(['appended', 'refused', 'appended', 'appended'])
    expect(
      sentOn('work').map(({ request }) => request.topics[0]?.partitions.map(({ partition }) => partition)),
    ).toEqual([[0, 2], [3]])
  })

  test('applies to the size after compression', async () => {
    const { suspect, produce, connection, broker } = limited(50_000)
    await suspect()
    broker.mostBytes = 100_000
    Object.assign(connection, { compressedBytes: () => Promise.resolve(100) })
    expect(await produce([64_000], 'gzip')).toMatchObject([{ kind: 'appended' }])
  })

  test('leaves the outcome of the batch that found it unknown, and lets its neighbour through', async () => {
    expect(await limited(50_000).produce([64_000, 10_000])).toMatchObject([
      {
        kind: 'no-response',
        mayBeAppended: true,
        message: expect.stringMatching(/jobs-0 has 64\d+ bytes, and broker 1 .* socket.request.max.bytes/),
      },
      { kind: 'appended' },
    ])
  })

  test('aborts a transaction for good, names the record, and leaves the epoch untainted', async () => {
    const { cluster, connection, suspect } = limited(50_000)
    await suspect()
    connection.always('AddPartitionsToTxn', addResponse(0))
    const epoch = producerEpoch(role, idAndEpoch)
    const entry = { topic: 'jobs', partition: 2, records: [record('a'), record('x'.repeat(64_000))] }
    const cause = { code: 'REFUSED', topic: 'jobs', partition: 2, kafkaCode: 10 }
    const message = expect.stringContaining("'orders' was aborted: Produce to jobs-2")
    expect(await new Transaction(cluster, epoch).send([entry], cluster.deadline(1)).catch(refusalsOf)).toMatchObject([
      { recordIndexes: [1], error: { code: 'TRANSACTION_ABORTED', role, retriable: false, message, cause } },
    ])
    expect(epoch.taint).toBeUndefined()
  })
})
