/** What the guide says of a consumer's lag on a guarded topic: it comes to rest at 0 where the group commits past the marker. */
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { makeTopics } from '../support/topics.js'

describeWithKafka('the lag of a kafkajs consumer', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('is 0 at rest with autoCommitThreshold 1', async () => {
    const kafka = kafkaAt(cluster().bootstrap)
    const topic = freshName('guarded')
    await makeTopics(cluster().bootstrap, [{ topic, numPartitions: 1 }])
    await using client = new CoordinationClient({ kafka, topic: freshName('coordination') })
    const leadership = await client.acquire('orders')
    await leadership.send({ topic, messages: [{ value: 'one' }] })

    const consumer = kafka.consumer({ groupId: topic })
    const admin = kafka.admin()
    await Promise.all([consumer.connect(), admin.connect()])
    try {
      const committed = new Promise<string | undefined>((resolve) => {
        consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => {
          const offset = payload.topics[0]?.partitions[0]?.offset
          // The record is at 0 and the marker at 1.
          if (offset !== '1') resolve(offset)
        })
      })
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ autoCommitThreshold: 1, eachMessage: async () => undefined })
      expect(await committed).toBe('2')
      expect((await admin.fetchTopicOffsets(topic))[0]?.high).toBe('2')
    } finally {
      await Promise.all([consumer.disconnect(), admin.disconnect()])
    }
  })
})
