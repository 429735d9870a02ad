import type { Kafka } from 'kafkajs'
import { describe, expect, test } from 'vitest'
import { type KafkaClusterOptions, startCluster } from '../../../tools/brokers/cluster.js'
import { brokersAvailability, kafkaAvailability, namedBrokers } from '../../../tools/brokers/requirements.js'
import { transactionVersion } from '../../../tools/brokers/transaction-version.js'
import { isKafkaBefore } from '../../../tools/brokers/versions.js'
import { describeWithKafka, describeWithOwnKafka, freshName, sharedCluster } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { makeTopics } from '../../support/topics.js'
import { WireConnection, WireWriter } from '../../support/wire.js'

describe('what a machine offers', () => {
  test('KAFKA_BROKERS names a cluster before KAFKA_BOOTSTRAP_SERVERS does', () => {
    expect(namedBrokers({ KAFKA_BROKERS: 'a:1, b:2', KAFKA_BOOTSTRAP_SERVERS: 'c:3' })).toEqual(['a:1', 'b:2'])
    expect(namedBrokers({ KAFKA_BROKERS: '', KAFKA_BOOTSTRAP_SERVERS: 'c:3' })).toEqual(['c:3'])
    expect(namedBrokers({ KAFKA_BROKERS: ' ,' })).toBeUndefined()
  })

  test('what is missing is named', () => {
    const nothing = { PATH: '/nonexistent' }
    expect(brokersAvailability(nothing)).toMatchObject({
      missing: expect.stringContaining('no java, no javac, no mvn'),
    })
    expect(kafkaAvailability(nothing)).toMatchObject({ missing: expect.stringContaining('KAFKA_BROKERS') })
    expect(kafkaAvailability({ ...nothing, KAFKA_BROKERS: 'a:1' })).toEqual({ available: true })
  })
})

describeWithKafka('a shared cluster', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('is the same one for everybody who asks', async () => {
    const again = await sharedCluster({ transactionVersion: 2, nodes: 1 })
    expect(again.bootstrap).toEqual(cluster().bootstrap)
  })

  test('carries a transaction of kafkajs to a consumer group', async () => {
    const kafka = kafkaAt(cluster().bootstrap)
    const topic = freshName('harness')
    await makeTopics(cluster().bootstrap, [{ topic, numPartitions: 1 }])
    const producer = kafka.producer({ transactionalId: freshName('harness'), maxInFlightRequests: 1, idempotent: true })
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value: 'one' }] })
    await transaction.commit()
    const consumer = kafka.consumer({ groupId: freshName('harness') })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    const consumed = await new Promise<string | undefined>((resolve) => {
      void consumer.run({ eachMessage: async ({ message }) => resolve(message.value?.toString()) })
    })
    expect(consumed).toBe('one')
    await consumer.disconnect()
    await producer.disconnect()
  })
})

const oneNode: KafkaClusterOptions = {
  nodes: 1,
  transactionVersion: 0,
  overrides: {
    'message.max.bytes': '4242424',
    'broker.session.timeout.ms': '2000',
    'broker.heartbeat.interval.ms': '300',
  },
  saslUsers: { alice: 'secret' },
}

describeWithOwnKafka('one node', oneNode, (cluster) => {
  test('runs the transaction version and the settings that were asked for', async () => {
    expect(await transactionVersion(cluster().bootstrap[0] ?? '')).toBe(0)
    const connection = await WireConnection.open(cluster().bootstrap[0] ?? '')
    const body = new WireWriter()
      .array([0], (writer) =>
        writer
          .int8(4)
          .string('1')
          .array(['message.max.bytes'], (names, name) => names.string(name)),
      )
      .boolean(false)
    const response = await connection.request('DescribeConfigs', 1, body.toBuffer())
    response.int32()
    const values = response.array((reader) => {
      expect(reader.int16()).toBe(0)
      reader.string()
      reader.int8()
      reader.string()
      return reader.array((config) => {
        const entry = [config.string(), config.string()]
        config.bytes(3)
        config.array(() => {})
        return entry
      })
    })
    expect(values).toEqual([[['message.max.bytes', '4242424']]])
    connection.close()
  })

  test('takes the named users on the SASL listener, and nobody else', async () => {
    const client = (password: string): Kafka =>
      kafkaAt([`127.0.0.1:${cluster().nodes[0]?.saslPort}`], {
        sasl: { mechanism: 'plain', username: 'alice', password },
        retry: { retries: 0 },
      })
    const admin = client('secret').admin()
    await admin.connect()
    expect((await admin.describeCluster()).brokers.map(({ port }) => port)).toEqual([cluster().nodes[0]?.saslPort])
    await admin.disconnect()
    await expect(client('guess').admin().connect()).rejects.toThrow('authentication')
  })

  test('is silent while paused and responds to what it was asked meanwhile when resumed', async () => {
    const node = cluster().nodes[0]
    expect(node).toBeDefined()
    if (node === undefined) return
    const connection = await WireConnection.open(`127.0.0.1:${node.port}`)
    await node.pause()
    let answered = false
    const response = connection.request('ApiVersions', 0, Buffer.alloc(0)).then((reader) => {
      answered = true
      return reader.int16()
    })
    const accepted = await WireConnection.open(`127.0.0.1:${node.port}`)
    expect(answered).toBe(false)
    await node.resume()
    expect(await response).toBe(0)
    accepted.close()
    connection.close()
  })

  test('comes back on its port with its data after a kill', async () => {
    const node = cluster().nodes[0]
    expect(node).toBeDefined()
    if (node === undefined) return
    const topic = freshName('kept')
    await makeTopics(cluster().bootstrap, [{ topic, numPartitions: 3 }])
    const before = node.pid
    await node.kill()
    await expect(WireConnection.open(`127.0.0.1:${node.port}`)).rejects.toThrow('ECONNREFUSED')
    await expect(node.pause()).rejects.toThrow('Broker 1 is not running')
    await node.start()
    expect(node.pid).not.toBe(before)
    const admin = kafkaAt(cluster().bootstrap).admin()
    await admin.connect()
    expect((await admin.fetchTopicOffsets(topic)).length).toBe(3)
    await admin.disconnect()
  })

  test('a start that fails says why, by the log, and leaves nothing running', async () => {
    const failed = startCluster({ nodes: 1, transactionVersion: 2, overrides: { 'num.partitions': 'poet' } })
    await expect(failed).rejects.toThrow(/Broker 1 did not get ready[\s\S]*poet/)
  })
})

describeWithOwnKafka('three nodes', { nodes: 3, transactionVersion: 2 }, (cluster) => {
  const level = isKafkaBefore('4.0') ? 0 : 2

  test(`each has its port and its transaction version is ${level}`, async () => {
    expect(new Set(cluster().bootstrap).size).toBe(3)
    for (const address of cluster().bootstrap) expect(await transactionVersion(address)).toBe(level)
  })

  test('are not those of others, and one can be stopped and started', async () => {
    const others = await sharedCluster({ nodes: 3, transactionVersion: 2 })
    expect(others.bootstrap).not.toEqual(cluster().bootstrap)
    const node = cluster().nodes[1]
    expect(node).toBeDefined()
    if (node === undefined) return
    const before = node.pid
    await node.stop()
    await expect(WireConnection.open(`127.0.0.1:${node.port}`)).rejects.toThrow('ECONNREFUSED')
    await expect(node.resume()).rejects.toThrow('Broker 2 is not running')
    await node.start()
    expect(node.pid).not.toBe(before)
    expect(await transactionVersion(`127.0.0.1:${node.port}`)).toBe(level)
  })
})
