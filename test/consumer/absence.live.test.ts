/** `read` and `table` skip nothing on Kafka's own tiered storage and under its own cleaner, with READ alone. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Kafka, type KafkaConfig, logLevel, Partitioners, type Producer } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import type { KafkaCluster } from '../../tools/brokers/cluster.js'
import { eventually } from '../support/eventually.js'
import { isLongForm, rounds, tell, testWhere } from '../support/form.js'
import { startFrameProxy } from '../support/frame-proxy.js'
import { kafkaAt } from '../support/kafkajs.js'
import { warningsTo, withCause } from '../support/logger.js'
import { makeTopics } from '../support/topics.js'
import { segmentsIn } from './segments.js'
import { asReader, describeWithTiers, moveToTier, tieredKinds } from './tiers.js'

function connect(config: KafkaConfig, warnings: string[] = []): CoordinationClient {
  const kafka = new Kafka({ ...config, logLevel: logLevel.NOTHING })
  const client = new CoordinationClient({ kafka, logger: warningsTo(warnings, withCause) })
  onTestFinished(() => client.close())
  return client
}

async function producerFor(
  { bootstrap }: KafkaCluster,
  topic: string,
  numPartitions: number,
  configs: Readonly<Record<string, string>>,
): Promise<Producer> {
  const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }))
  await makeTopics(bootstrap, [{ topic, numPartitions, configEntries }])
  const kafka = kafkaAt(bootstrap)
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  return producer
}

async function keysOf(client: CoordinationClient, topic: string): Promise<string[]> {
  const keys: string[] = []
  for await (const { messages } of client.read(topic, { until: 'end' })) {
    keys.push(...messages.map(({ key }) => String(key)))
  }
  return keys.sort()
}

for (const kind of tieredKinds(100_000)) {
  describeWithTiers('a reader', kind, (cluster, folder) => {
    test('gets all 8,000 records of two remote partitions', async () => {
      const producer = await producerFor(cluster(), 'cold', 2, { 'segment.ms': '1000' })
      const keys = Array.from({ length: 8_000 }, (_, index) => String(index).padStart(4, '0'))
      const begin = Date.now() - 60_000
      // Kafka begins a segment by the timestamps of the records, so each batch gets its own.
      for (let step = 0; step < 8; step++) {
        const timestamp = `${begin + 2_000 * step}`
        const messages = keys
          .slice(1_000 * step, 1_000 * (step + 1))
          .map((key) => ({ key, value: 'x'.repeat(30), timestamp, partition: step % 2 }))
        await producer.send({ topic: 'cold', messages })
      }
      await moveToTier(cluster(), folder, 'cold', [0, 1])
      const config = await asReader(cluster(), ['cold'])
      const read = await keysOf(connect(config), 'cold')
      expect(read.length).toBe(keys.length)
      expect(read).toEqual(keys)
      expect((await connect(config).table('cold')).size).toBe(keys.length)
      // What Kafka 3.7 logs for a remote read that the wait of its Fetch has ended.
      expect(cluster().nodes[0]?.log()).not.toMatch(/ClosedByInterruptException|InterruptedException/)
    })

    test('gets a right table or none if a key is rewritten every 20 ms, and each Fetch is 300 ms late', async () => {
      const eager = { 'cleanup.policy': 'compact', 'segment.ms': '50', 'min.cleanable.dirty.ratio': '0' }
      const producer = await producerFor(cluster(), 'hot', 1, eager)
      let [version, isDone] = [0, false]
      const put = (key: string, value: number) =>
        producer.send({ topic: 'hot', messages: [{ key, value: `${value}` }] })
      await put('cold', 0)
      const writing = (async () => {
        for (; !isDone; await delay(20)) {
          await put('hot', version + 1)
          version += 1
        }
      })()
      const proxy = await startFrameProxy(cluster().bootstrap)
      onTestFinished(() => proxy.close())
      proxy.rule({ api: 'Fetch', times: Number.POSITIVE_INFINITY }, { do: 'delay', ms: 300 })
      const client = connect({ brokers: [...proxy.bootstrap] })
      const calls = rounds(4, 19)
      const startedAt = performance.now()
      let [wrong, refused] = [0, 0]
      try {
        await eventually(() => version > 20)
        for (let call = 0; call < calls; call++) {
          const before = version
          const table = await client.table('hot').catch((error: unknown) => {
            expect(error).toMatchObject({ code: 'TOPIC', setting: 'min.compaction.lag.ms' })
          })
          if (table === undefined) refused += 1
          else if (!table.has('cold') || !(Number(table.get('hot')) >= before)) wrong += 1
        }
      } finally {
        isDone = true
        await writing
      }
      tell(`${calls} tables in ${Math.round(performance.now() - startedAt)} ms, ${refused} refused`)
      expect(wrong).toBe(0)
      // The cleaner may outrun every call above, but not one after the last write.
      const last = await client.table('hot')
      expect([String(last.get('cold')), String(last.get('hot'))]).toEqual(['0', `${version}`])
    })

    testWhere(isLongForm, 'ends behind the last batch of a log whose tail is gone', async () => {
      const producer = await producerFor(cluster(), 'short', 1, { 'cleanup.policy': 'compact' })
      await producer.send({ topic: 'short', messages: [{ key: 'kept', value: 'kept' }] })
      const config = await asReader(cluster(), ['short'])
      const [node] = cluster().nodes
      await node?.stop()
      // What a cleaner before Kafka 4.0 can leave: an empty active segment that begins far behind the last batch.
      writeFileSync(join(folder, 'short-0', `${'9'.padStart(20, '0')}.log`), '')
      await node?.start()
      const warnings: string[] = []
      expect(await keysOf(connect(config, warnings), 'short')).toEqual(['kept'])
      expect(segmentsIn(join(folder, 'short-0'))).toHaveLength(2)
      expect(warnings).toEqual([])
    })
  })
}
