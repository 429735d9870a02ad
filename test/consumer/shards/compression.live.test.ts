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
import { LiveStage } from '../../fleet/shards/live-stage.js'
import { aborted } from '../../support/aborted.js'
import { eventually } from '../../support/eventually.js'
import { rounds, tell } from '../../support/form.js'
import { numbers } from '../../support/input-topic.js'
import { describeWithKafka } from '../../tools/brokers/suites.js'

const { CompressionCodecs, CompressionTypes } = kafkajs

describeWithKafka('a shard', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  // Comes first, because a package that was loaded stays.
  test('names the package that a batch needs, while other shards go on (tulios/kafkajs#254)', async () => {
    vi.doMock('snappy', () => Promise.reject(new Error('not installed')))
    CompressionCodecs[CompressionTypes.Snappy] = () => ({
      compress: ({ buffer }: { buffer: Buffer }) => compress(buffer),
    })
    await using stage = await LiveStage.open(cluster().bootstrap, 3)
    await stage.write(numbers(3))
    await stage.producer.send({
      topic: stage.input,
      compression: CompressionTypes.Snappy,
      messages: [{ value: '5', partition: 2 }],
    })
    stage.lead()
    await stage.warned(/'\/set\/2' threw.*offset 1 of .*\.in-2 .*compressed with snappy.*npm install snappy/)
    await stage.write(['3', '4'])
    await eventually(async () => (await stage.copied()).length === 5)
    vi.doUnmock('snappy')
    await eventually(async () => (await stage.copied()).length > 5)
    expect(await stage.copied()).toEqual(numbers(6))
  })

  test.each(['snappy', 'lz4', 'zstd'] as const)('decompresses %s with the function that it is given', async (codec) => {
    await using stage = await LiveStage.open(cluster().bootstrap, 1, [{ name: 'compression.type', value: codec }])
    await stage.producer.send({ topic: stage.input, messages: numbers(300).map((value) => ({ value })) })
    const zstd = new ZSTDDecoder()
    await zstd.init()
    const decoder = vi.fn(
      { snappy: uncompress, lz4: decompressFrame, zstd: (bytes: Buffer) => zstd.decode(bytes, 1_000_000) }[codec],
    )
    const kafka = new kafkajs.Kafka({ brokers: [...cluster().bootstrap], logLevel: kafkajs.logLevel.NOTHING })
    await using client = new CoordinationClient({ kafka, decoders: { [codec]: decoder } })
    const values: string[] = []
    for await (const { messages } of client.read(stage.input, { until: 'end' }))
      values.push(...messages.map(({ value }) => String(value)))
    expect(values).toEqual(numbers(300))
    expect(decoder).toHaveBeenCalled()
  })

  test.concurrent.each(['uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'])(
    'reads batches that the broker stores as %s',
    async (codec) => {
      await using stage = await LiveStage.open(cluster().bootstrap, 1, [{ name: 'compression.type', value: codec }])
      const messages = numbers(300).map((key) => ({
        key,
        value: key.repeat(400),
        timestamp: String(Date.now() - Number(key)),
      }))
      await stage.producer.send({ topic: stage.input, messages })
      const read: ConsumedMessage[] = []
      stage.lead(async (shard) => {
        for await (const batch of shard.read(stage.input, { groupId: stage.groupId })) read.push(...batch.messages)
      })
      await eventually(() => read.length > 0)
      expect(read.map(({ key, value, timestamp }) => ({ key: String(key), value: String(value), timestamp }))).toEqual(
        messages,
      )
    },
  )

  test('with slow work holds few decoded messages (confluentinc/librdkafka#2076)', async () => {
    const partitions = 20
    await using stage = await LiveStage.open(cluster().bootstrap, partitions)
    const value = Buffer.alloc(1_000_000)
    const messages = Array.from({ length: partitions }, (_, partition) => ({ partition, value }))
    for (let sent = 0; sent < rounds(10, 500); sent++)
      await stage.producer.send({ topic: stage.input, compression: CompressionTypes.GZIP, messages })
    const before = usedMiB()
    const held: unknown[] = []
    stage.lead(async (shard) => {
      for await (const batch of shard.read(stage.input, { groupId: stage.groupId })) {
        held.push(batch)
        await aborted(shard.signal)
      }
    })
    await eventually(() => held.length === partitions)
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
