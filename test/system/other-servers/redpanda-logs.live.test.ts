/** Real Kafka behind the profile of Redpanda: what the proxy shows, and topics that are made again without topic ids. */

import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, expect, onTestFinished, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { Pipeline } from '../../fleet/shards/pipeline.js'
import { eventually } from '../../support/eventually.js'
import { serverProfiles } from '../../support/frame-profiles.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { makeTopic, registrationRecord, writePlainly } from '../../support/hand-writer.js'
import { numbers } from '../../support/input-topic.js'
import { describeWithKafka, freshName, sharedCluster } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { deleteTopics, makeTopics } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'
import { apiKeys, encodeRequest, framed, parseAddress } from '../../support/wire.js'

process.env.MANDATE_TEST_SERVER = 'redpanda'

const kind = { nodes: 1, transactionVersion: 2 } as const

async function makeAgain(brokers: readonly string[], topic: string): Promise<void> {
  const admin = kafkaAt(brokers).admin()
  await deleteTopics(brokers, [topic])
  await eventually(async () => !(await admin.listTopics()).includes(topic))
  await admin.disconnect()
  await makeTopics(brokers, [{ topic, numPartitions: 1 }])
}

describeWithKafka('the profile of Redpanda', kind, (cluster) => {
  test('has its codes, and no features, topic ids or ConsumerGroupDescribe', async () => {
    const kafka = kafkaAt(cluster().bootstrap)
    const connection = openKafkaConnection({ kafka, runtime: unmeasuredRuntime })
    onTestFinished(() => connection.close())
    const options = { expiresAt: unmeasuredRuntime.monotonicNow() + 180_000 }
    const topic = await makeTopic(kafka)
    const client = new CoordinationClient({ kafka, topic })
    onTestFinished(() => client.close())
    const { token } = await client.acquire(topic)
    await client.depose(topic)

    const { features, apis } = await connection.request('seed', 'work', { api: 'ApiVersions' }, options)
    expect(features.size).toBe(0)
    expect(apis.map(({ apiKey }) => apiKey)).not.toContain(apiKeys.ConsumerGroupDescribe)
    const { topics } = await connection.request('seed', 'work', { api: 'Metadata', topics: [topic] }, options)
    expect(topics.map(({ errorCode, topicId }) => [errorCode, topicId])).toEqual([[0, undefined]])
    const lookup = { api: 'DescribeTransactions', transactionalIds: [topic, freshName('unknown')] } as const
    const { transactions } = await connection.request('seed', 'work', lookup, options)
    expect(transactions.map(({ errorCode }) => errorCode)).toEqual([0, -1])
    const { producerId, producerEpoch } = token
    const end = { api: 'EndTxn', transactionalId: topic, producerId, producerEpoch, committed: true } as const
    expect(await connection.request('seed', 'work', end, options)).toEqual({ errorCode: 47 })
    const failed = (await client.verify()).filter(({ code }) => code === 'api-unsupported' || code === 'not-checked')
    expect(failed).toEqual([])
  })

  test('fails a test that sends a newer version', async () => {
    const proxy = await startFrameProxy((await sharedCluster(kind)).bootstrap, serverProfiles.redpanda)
    const socket = connect(parseAddress(proxy.bootstrap[0] ?? ''))
    socket.write(framed(encodeRequest(apiKeys.EndTxn, 4, 1, 'bold', Buffer.alloc(0))))
    await once(socket, 'error')
    await expect(proxy.close()).rejects.toThrow('Sent, and not offered: EndTxn 4 by bold')
  })

  describe.concurrent.each([
    { name: 'shorter', length: 3 },
    { name: 'longer', length: 200 },
  ])('a topic that is made again $name', ({ length }) => {
    test('ends a leadership with TOPIC, if it is the coordination topic', async () => {
      const { bootstrap } = cluster()
      const topic = await makeTopic(kafkaAt(bootstrap))
      const fill = (count: number) =>
        writePlainly(
          bootstrap,
          topic,
          numbers(count).map((index) => registrationRecord('filler', `m${index}`)),
        )
      await fill(10)
      const own = await startFrameProxy(bootstrap)
      const lease = { leaseMs: 600_000, renewIntervalMs: 200_000 }
      const client = new CoordinationClient({ kafka: kafkaAt(own.bootstrap), topic, ...lease })
      try {
        const { signal } = await client.acquire(freshName('role'))
        // The client must not see the topic missing, which would give the change away.
        const block = own.block()
        await makeAgain(bootstrap, topic)
        await eventually(() => fill(length))
        block.lift()
        await eventually(() => signal.aborted)
        expect(signal.reason).toMatchObject({ code: 'TOPIC', topic, setting: length > 10 ? 'record batch' : 'end' })
      } finally {
        await client.close()
        await own.close()
      }
    })

    test.each(['runs', 'is down'])('is copied from its start by a shard that %s meanwhile', async (state) => {
      const { bootstrap } = cluster()
      await using pipeline = await Pipeline.open(bootstrap, 1)
      await pipeline.write(numbers(10))
      const first = pipeline.lead()
      await eventually(() => pipeline.hasNoLag())
      if (state === 'is down') await first.close()
      await makeAgain(bootstrap, pipeline.input)
      const producer = pipeline.kafka.producer()
      await producer.connect()
      await pipeline.write(numbers(length, 100), producer)
      await producer.disconnect()
      if (state === 'is down') pipeline.lead()
      await eventually(async () => (await pipeline.copied()).includes(String(99 + length)))
      expect(await pipeline.copied()).toEqual([...numbers(10), ...numbers(length, 100)])
      expect(pipeline.warnings.join()).toContain('was recreated')
    })
  })
})
