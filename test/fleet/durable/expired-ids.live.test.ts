/** Expired id records leave a real state topic, as another client reads it. */
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { fleetTopic } from '../../../src/format/fleet/topic.js'
import { CoordinationClient } from '../../../src/index.js'
import { withoutCanaries } from '../../support/canaries.js'
import { eventually } from '../../support/eventually.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

describeWithKafka('expired ids', { nodes: 1, transactionVersion: 2 }, (cluster) => {
  test('are deleted for a vacant entity and for an owned one, and both keep their state', async () => {
    const { bootstrap } = cluster()
    const [topic, name] = [freshName('coordination'), freshName('counters')]
    const join = async (memberId: string) => {
      const kafka = kafkaAt(bootstrap)
      const client = new CoordinationClient({ runtime: unmeasuredRuntime, kafka, memberId, topic, partitions: 2 })
      onTestFinished(() => client.close())
      const durable = { initial: () => ({ count: 0 }), partitions: 1, idMs: 2_000 }
      const fleet = new Fleet({ client, name, durable, start: (_, last) => last?.note, finish: () => 'note' })
      await fleet.join()
      return fleet
    }
    const burst = async (fleet: Awaited<ReturnType<typeof join>>, entity: string) => {
      const counter = await fleet.open(entity)
      const ids = Array.from({ length: 30 }, (_, number) => String(number).padStart(36, '0'))
      await Promise.all(ids.map((id) => counter.update((state) => ++state.count, { id })))
      return counter
    }
    const first = await join('first')
    await (await burst(first, 'vacant')).close()
    await first.leave()
    const second = await join('second')
    const owned = await burst(second, 'owned')

    await eventually(async () => {
      const records = await readCommittedLog(bootstrap, `${fleetTopic(topic)}-${name}`)
      const newest = new Map(withoutCanaries(records).map(({ key, value }) => [String(key), value && String(value)]))
      newest.delete('/partitions')
      expect(Object.fromEntries(newest)).toEqual({
        vacant: '{"count":30}',
        owned: '{"count":30}',
        '/ids/0/vacant': null,
        '/ids/0/owned': null,
      })
    })
    const vacant = await second.open('vacant')
    const counts = await Promise.all([vacant, owned].map((counter) => counter.update((state) => ++state.count)))
    expect([counts, vacant.state]).toEqual([[31, 31], 'note'])
    await Promise.all([vacant.close(), owned.close()])
  })
})
