/** Shards beside stock kafkajs, on the dev broker and on real brokers. `test/project/examples/billing` kills and freezes processes. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Shard } from '../../../src/fleet/index.js'
import { type DevBroker, startDevBroker } from '../../../src/testing/index.js'
import { aborted } from '../../support/aborted.js'
import { consumerGroups } from '../../support/consumer-groups.js'
import { eventually } from '../../support/eventually.js'
import { isLongForm, rounds, tell, testWhere } from '../../support/form.js'
import { numbers } from '../../support/input-topic.js'
import { describeWithKafka, describeWithOwnKafka } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { Pipeline, underLoad } from './pipeline.js'

function stories(brokers: () => readonly string[]): void {
  test.concurrent('take over from a running kafkajs consumer, and go through a deploy', async () => {
    await using pipeline = await Pipeline.open(brokers(), 6)
    const consumer = pipeline.kafka.consumer({ groupId: pipeline.groupId, maxWaitTimeInMs: 100 })
    await consumer.subscribe({ topic: pipeline.input, fromBeginning: true })
    await consumer.run({
      async eachBatch({ batch }) {
        await pipeline.producer.send({
          topic: pipeline.output,
          messages: batch.messages.map(({ value }) => ({ value, partition: 0 })),
        })
      },
    })
    await underLoad(pipeline, async (flows) => {
      await flows()
      const members = [pipeline.lead(), pipeline.lead()]
      await pipeline.warned(/other consumers are active in the group/)
      await consumer.disconnect()
      for (let pod = 0; pod < rounds(2, 10); pod++) {
        members.push(pipeline.lead())
        await flows()
        await members.shift()?.close()
      }
    })
  })

  test.concurrent("name the transactions that hold them up, and skip the aborted ones' records", async () => {
    await using pipeline = await Pipeline.open(brokers(), 2)
    const [first, second, reader] = await Promise.all([
      pipeline.transaction('first'),
      pipeline.transaction('second'),
      pipeline.transaction('reader'),
    ])
    for (const transaction of [first, second]) await pipeline.write(['aborted'], transaction)
    await pipeline.write(['0', 'read by another', '1', '2'])
    await second.abort()
    await reader.sendOffsets({
      consumerGroupId: pipeline.groupId,
      topics: [{ topic: pipeline.input, partitions: [{ partition: 1, offset: '1' }] }],
    })
    pipeline.lead()
    await pipeline.warned(/open at offset 0 of .*in-0.*\.first' \(timeout 900000 ms\)/)
    await pipeline.warned(/offset of the group .*in-1.*\.reader'/)
    await Promise.all([first.abort(), reader.commit()])
    await eventually(async () => (await pipeline.hasNoLag()) && (await pipeline.copied()).length >= 3)
    expect(await pipeline.copied()).toEqual(numbers(3))
  })

  test.concurrent("find the last owner's last write in their table", async () => {
    await using pipeline = await Pipeline.open(brokers(), 1, [{ name: 'cleanup.policy', value: 'compact' }])
    const found: string[] = []
    const count = async (shard: Shard): Promise<void> => {
      const owners = String((await shard.table(pipeline.input)).get('owners') ?? 0)
      found.push(owners)
      await aborted(shard.signal)
      await shard.send({ topic: pipeline.input, messages: [{ key: 'owners', value: String(Number(owners) + 1) }] })
    }
    let owner = pipeline.lead(count)
    for (let term = 1; term <= rounds(3, 10); term++) {
      await eventually(() => found.length >= term)
      const next = pipeline.lead(count)
      await eventually(async () => (await next.describe(`${pipeline.groupId}/${next.memberId}`)).state !== 'vacant')
      await owner.close()
      owner = next
    }
    expect(found).toEqual(numbers(found.length))
  })

  test.concurrent("go on at the log's start where the group's offset lies outside", async () => {
    await using pipeline = await Pipeline.open(brokers(), 2)
    await pipeline.write(['removed', '0', 'removed', '1', '2'])
    const transaction = await pipeline.transaction('reader')
    const partitions = ['1', '5000'].map((offset, partition) => ({ partition, offset }))
    await transaction.sendOffsets({
      consumerGroupId: pipeline.groupId,
      topics: [{ topic: pipeline.input, partitions }],
    })
    await transaction.commit()
    // kafkajs deletes records only of a topic that it has asked about.
    await pipeline.admin.fetchTopicMetadata({ topics: [pipeline.input] })
    await pipeline.admin.deleteTopicRecords({ topic: pipeline.input, partitions: [{ partition: 0, offset: '2' }] })
    pipeline.lead()
    await eventually(async () => (await pipeline.copied()).length >= 3)
    expect(await pipeline.copied()).toEqual(numbers(3))
    expect(pipeline.warnings.filter((warning) => /offset \d+ of .* is gone/.test(warning))).toHaveLength(2)
  })
}

describe('shards on the dev broker', () => {
  let broker: DevBroker
  beforeAll(async () => {
    broker = await startDevBroker()
  })
  afterAll(() => broker.close())
  stories(() => broker.bootstrap)
})

for (const { name, kind } of [...(isLongForm ? kinds() : []), ...kinds({ nodes: 3 })]) {
  describeWithKafka(`shards on ${name}`, kind, (cluster) => {
    stories(() => cluster().bootstrap)

    testWhere(isLongForm && kind.nodes === 1, 'show their offsets and lag in kafka-consumer-groups.sh', async () => {
      await using pipeline = await Pipeline.open(cluster().bootstrap, 2)
      const [committed, dropped] = await Promise.all([
        pipeline.transaction('committed'),
        pipeline.transaction('dropped'),
      ])
      await pipeline.write(['0', '1'], committed).then(() => committed.commit())
      await pipeline.write(['aborted'], dropped).then(() => dropped.abort())
      const member = pipeline.lead()
      await eventually(() => pipeline.hasNoLag())
      await member.close()
      await pipeline.write(['unread'])
      const table = await describeGroup(cluster().bootstrap, pipeline.groupId)
      tell(table)
      expect(table).toMatch(/\.in +0 +4 +5 +1 /)
      expect(table).toMatch(/\.in +1 +2 +2 +0 /)
    })
  })
}

if (isLongForm) {
  describeWithOwnKafka('shards on brokers that fail', { nodes: 3, transactionVersion: 2 }, (cluster) => {
    test('copy each record once through the crash of a broker', async () => {
      await using pipeline = await Pipeline.open(cluster().bootstrap, 6)
      pipeline.lead()
      pipeline.lead()
      await underLoad(pipeline, async (flows) => {
        await flows()
        await cluster().nodes[2]?.kill()
        await cluster().nodes[2]?.start()
        await flows()
      })
    })
  })
}

function describeGroup(brokers: readonly string[], groupId: string): Promise<string> {
  return consumerGroups(['--bootstrap-server', brokers.join(), '--describe', '--group', groupId])
}
