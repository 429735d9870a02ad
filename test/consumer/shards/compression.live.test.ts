/** Compressed batches on a real broker. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import kafkajs from 'kafkajs'
import { decompressFrame } from 'lz4-napi'
import { compress, uncompress } from 'snappy'
import { expect, test, vi } from 'vitest'
import { ZSTDDecoder } from 'zstddec'
import type { ConsumedMessage } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { Pipeline } from '../../fleet/shards/pipeline.js'
import { aborted } from '../../support/aborted.js'
import { eventually } from '../../support/eventually.js'
import { rounds, tell } from '../../support/form.js'
import { numbers } from '../../support/input-topic.js'
import { describeWithKafka } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'

const { CompressionCodecs, CompressionTypes } = kafkajs

describeWithKafka('a shard', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  // Comes first, because a package that was loaded stays.
  test('names the package that a batch needs, while other shards go on (tulios/kafkajs#254)', async () => {
    vi.doMock('snappy', () => Promise.reject(new Error('not installed')))
    CompressionCodecs[CompressionTypes.Snappy] = () => ({
      compress: ({ buffer }: { buffer: Buffer }) => compress(buffer),
    })
    await using pipeline = await Pipeline.open(cluster().bootstrap, 3)
    await pipeline.write(numbers(3))
    await pipeline.producer.send({
      topic: pipeline.input,
      compression: CompressionTypes.Snappy,
      messages: [{ value: '5', partition: 2 }],
    })
    pipeline.lead()
    await pipeline.warned(/'\/set\/2' threw.*offset 1 of .*\.in-2 .*compressed with snappy.*npm install snappy/)
    await pipeline.write(['3', '4'])
    await eventually(async () => (await pipeline.copied()).length === 5)
    vi.doUnmock('snappy')
    await eventually(async () => (await pipeline.copied()).length > 5)
    expect(await pipeline.copied()).toEqual(numbers(6))
  })

  test.each(['snappy', 'lz4', 'zstd'] as const)('decompresses %s with the function that it is given', async (codec) => {
    await using pipeline = await Pipeline.open(cluster().bootstrap, 1, [{ name: 'compression.type', value: codec }])
    await pipeline.producer.send({ topic: pipeline.input, messages: numbers(300).map((value) => ({ value })) })
    const zstd = new ZSTDDecoder()
    await zstd.init()
    const decoder = vi.fn(
      { snappy: uncompress, lz4: decompressFrame, zstd: (bytes: Buffer) => zstd.decode(bytes, 1_000_000) }[codec],
    )
    await using client = new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap), decoders: { [codec]: decoder } })
    const values: string[] = []
    for await (const { messages } of client.read(pipeline.input, { until: 'end' }))
      values.push(...messages.map(({ value }) => String(value)))
    expect(values).toEqual(numbers(300))
    expect(decoder).toHaveBeenCalled()
  })

  test.concurrent.each(['uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'])(
    'reads batches that the broker stores as %s',
    async (codec) => {
      await using pipeline = await Pipeline.open(cluster().bootstrap, 1, [{ name: 'compression.type', value: codec }])
      const messages = numbers(300).map((key) => ({
        key,
        value: key.repeat(400),
        timestamp: String(Date.now() - Number(key)),
      }))
      await pipeline.producer.send({ topic: pipeline.input, messages })
      const read: ConsumedMessage[] = []
      pipeline.lead(async (shard) => {
        for await (const batch of shard.read(pipeline.input, { groupId: pipeline.groupId }))
          read.push(...batch.messages)
      })
      await eventually(() => read.length > 0)
      expect(read.map(({ key, value, timestamp }) => ({ key: String(key), value: String(value), timestamp }))).toEqual(
        messages,
      )
    },
  )

  test('with slow work holds few decoded messages (confluentinc/librdkafka#2076)', async () => {
    const partitions = 20
    await using pipeline = await Pipeline.open(cluster().bootstrap, partitions)
    const value = Buffer.alloc(1_000_000)
    const messages = Array.from({ length: partitions }, (_, partition) => ({ partition, value }))
    for (let sent = 0; sent < rounds(10, 500); sent++)
      await pipeline.producer.send({ topic: pipeline.input, compression: CompressionTypes.GZIP, messages })
    const before = usedMiB()
    const handled: unknown[] = []
    pipeline.lead(async (shard) => {
      for await (const batch of shard.read(pipeline.input, { groupId: pipeline.groupId })) {
        handled.push(batch)
        await aborted(shard.signal)
      }
    })
    await eventually(() => handled.length === partitions)
    const eachMiB = (usedMiB() - before) / partitions
    tell(`${eachMiB.toFixed(1)} MiB for each partition`)
    expect(eachMiB).toBeLessThan(5)
  })
})

function usedMiB(): number {
  setFlagsFromString('--expose-gc')
  // The second collection waits for the buffers that the first one has freed.
  runInNewContext('gc(); gc()')
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return (heapUsed + arrayBuffers) / 2 ** 20
}
