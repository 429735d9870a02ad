/** The fleet topic is deleted under a member that keeps updating an entity, and another member starts at once. */
import { expect, test } from 'vitest'
import { type DurableEntity, Fleet } from '../../../src/fleet/index.js'
import { fleetTopic } from '../../../src/format/fleet/topic.js'
import { CoordinationClient } from '../../../src/index.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { deleteTopics, untilDeleted } from '../../support/topics.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

for (const { name, kind } of kinds()) {
  describeWithKafka(`a deleted fleet topic (${name})`, kind, (cluster) => {
    test.each([
      ['alone', false],
      ['with the coordination topic', true],
    ])('%s leaves one writer, though the old member learns nothing of it', async (_what, isWithCoordination) => {
      const brokers = cluster().bootstrap
      const [topic, fleetName] = [freshName('coordination'), freshName('counters')]
      const proxy = await startFrameProxy(brokers)
      const clients: CoordinationClient[] = []
      const counterAt = async (bootstrap: readonly string[], memberId: string) => {
        const kafka = kafkaAt(bootstrap)
        const client = new CoordinationClient({
          runtime: unmeasuredRuntime,
          kafka,
          memberId,
          topic,
          partitions: 2,
          // After a sixth of the lease, an update also renews it, which the deleted coordination topic would refuse.
          leaseMs: 900_000,
        })
        clients.push(client)
        const fleet = new Fleet({ client, name: fleetName, durable: { initial: () => ({ count: 0 }), partitions: 1 } })
        await fleet.join()
        return await fleet.open('acme')
      }
      const increment = (counter: DurableEntity<{ count: number }>): Promise<number> =>
        counter.update((state) => ++state.count)
      try {
        const old = await counterAt(proxy.bootstrap, 'old')
        expect(await increment(old)).toBe(1)
        const always = { times: Number.POSITIVE_INFINITY }
        const blind = [
          proxy.rule({ api: 'Fetch', ...always }, { do: 'hold' }),
          proxy.rule({ api: 'Metadata', ...always }, { do: 'hold' }),
        ]
        const deleted = [fleetTopic(topic), ...(isWithCoordination ? [topic] : [])]
        await deleteTopics(brokers, deleted)
        await untilDeleted(brokers, deleted)
        expect(await increment(old)).toBe(2)

        const next = await counterAt(brokers, 'next')
        expect(await increment(next)).toBe(3)
        const asked = proxy.seen('AddPartitionsToTxn')
        const late = increment(old).catch((error: unknown) => error)
        await asked
        for (const rule of blind) rule.remove()
        for (const rule of blind) rule.release()
        expect(await late).toMatchObject({ code: 'TOPIC' })
        expect(await increment(next)).toBe(4)
      } finally {
        await Promise.all(clients.map((client) => client.close()))
        await proxy.close()
      }
    })
  })
}
