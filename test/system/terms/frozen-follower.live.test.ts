/**
 * One role of a client writes to a topic whose follower freezes. The client's idle roles do not need that broker, so
 * they keep their terms.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { internalPartitions } from '../../../tools/brokers/ready.js'
import { eventually } from '../../support/eventually.js'
import { rounds, tell } from '../../support/form.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { LiveClients, useAdmin } from '../../support/live.js'
import { silentLogger } from '../../support/logger.js'
import {
  activeController,
  placedTopic,
  reorderReplicas,
  transactionState,
  untilInSync,
} from '../../support/placement.js'

const leaseMs = 6_000
const compacted = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }

describe.each(kinds({ nodes: 3 }))('$name', ({ kind }) => {
  describeWithOwnKafka('a frozen follower', kind, (cluster) => {
    const admin = useAdmin(cluster)

    /** Moves the coordinators off a broker that is not the controller. Gives that broker, and the two others. */
    async function spareBroker() {
      const { bootstrap, nodes } = cluster()
      const controller = await activeController(cluster())
      const follower = nodes.findLast(({ id }) => id !== controller) ?? expect.fail('no follower')
      const others = nodes.map(({ id }) => id).filter((id) => id !== follower.id)
      const replicas = (partition: number) => (partition % 2 === 0 ? others : others.toReversed())
      await reorderReplicas(bootstrap, transactionState, internalPartitions, replicas)
      await eventually(async () => {
        const { topics } = await admin().fetchTopicMetadata({ topics: [transactionState] })
        expect(topics[0]?.partitions.flatMap(({ replicas }) => replicas)).not.toContain(follower.id)
      })
      return { follower, others, replicas }
    }

    test.each([64, 1])('costs none of %i idle roles its term', { timeout: 600_000 }, async (count) => {
      const { bootstrap } = cluster()
      const { follower, others, replicas } = await spareBroker()
      const [coordination, topic] = [freshName('coordination'), freshName('orders')]
      await placedTopic(bootstrap, coordination, [0, 1, 2, 3].map(replicas), compacted)
      await placedTopic(bootstrap, topic, [[...others, follower.id]])
      await using clients = new LiveClients(bootstrap, { topic: coordination, logger: silentLogger })
      const client = clients.newClient()
      const writer = await client.acquire(freshName('writer'))
      const write = () => writer.send({ topic, messages: [{ value: 'order' }] })
      const idle = await Promise.all(
        Array.from({ length: count }, () => client.acquire(freshName('idle'), { leaseMs })),
      )
      onTestFinished(() => follower.resume())

      for (let freeze = 0; freeze < rounds(1, 4); freeze++) {
        await untilInSync(clients.kafka)
        await write()
        // Its marker must have reached the follower: a marker that stalls holds up those of all roles, in the broker.
        await writer.transact(async () => undefined)
        await follower.pause()
        const frozenAt = performance.now()
        await write()
        const stalledMs = performance.now() - frozenAt
        await follower.resume()
        // A term whose renewal was held up would end within this time.
        await delay(leaseMs / 2)
        const lost = idle.filter(({ signal }) => signal.aborted).length
        tell(`the write stalled for ${Math.round(stalledMs)} ms, and ${lost} of ${count} terms were lost`)
        expect(stalledMs).toBeGreaterThan(leaseMs)
        expect(lost).toBe(0)
      }
    })
  })
})
