/** Messages without a key on real brokers, while the only replica of one partition is down. */
import { describe, expect, test } from 'vitest'
import { eventually } from '../support/eventually.js'
import { describeWithOwnKafka, freshName } from '../support/kafka-suites.js'
import { kinds } from '../support/kinds.js'
import { placedTopic } from '../support/placement.js'
import { clientsOf, coordinationTopic, overrides } from '../system/terms/failing-brokers.js'

describe.each(kinds({ nodes: 3 }))('$name', ({ kind }) => {
  describeWithOwnKafka('messages without a key', { ...kind, overrides }, (own) => {
    const clientOf = clientsOf(own)

    test('avoid the offline partition, and use it again in the same term', async () => {
      const cluster = own()
      const coordination = await coordinationTopic(cluster)
      const topic = freshName('keyless')
      await placedTopic(cluster.bootstrap, topic, [[1], [2], [3]])
      const node = cluster.nodes.find(({ id }) => id === 3)
      await node?.stop()
      const leadership = await clientOf(coordination, 'leader').acquire(freshName('role'))
      const write = async (): Promise<number | undefined> =>
        (await leadership.send({ topic, messages: [{ value: 'x' }] }))[0]?.partition
      expect(new Set(await Promise.all(Array.from({ length: 12 }, write)))).toEqual(new Set([0, 1]))
      await node?.start()
      await eventually(async () => (await write()) === 2)
      expect(leadership.signal.aborted).toBe(false)
    })
  })
})
