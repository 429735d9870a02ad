/** A sender that keeps running while a real broker's state topic is deleted and created again. */
import { expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { eventually } from '../../support/eventually.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { useAdmin, useLiveClients } from '../../support/live.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

describeWithOwnKafka(
  'a state topic of 4 partitions that is created again',
  { nodes: 1, transactionVersion: 2 },
  (cluster) => {
    const [liveClient, admin] = [useLiveClients(cluster), useAdmin(cluster)]

    test.each([7, 3])('with %i gets each message in the right partition', async (newCount) => {
      const [topic, name] = [freshName('coordination'), freshName('inboxes')]
      const stateTopic = `${topic}_fleet-${name}`
      const newClient = () => liveClient({ runtime: unmeasuredRuntime, topic, partitions: 2 })
      const received = new Set<string>()
      const join = async (partitions: number) => {
        const client = newClient()
        const durable = {
          initial: () => ({}),
          partitions,
          receive: (_: object, body: string) => void received.add(body),
        }
        await new Fleet({ client, name, placement: 'partition', durable }).join()
        return client
      }
      const owner = await join(4)
      const client = newClient()
      const [to, leader] = [new Fleet({ client, name }), await client.acquire(freshName('sender'))]
      const sendHundred = (age: string) =>
        Promise.all(Array.from({ length: 100 }, (_, n) => leader.send(to.message(`e${n}`, `${age} ${n}`))))
      await sendHundred('old')
      await eventually(() => expect(received.size).toBe(100))
      await owner.close()
      await admin().deleteTopics({ topics: [stateTopic] })
      await eventually(async () => expect(await admin().listTopics()).not.toContain(stateTopic))
      await join(newCount)
      await sendHundred('new')
      await eventually(() => expect(received.size).toBe(200))
    })
  },
)
