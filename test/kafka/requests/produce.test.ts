/** Produce until a response comes: by leader, byte for byte, and never a word more than the responses allow. */
import { describe, expect, test } from 'vitest'
import { appendPlain } from '../../../src/kafka/requests/plain-append.js'
import type { PartitionBatch, ProduceOutcome } from '../../../src/kafka/requests/produce.js'
import { produceUntilResponse } from '../../../src/kafka/requests/produce.js'
import { lost, unreachable } from '../../support/scripted-connection.js'
import type { World } from './support.js'
import {
  metadataOf,
  node,
  otherNode,
  produceResponse,
  record,
  requestTimeoutMs,
  topicOf,
  watched,
  world,
} from './support.js'

const plain = (topic: string, partition = 0): PartitionBatch => ({
  topic,
  partition,
  batch: { producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false, records: [record('a')] },
})

function produce(
  cluster: World,
  batches: readonly PartitionBatch[],
  deadline: { expiresAt?: number; responsesUntil?: number; signal?: AbortSignal } = {},
) {
  const expiresAt = deadline.expiresAt ?? cluster.runtime.monotonicNow() + 20_000
  return watched(produceUntilResponse(cluster, null, batches, { ...deadline, expiresAt }))
}

const kindsOf = (outcomes: readonly ProduceOutcome[] | undefined): string[] =>
  (outcomes ?? []).map((outcome) => outcome.kind)

describe('producing', () => {
  test('sends one request to each leader, all of them at once', async () => {
    const cluster = world()
    cluster.connection.always('Metadata', ({ request }) => {
      const [topic] = request.topics
      return metadataOf(request.topics, topic === 'here' ? node : otherNode)
    })
    cluster.connection.always('Produce', produceResponse(0))
    const batches = [plain('here', 0), plain('there', 1), plain('here', 2)]
    const produced = produce(cluster, batches)
    await cluster.runtime.advance(1)
    expect(kindsOf(produced.now().value)).toEqual(['appended', 'appended', 'appended'])
    expect(cluster.connection.of('Produce').map((seen) => seen.node)).toEqual([node, otherNode])
  })

  test.each([6, 3, 5, 74, 19, 20, 7, 2, 56])(
    'looks up the leader again after error %d, and retries the same batch',
    async (code) => {
      const cluster = world()
      cluster.connection.next('Metadata', metadataOf(['jobs'], node), metadataOf(['jobs'], otherNode))
      cluster.connection.next('Produce', produceResponse(code), produceResponse(0, 8n))
      const produced = produce(cluster, [plain('jobs')])
      await cluster.runtime.advance(200)
      expect(produced.now().value).toEqual([{ kind: 'appended', baseOffset: 8n }])
      expect(cluster.connection.of('Produce').map((seen) => seen.node)).toEqual([node, otherNode])
      const batches = cluster.connection.of('Produce').map(({ request }) => request.topics[0]?.partitions[0]?.batch)
      expect(batches[0]).toBe(batches[1])
    },
  )

  test('retries only the partitions that failed', async () => {
    const cluster = world()
    cluster.connection.next(
      'Produce',
      ({ request }) => ({
        topics: produceResponse(0)({ request } as never).topics.map(({ topic, partitions }) => ({
          topic,
          partitions: partitions.map((one) => (one.partition === 1 ? { ...one, errorCode: 6 } : one)),
        })),
      }),
      produceResponse(0),
    )
    const produced = produce(cluster, [plain('jobs', 0), plain('jobs', 1)])
    await cluster.runtime.advance(200)
    expect(kindsOf(produced.now().value)).toEqual(['appended', 'appended'])
    expect(
      cluster.connection.of('Produce')[1]?.request.topics[0]?.partitions.map(({ partition }) => partition),
    ).toEqual([1])
  })

  test('to a partition without a leader waits until the deadline, and sends nothing', async () => {
    const cluster = world()
    cluster.connection.always('Metadata', ({ request }) => ({
      ...metadataOf(request.topics),
      topics: request.topics.map((topic) => topicOf(topic, -1)),
    }))
    const produced = produce(cluster, [plain('jobs')], { expiresAt: cluster.runtime.monotonicNow() + 2_000 })
    await cluster.runtime.advance(2_100)
    expect(produced.now().value).toMatchObject([{ kind: 'no-response', mayBeAppended: false }])
    expect(cluster.connection.of('Produce')).toEqual([])
    expect(cluster.connection.of('Metadata').length).toBeLessThan(12)
  })

  test('reports that the batch may have been appended if no response comes by the deadline', async () => {
    const cluster = world()
    cluster.connection.always('Produce', 'silent')
    const produced = produce(cluster, [plain('jobs')], { expiresAt: cluster.runtime.monotonicNow() + 2_500 })
    await cluster.runtime.advance(3_000)
    expect(produced.now().value).toMatchObject([{ kind: 'no-response', mayBeAppended: true }])
  })

  test('waits past the deadline for a response in flight, but does not retry', async () => {
    const cluster = world()
    const { runtime } = cluster
    cluster.connection.next('Produce', async (seen) => {
      await new Promise<void>((resolve) => runtime.setTimer(500, resolve))
      return produceResponse(0, 3n)(seen)
    })
    const expiresAt = runtime.monotonicNow() + 100
    const produced = produce(cluster, [plain('jobs')], { expiresAt, responsesUntil: expiresAt + 5_000 })
    await runtime.advance(600)
    expect(produced.now().value).toEqual([{ kind: 'appended', baseOffset: 3n }])
    cluster.connection.next('Produce', lost)
    const again = produce(cluster, [plain('jobs')], {
      expiresAt: runtime.monotonicNow() + 5,
      responsesUntil: runtime.monotonicNow() + 5_000,
    })
    await runtime.advance(100)
    expect(again.now().value).toMatchObject([{ kind: 'no-response', mayBeAppended: true }])
    expect(cluster.connection.of('Produce')).toHaveLength(2)
  })

  test('stops when its signal aborts, with the outcome as it stands', async () => {
    const cluster = world()
    cluster.connection.always('Produce', unreachable)
    const abort = new AbortController()
    const produced = produce(cluster, [plain('jobs')], { signal: abort.signal })
    await cluster.runtime.advance(100)
    abort.abort()
    await cluster.runtime.advance(1_100)
    expect(produced.now().value).toMatchObject([{ kind: 'no-response', mayBeAppended: false }])
    expect(cluster.runtime.pendingTimers).toBe(0)
  })

  test('gives the broker a replication timeout that is shorter than the request timeout', async () => {
    const cluster = world()
    cluster.connection.always('Produce', produceResponse(0))
    produce(cluster, [plain('jobs')])
    produce(cluster, [plain('jobs')], { expiresAt: cluster.runtime.monotonicNow() + 300 })
    await cluster.runtime.advance(1)
    const waits = cluster.connection
      .of('Produce')
      .map(({ request, options, at }) => [request.timeoutMs, options.expiresAt - at])
    expect(waits).toEqual([
      [0.8 * requestTimeoutMs, requestTimeoutMs],
      [240, 300],
    ])
  })

  test.each([
    [29, 'UNAUTHORIZED'],
    [45, 'TRANSPORT'],
    [9_999, 'TRANSPORT'],
  ])('treats error %d as permanent: %s', async (code, expected) => {
    const cluster = world()
    cluster.connection.always('Produce', produceResponse(code))
    const produced = produce(cluster, [plain('jobs')])
    await cluster.runtime.advance(1)
    expect(produced.now().value).toMatchObject([{ kind: 'permanent', error: { code: expected } }])
  })

  test('rejects at once if authentication fails', async () => {
    const cluster = world()
    cluster.connection.always('Produce', { fails: 'authentication', written: false })
    const produced = produce(cluster, [plain('jobs')])
    await cluster.runtime.advance(1)
    expect(produced.now().error).toMatchObject({ code: 'UNAUTHORIZED' })
  })
})

describe('a plain append', () => {
  const append = (cluster: World) => {
    const targets = [0, 2].map((partition) => ({ topic: 'jobs', partition, records: [record('a')] }))
    return cluster.runtime.settle(appendPlain(cluster, 'a note', targets, cluster.deadline(1)))
  }

  test.each([
    [
      10,
      { code: 'TOPIC', topic: 'jobs' },
      /'jobs' refused a note in partition 2: .*\(10\): bad: very; check the topic/,
    ],
    [29, { code: 'UNAUTHORIZED' }, /Write on topic 'jobs'/],
    [19, { code: 'TRANSPORT', retriable: true }, /jobs-2 timed out: .*NOT_ENOUGH_REPLICAS/],
  ])('reports error %d of its second partition as %j', async (errorCode, fields, text) => {
    const cluster = world()
    const good = { partition: 0, errorCode: 0, baseOffset: 0n, errorMessage: null, recordErrors: [] }
    const bad = {
      ...good,
      partition: 2,
      errorCode,
      errorMessage: 'bad',
      recordErrors: [{ batchIndex: 0, message: 'very' }],
    }
    cluster.connection.always('Produce', { topics: [{ topic: 'jobs', partitions: [good, bad] }] })
    await expect(append(cluster)).rejects.toMatchObject({ ...fields, message: expect.stringMatching(text) })
  })

  test('says why it found no leader', async () => {
    const cluster = world()
    cluster.connection.always('Metadata', unreachable)
    await expect(append(cluster)).rejects.toMatchObject({
      code: 'TRANSPORT',
      message: expect.stringContaining('timed out: unreachable'),
      cause: { kind: 'unreachable' },
    })
    cluster.connection.always('Metadata', { ...metadataOf([]), topics: [topicOf('jobs', -1)] })
    await expect(append(cluster)).rejects.toThrow('its partition has no leader')
  })
})
