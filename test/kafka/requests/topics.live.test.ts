/** Topics that change under the feet of their users, as real brokers respond: one made just now, and a coordination topic that got partitions. */
import { expect, test } from 'vitest'
import { parseRole, rolePartition } from '../../../src/index.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { useAdmin, useLiveClients } from '../../support/live.js'

describeWithKafka('on three brokers', { nodes: 3, transactionVersion: 2 }, (cluster) => {
  const admin = useAdmin(cluster)
  const clientOf = useLiveClients(cluster)

  test('a guarded write to a topic that was made just now is not refused', async () => {
    const leadership = await clientOf().acquire(freshName('role'))
    for (let round = 0; round < 10; round += 1) {
      const topic = freshName('new')
      await admin().createTopics({ topics: [{ topic, numPartitions: 3 }], waitForLeaders: false })
      expect(await leadership.send({ topic, messages: [{ value: 'x' }] })).toHaveLength(1)
    }
  })

  test('after partitions are added to the coordination topic, a new client cannot take a live leader’s role', async () => {
    const topic = freshName('coordination')
    const [before, now] = [10, 12]
    const roles = Array.from({ length: 30 }, (_, index) => parseRole(`role-${index}`))
    const moved = roles.filter((role) => rolePartition(role, before) !== rolePartition(role, now)).slice(0, 5)
    const leader = clientOf({ topic, partitions: before })
    const leaderships = await Promise.all(moved.map((role) => leader.acquire(role)))
    await admin().createPartitions({ topicPartitions: [{ topic, count: now }] })
    for (const role of moved) {
      const newcomer = clientOf({ topic })
      await expect(newcomer.acquire(role)).rejects.toMatchObject({ code: 'TOPIC', setting: 'partitions' })
    }
    // The leader may have noticed the change itself by now.
    for (const { signal } of leaderships) expect(!signal.aborted || signal.reason.code === 'TOPIC').toBe(true)
  })
})
