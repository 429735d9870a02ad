/** `fleet.stored` on a real broker, from a process that is no member. */
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { fleetTopic } from '../../../src/format/fleet/topic.js'
import { CoordinationClient } from '../../../src/index.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

describeWithKafka('stored entities', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('come once with their committed state, without the forgotten and the aborted', async () => {
    const [topic, name] = [freshName('coordination'), freshName('counters')]
    const options = { runtime: unmeasuredRuntime, kafka: kafkaAt(cluster().bootstrap), topic, partitions: 2 }
    await using client = new CoordinationClient(options)
    await using reader = new CoordinationClient(options)
    const durable = { initial: () => ({ count: 0 }), partitions: 3 }
    const fleet = new Fleet({ client, name, placement: 'partition', durable })
    await fleet.join()
    const names = Array.from({ length: 20 }, (_, index) => `e${index + 10}`)
    const count = async (entity: string, id: string): Promise<void> => {
      await using counter = await fleet.open(entity)
      // The long answer goes into an id record.
      await counter.update((state) => String(++state.count).repeat(600), { id })
    }
    await Promise.all([...names, 'forgotten'].map((entity) => count(entity, 'first')))
    await fleet.forget('forgotten')
    await Promise.all(names.map((entity) => count(entity, 'second')))
    const aborting = (await client.acquire(freshName('stranger'))).transact(async (transaction) => {
      const messages = ['e10', 'aborted'].map((key) => ({ key, value: '{"count":-1}' }))
      await transaction.send({ topic: `${fleetTopic(topic)}-${name}`, messages })
      throw new Error('aborted')
    })
    await expect(aborting).rejects.toThrow('aborted')

    const found: string[] = []
    for await (const entity of new Fleet({ client: reader, name }).stored()) found.push(JSON.stringify(entity))
    expect(found.sort()).toEqual(names.map((entity) => `{"name":"${entity}","state":{"count":2}}`))
  })
})
