/** A shard neither repeats nor skips messages in silence when its group, its topic or its log changes. */

import { readdirSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { deferred } from '../../src/base/deferred.js'
import { Pipeline } from '../fleet/shards/pipeline.js'
import { eventually } from '../support/eventually.js'
import { testWhere } from '../support/form.js'
import { numbers } from '../support/input-topic.js'
import { startJava } from '../support/java.js'
import { describeWithKafka } from '../support/kafka-suites.js'
import { kafkaHas } from '../support/kinds.js'
import { reorderReplicas } from '../support/placement.js'
import { deleteTopics, makeTopics } from '../support/topics.js'
import { describeWithDisk } from './disk-suites.js'
import { segmentsIn } from './segments.js'

/** Runs a member until the group has reached the end of the input and the output has `count` records or more. */
async function copyAll(pipeline: Pipeline, count: number): Promise<readonly string[]> {
  const client = pipeline.lead()
  await eventually(() => pipeline.hasNoLag())
  await client.close()
  await eventually(async () => (await pipeline.copied()).length >= count)
  return await pipeline.copied()
}

async function offsetOf({ admin, groupId, input }: Pipeline): Promise<string | undefined> {
  const [stored] = await admin.fetchOffsets({ groupId, topics: [input] })
  return stored?.partitions[0]?.offset
}

const warningsLike = (pipeline: Pipeline, pattern: RegExp): readonly string[] =>
  pipeline.warnings.filter((one) => pattern.test(one))

const replay = /has lost offsets.*--reset-offsets/

describeWithKafka('a shard', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('goes on where it was after its group was deleted, and obeys a later reset', async () => {
    await using pipeline = await Pipeline.open(cluster().bootstrap, 1)
    const { admin, groupId, input } = pipeline
    await pipeline.write(numbers(100))
    await copyAll(pipeline, 100)
    await admin.deleteGroups([groupId])
    expect(await offsetOf(pipeline)).toBe('-1')
    expect(warningsLike(pipeline, replay)).toEqual([])

    await pipeline.write(numbers(10, 100))
    expect(await copyAll(pipeline, 110)).toEqual(numbers(110))
    expect(warningsLike(pipeline, replay), pipeline.warnings.join('\n')).toHaveLength(1)

    await admin.setOffsets({ groupId, topic: input, partitions: [{ partition: 0, offset: '108' }] })
    expect(await copyAll(pipeline, 112)).toEqual([...numbers(108), '108', '108', '109', '109'])
  })

  const hasProtocol = kafkaHas('group.protocol=consumer (KIP-848)', '4.0')

  testWhere(hasProtocol, 'waits while a consumer with group.protocol=consumer is in its group', async () => {
    const { bootstrap } = cluster()
    await using pipeline = await Pipeline.open(bootstrap, 1)
    const setup = { bootstrap: bootstrap.join(), groupId: pipeline.groupId, topic: pipeline.input }
    const consumer = await startJava('test/consumer/GroupMember', setup)
    const consumed = (value: string) => consumer.nextWhere((event) => event.value === value, value)
    try {
      await pipeline.write(numbers(5))
      await consumed('4')
      let batches = 0
      pipeline.lead(async (shard) => {
        for await (const { messages, offsets } of shard.read(pipeline.input, { groupId: pipeline.groupId })) {
          batches += 1
          await shard.send({ topic: pipeline.output, messages }, { offsets })
        }
      })
      await pipeline.warned(/other consumers are active in the group/)
      await pipeline.write(numbers(5, 5))
      await consumed('9')
      expect(batches).toBe(0)
      consumer.send({})
      expect(await consumer.ended).toMatchObject({ code: 0 })
    } finally {
      await consumer.kill()
    }
    await pipeline.write(numbers(5, 10))
    await eventually(async () => (await pipeline.copied()).includes('14'))
    expect(await pipeline.copied()).toEqual(numbers(5, 10))
  })

  test('reads a topic from its start that was made again while the loop handled its first batch', async () => {
    const { bootstrap } = cluster()
    await using pipeline = await Pipeline.open(bootstrap, 1)
    const { groupId, input, output } = pipeline
    const writeLarge = async (values: readonly string[]): Promise<void> => {
      const producer = pipeline.kafka.producer()
      await producer.connect()
      for (let first = 0; first < values.length; first += 20) {
        await pipeline.write(
          values.slice(first, first + 20).map((value) => value.padEnd(10_000)),
          producer,
        )
      }
      await producer.disconnect()
    }
    await writeLarge(numbers(400))
    const [handling, released] = [deferred<void>(), deferred<void>()]
    pipeline.lead(async (shard) => {
      for await (const { messages, offsets } of shard.read(input, { groupId })) {
        handling.resolve()
        await released.promise
        await shard.send(
          { topic: output, messages: messages.map(({ value }) => ({ value: String(value).trim() })) },
          { offsets },
        )
      }
    })
    try {
      await handling.promise
      await deleteTopics(bootstrap, [input])
      await eventually(async () => !(await pipeline.admin.listTopics()).includes(input))
      await makeTopics(bootstrap, [{ topic: input, numPartitions: 1 }])
      await writeLarge(numbers(500, 1_000))
    } finally {
      released.resolve()
    }
    await eventually(async () => (await pipeline.copied()).includes('1499'))
    expect((await pipeline.copied()).filter((value) => Number(value) >= 1_000)).toEqual(numbers(500, 1_000))
    expect(warningsLike(pipeline, /the topic was recreated/), pipeline.warnings.join('\n')).not.toEqual([])
  })
})

/** A minute is the least that Kafka takes. */
const shortRetention = { 'offsets.retention.minutes': '1', 'offsets.retention.check.interval.ms': '1000' }

describeWithDisk('a shard that was down', shortRetention, (cluster, folder) => {
  // Both tests mostly wait, and a restart of the broker does not delay the expiry.
  const restarted = deferred<void>()
  const stopped = deferred<void>()

  test.concurrent('repeats nothing after its offset has expired', async () => {
    await using pipeline = await Pipeline.open(cluster().bootstrap, 1)
    await pipeline.write(numbers(100))
    await copyAll(pipeline, 100).finally(stopped.resolve)
    await restarted.promise
    await eventually(async () => (await offsetOf(pipeline)) === '-1')
    await pipeline.write(numbers(10, 100))
    expect(await copyAll(pipeline, 110)).toEqual(numbers(110))
    expect(warningsLike(pipeline, replay), pipeline.warnings.join('\n')).toHaveLength(1)
  })

  test.concurrent('goes on at the cut of a log that has grown again under a new leader epoch', async () => {
    await using pipeline = await Pipeline.open(cluster().bootstrap, 1)
    const partition = join(folder, `${pipeline.input}-0`)
    try {
      await pipeline.write(numbers(60))
      const [segment = ''] = segmentsIn(partition)
      const { size } = statSync(join(partition, segment))
      await pipeline.write(numbers(50, 60))
      await copyAll(pipeline, 110)
      await stopped.promise

      await cluster().nodes[0]?.stop()
      truncateSync(join(partition, segment), size)
      for (const name of readdirSync(partition)) if (/index$|snapshot$/.test(name)) rmSync(join(partition, name))
      await cluster().nodes[0]?.start()
    } finally {
      restarted.resolve()
    }
    if (cluster().kind.zooKeeper) {
      // The restart of an only broker keeps its leader epochs there. A reassignment raises them.
      await reorderReplicas(cluster().bootstrap, pipeline.input, 1, () => [1])
      await eventually(async () =>
        /^[1-9]\d* 60$/m.test(readFileSync(join(partition, 'leader-epoch-checkpoint'), 'utf8')),
      )
    }
    // The pipeline's idempotent producer would go on with a sequence number that was cut off.
    const producer = pipeline.kafka.producer()
    await producer.connect()
    await pipeline.write(numbers(70, 1_000), producer)
    await producer.disconnect()
    expect(await pipeline.admin.fetchTopicOffsets(pipeline.input)).toMatchObject([{ high: '130' }])

    expect(await copyAll(pipeline, 130)).toEqual([...numbers(110), ...numbers(70, 1_000)])
    expect(
      warningsLike(pipeline, /a leader change truncated the partition.*continues at 60/),
      pipeline.warnings.join('\n'),
    ).toHaveLength(1)
  })
})
