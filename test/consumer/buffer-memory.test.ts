/** The real memory of the buffers of a loop that is stuck in a backlog of tiny batches. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import snappy from 'snappy'
import { expect, test } from 'vitest'
import type { ApiRequest, ApiResponse } from '../../src/kafka/requests/api-table.js'
import { attributesAt, controlBit, transactionalBit } from '../../src/kafka/wire/bytes/batch-header.js'
import { encodedBatches } from '../../src/kafka/wire/bytes/encoded-batches.js'
import { encodeBatch, sealBatch } from '../../src/kafka/wire/bytes/record-batch.js'
import { interposed } from '../support/interposed.js'
import { clock, cluster, pause, useCluster, watchedClient } from '../support/memory.js'
import { packed } from '../system/hostile-bytes/batches.js'

useCluster()
setFlagsFromString('--expose-gc')
const collect: () => void = runInNewContext('gc')

function usedMebibytes(): number {
  // The second collection waits for the buffers that the first one frees in the background.
  collect()
  collect()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return (heapUsed + arrayBuffers) / 2 ** 20
}

function batch(producerId: bigint, key: Buffer | null, value: Buffer): Buffer {
  const records = [{ key, value, headers: [], timestamp: 5n }]
  return encodeBatch({ producerId, producerEpoch: 0, baseSequence: 0, transactional: producerId >= 0n, records })
}

const data = (producerId = -1n, bytes = 18): Buffer => batch(producerId, null, Buffer.alloc(bytes))

function marker(producerId: bigint, type: number): Buffer {
  const bytes = batch(producerId, Buffer.of(0, 0, 0, type), Buffer.alloc(6))
  bytes.writeInt16BE(controlBit | transactionalBit, attributesAt)
  return sealBatch(bytes)
}

/** Each log repeats its batches for ever. The producer 2 aborts. */
const logs = {
  plain: [data()],
  transactions: [data(1n), marker(1n, 1), data(2n), marker(2n, 0)],
  'two codecs': [data(), packed(data(-1n, 1_500), 'snappy', snappy.compressSync)],
}

function fetched(log: readonly Buffer[], from: number, limit: number, maxRunBytes: number | undefined) {
  const bytes = Buffer.alloc(limit)
  const abortedTransactions = []
  let at = 0
  for (let offset = from; ; offset++) {
    const next = log[offset % log.length] as Buffer
    if (at + next.length > limit) break
    bytes.set(next, at)
    bytes.writeUInt32BE(offset, at + 4)
    at += next.length
    if (next === logs.transactions[2]) abortedTransactions.push({ producerId: 2n, firstOffset: BigInt(offset) })
  }
  const batches = encodedBatches(bytes.subarray(0, at), { abortedTransactions, skipsMarkers: true, maxRunBytes })
  return { batches, highWatermark: 2n ** 31n, lastStableOffset: 2n ** 31n }
}

test.each<[keyof typeof logs, partitions: number, roundTripMs: number, responseBytes?: number]>([
  ['plain', 4, 20],
  ['plain', 32, 1],
  ['transactions', 16, 20],
  ['two codecs', 64, 1],
  // The loop had caught up with a live topic, so each response has one batch.
  ['plain', 8, 1, 100],
])(
  '%s in %i partitions, %i ms away, take at most 80 MiB',
  async (name, count, roundTripMs, responseBytes = 2 ** 30) => {
    cluster.createTopic('in', { partitions: count })
    let fetches = 0
    const kafka = interposed(cluster, async ({ request }, pass) => {
      if (request.api !== 'FetchCommitted') return pass()
      fetches += 1
      const { topics, partitionMaxBytes, maxRunBytes } = request as ApiRequest<'FetchCommitted'>
      await pause(roundTripMs)
      const served = topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(({ partition, offset, maxBytes = partitionMaxBytes }) => ({
          ...{ partition, errorCode: 0, logStartOffset: 0n, abortedTransactions: [] },
          ...fetched(logs[name], Number(offset), Math.min(maxBytes, responseBytes), maxRunBytes),
        })),
      }))
      return { errorCode: 0, topics: served } satisfies ApiResponse<'FetchCommitted'>
    })
    const decoders = { snappy: (bytes: Buffer) => snappy.uncompressSync(bytes) as Buffer }
    const loop = watchedClient({ kafka, decoders }).client.read('in')[Symbol.asyncIterator]()
    // A distant broker's Fetches grow only while the loop runs out of records.
    const warmUp = roundTripMs > 1 && count < 16 ? 4 : 0
    for (let taken = 0; taken < count || fetches < warmUp; taken++) await clock.settle(loop.next())
    for (let seen = 0; seen < fetches; ) {
      seen = fetches
      await clock.advance(500)
    }
    const stuck = usedMebibytes()
    await loop.return?.()
    await clock.advance(500)
    const held = stuck - usedMebibytes()
    expect(held).toBeGreaterThan(4)
    expect(held).toBeLessThan(80)
  },
)
