/** How much a Fetch brings: whole batches within both limits, and the first one of the response whatever its size. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { decodeBatches } from '../../../src/kafka/wire/bytes/record-batch.js'
import { encodeStored } from '../../../src/testing/dev-broker/stored-batch.js'
import { type DevBroker, startDevBroker } from '../../../src/testing/index.js'
import type { StoredBatch } from '../../../src/testing/memory/served.js'
import { WireConnection, WireWriter } from '../../support/wire.js'
import { respond, ScriptedServing } from './scripted-serving.js'

/** Every partition has four of them. */
const batches: readonly StoredBatch[] = [0n, 1n, 2n, 3n].map((offset) => ({
  baseOffset: offset,
  lastOffset: offset,
  partitionLeaderEpoch: 0,
  producerId: -1n,
  producerEpoch: -1,
  baseSequence: -1,
  transactional: false,
  logAppendTime: false,
  baseTimestamp: 5n,
  maxTimestamp: 5n,
  control: undefined,
  records: [{ offset, key: null, value: Buffer.alloc(1_000), headers: [], timestamp: 5n }],
}))
const oneBatch = encodeStored(batches[0] ?? never()).length

let broker: DevBroker<ScriptedServing>

beforeAll(async () => {
  const cluster = new ScriptedServing(({ request }) => {
    if (request.api !== 'Fetch') return respond({ errorCode: 0, apis: [], features: new Map() })
    const position = { highWatermark: 4n, lastStableOffset: 4n, logStartOffset: 0n }
    return respond({
      errorCode: 0,
      topics: request.topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(({ partition }) => ({
          partition,
          errorCode: 0,
          ...position,
          abortedTransactions: [],
          batches,
        })),
      })),
    })
  })
  broker = await startDevBroker({ cluster })
})

afterAll(async () => {
  await broker.close()
})

/** How many batches come of each of three partitions. */
async function counts(maxBytes: number, partitionMaxBytes: number): Promise<readonly number[]> {
  const connection = await WireConnection.open(broker.bootstrap[0] ?? '')
  try {
    const body = new WireWriter().int32(-1).int32(0).int32(1).int32(maxBytes).int8(0)
    body.array(['t'], (topic, name) => {
      topic.string(name).array([0, 1, 2], (one, partition) => one.int32(partition).int64(0n).int32(partitionMaxBytes))
    })
    const reader = await connection.request('Fetch', 4, body.toBuffer())
    reader.int32()
    const [found = []] = reader.array((topic) => {
      topic.string()
      return topic.array((partition) => {
        partition.int32()
        partition.int16()
        partition.int64()
        partition.int64()
        expect(partition.int32()).toBe(-1) // No list of aborted transactions for readers of everything.
        return decodeBatches(partition.bytes(partition.int32())).length
      })
    })
    expect(reader.remaining).toBe(0)
    return found
  } finally {
    connection.close()
  }
}

test.each([
  ['no limit is met', 100, 100, [4, 4, 4]],
  ['a partition is limited', 100, 2, [2, 2, 2]],
  ['the response is limited', 6, 100, [4, 2, 0]],
  ['both are', 5, 2, [2, 2, 1]],
  ['the limits are met exactly', 4, 4, [4, 0, 0]],
  ['the first batch is larger than a partition may bring', 100, 0.5, [1, 0, 0]],
  ['the first batch is larger than the response may be', 0.5, 100, [1, 0, 0]],
] as const)('%s', async (_case, batchesInAll, batchesEach, expected) => {
  expect(await counts(Math.floor(batchesInAll * oneBatch), Math.floor(batchesEach * oneBatch))).toEqual(expected)
})

test('one byte less brings one batch less', async () => {
  expect(await counts(4 * oneBatch - 1, 4 * oneBatch)).toEqual([3, 0, 0])
  expect(await counts(100 * oneBatch, 4 * oneBatch - 1)).toEqual([3, 3, 3])
})

function never(): never {
  throw new Error('there is no batch')
}
