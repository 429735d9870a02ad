/** What a topic's limits make of a `send`, on a real broker. */

import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Leadership } from '../../src/index.js'
import { CoordinationClient } from '../../src/index.js'
import { isKafkaBefore } from '../../tools/brokers/versions.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { readCommittedLog } from '../support/raw-log.js'
import { makeTopics } from '../support/topics.js'

describeWithKafka('the limits of a topic', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  const topic = freshName('narrow')
  let client: CoordinationClient
  let leadership: Leadership

  beforeAll(async () => {
    const configEntries = [{ name: 'max.message.bytes', value: '65536' }]
    // The default from Kafka 4.0 on.
    if (isKafkaBefore('4.0')) configEntries.push({ name: 'message.timestamp.difference.max.ms', value: '3600000' })
    await makeTopics(cluster().bootstrap, [{ topic, numPartitions: 1, configEntries }])
    client = new CoordinationClient({ kafka: kafkaAt(cluster().bootstrap), topic: freshName('coordination') })
    leadership = await client.acquire(freshName('limits'))
  })

  afterAll(() => client?.close())

  test('20 messages of 10 KB are committed to a topic that takes batches of 64 KB', async () => {
    const values = Array.from({ length: 20 }, (_, index) => String(index).padEnd(10_240, '.'))
    const positions = await leadership.send({ topic, messages: values.map((value) => ({ value })) })
    const log = await readCommittedLog(cluster().bootstrap, topic)
    expect(log.map(({ value }) => String(value))).toEqual(values)
    expect(log.map(({ offset }) => BigInt(offset))).toEqual(positions.map(({ offset }) => offset))
  })

  test('a timestamp two hours ahead is refused with the times that the broker takes', async () => {
    const timestamp = String(Date.now() + 7_200_000)
    await expect(leadership.send({ topic, messages: [{ value: 'early', timestamp }] })).rejects.toMatchObject({
      code: 'REFUSED',
      kafkaCode: 32,
      message: expect.stringMatching(new RegExp(`Timestamp ${timestamp} .* out of range.* within \\[`)),
    })
  })
})
