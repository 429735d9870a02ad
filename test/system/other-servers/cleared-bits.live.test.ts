/** Real Kafka, whose responses are changed as a server that clears transactional bits would give them. */
import { Partitioners } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import type { ConnectableCluster } from '../../../src/kafka/requests/connection.js'
import { openKafkaConnection } from '../../../src/kafka/wire/connection.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { warningsTo, withCause } from '../../support/logger.js'
import { makeTopics } from '../../support/topics.js'
import { clearingBits } from './cleared-bits.js'

describeWithKafka('cleared transactional bits', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('stop a new member, and the records of an idempotent producer only warn it', async () => {
    const { bootstrap } = cluster()
    const kafka = kafkaAt(bootstrap)
    const direct: ConnectableCluster = { connectCluster: (runtime) => openKafkaConnection({ kafka, runtime }) }
    const [topic, name] = [freshName('cleared'), freshName('fleet')]
    const warnings: string[] = []
    const member = (memberId: string, through: ConnectableCluster): Fleet => {
      const client = new CoordinationClient({
        kafka: through,
        topic,
        partitions: 1,
        memberId,
        logger: warningsTo(warnings, withCause),
      })
      onTestFinished(() => client.close())
      return new Fleet({ client, name, placement: 'here' })
    }
    const fleetTopic = `${topic}_fleet`
    const settings = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }
    const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value }))
    await makeTopics(bootstrap, [{ topic: fleetTopic, numPartitions: 16, configEntries }])
    const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    const messages = Array.from({ length: 16 }, (_, partition) => ({ partition, key: 'stray', value: 'stray' }))
    await producer.send({ topic: fleetTopic, messages })
    await producer.disconnect()

    const owner = member('a', direct)
    await owner.join()
    await (await owner.open('acme')).close()
    expect(warnings.join()).toMatch(/record/)

    for (const removesMarkers of [false, true]) {
      const through = clearingBits(direct, { covers: (covered) => covered === fleetTopic, removesMarkers })
      const joined = member(`b-${removesMarkers}`, through).join()
      await expect(joined).rejects.toMatchObject({ code: 'TOPIC', topic: fleetTopic, setting: 'transactional bit' })
    }
    expect(await owner.describe('acme')).toMatchObject({ owner: 'a' })
  })
})
