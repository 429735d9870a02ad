/** Where a reading begins that does not begin at the oldest message: beside an open transaction, and in an added partition. */
import { expect, onTestFinished, test } from 'vitest'
import { Fleet, type Shard } from '../../src/fleet/index.js'
import { CoordinationClient, type ReadBatch } from '../../src/index.js'
import { Pipeline } from '../fleet/shards/pipeline.js'
import { eventually } from '../support/eventually.js'
import { startJava } from '../support/java.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { warningsTo, withCause } from '../support/logger.js'
import { unmeasuredRuntime } from '../support/unmeasured-runtime.js'

function clientOf({ kafka, warnings }: Pipeline): CoordinationClient {
  const patient = { leaseMs: 120_000, requestTimeoutMs: 30_000, runtime: unmeasuredRuntime }
  const client = new CoordinationClient({ kafka, logger: warningsTo(warnings, withCause), ...patient })
  onTestFinished(() => client.close())
  return client
}

async function valuesOf(batches: AsyncIterable<ReadBatch>): Promise<readonly string[]> {
  const values: string[] = []
  for await (const { messages } of batches) {
    values.push(...messages.map(({ value }) => String(value)))
    if (values.includes('last')) break
  }
  return values
}

describeWithKafka('a late start', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test("beside an open transaction gives what Java's consumer gives", async () => {
    const { bootstrap } = cluster()
    await using pipeline = await Pipeline.open(bootstrap, 1)
    const { input: topic, producer, admin } = pipeline
    const base = Date.now() - 60_000
    const at = (ms: number, value: string) => ({ topic, messages: [{ value, timestamp: String(base + ms) }] })
    await producer.send(at(0, 'old'))
    await producer.send(at(10, 'before'))
    const transaction = await pipeline.transaction('open')
    await transaction.send(at(20, 'first half'))
    await producer.send(at(30, 'beside'))

    const starts = ['latest' as const, base + 5, base + 15, base + 25, base + 35]
    const java = await startJava('test/consumer/LateReader', { bootstrap: bootstrap.join(), topic, starts })
    onTestFinished(async () => void (await java.kill()))
    // A reader with a group commits its start, which shows that it has chosen it.
    const leadership = await clientOf(pipeline).acquire(freshName('reader'))
    const readers = starts.map((from) => ({ groupId: freshName('group'), from }))
    const ours = Promise.all(readers.map((options) => valuesOf(leadership.read(topic, options))))
    for (const { groupId } of readers) await eventually(async () => (await admin.fetchOffsets({ groupId })).length > 0)
    await java.next('placed')

    await transaction.send(at(40, 'second half'))
    await transaction.commit()
    await producer.send(at(50, 'last'))
    const { values } = await java.next('read')
    expect(values).toContainEqual(['first half', 'beside', 'second half', 'last'])
    expect(await ours).toEqual(values)
  })

  test('of shards reads a partition from its start that was added while none ran', async () => {
    await using pipeline = await Pipeline.open(cluster().bootstrap, 1)
    const { input: topic, groupId, admin } = pipeline
    const values: string[] = []
    const work = async (shard: Shard): Promise<void> => {
      for await (const { messages, offsets } of shard.read(topic, { groupId, from: 'latest' })) {
        values.push(...messages.map(({ value }) => String(value)))
        await shard.send([], { offsets })
      }
    }
    await pipeline.write(['old'])
    const first = pipeline.lead(work)
    await eventually(() => pipeline.hasNoLag())
    await first.close()

    await admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] })
    await eventually(async () => (await admin.fetchTopicOffsets(topic)).length === 2)
    const fresh = pipeline.kafka.producer()
    await fresh.connect()
    await fresh.send({ topic, messages: [{ partition: 1, value: 'added' }] })
    await fresh.disconnect()
    const second = clientOf(pipeline)
    const led = new Fleet({ client: second, name: groupId }).lead('set', 2, work)
    await eventually(() => pipeline.hasNoLag())
    await Promise.all([second.close(), led])
    expect(values).toEqual(['added'])
  })
})
