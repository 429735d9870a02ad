/** A message that takes down each process that receives it, with real processes that are restarted as a pod would be. */
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { Child } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { useLiveClients } from '../../support/live.js'
import { committedRecords, guardedTopic } from '../../support/live-member.js'

for (const { name: kindName, kind } of kinds()) {
  describeWithKafka(`a message that ends its owner, on ${kindName}`, kind, (cluster) => {
    const liveClient = useLiveClients(cluster)

    test.each(['kill', 'loop'])('by %s is found, and all messages take effect once', async (how) => {
      const brokers = cluster().bootstrap
      const [topic, name, output] = [freshName('coordination'), freshName('mortal'), await guardedTopic(brokers)]
      const setup = JSON.stringify({ brokers, topic, name, output, memberId: 'pod-0' })
      const start = (): Child => {
        const child = Child.start('test/fleet/programs/mortal-receiver.js', { arguments: [setup] })
        onTestFinished(async () => void (await child.kill()))
        return child
      }
      let child = start()
      await child.next('joined')
      const client = liveClient({ topic })
      const [fleet, leader] = [new Fleet({ client, name }), await client.acquire(freshName('sender'))]
      const good = Array.from({ length: 40 }, (_, n) => `e${n}`)
      await leader.send([fleet.message('killer', how), ...good.map((entity) => fleet.message(entity, 'good'))])

      // A slow machine runs the suspects in groups, or ends the time alone too soon, which costs further deaths.
      let deaths = 0
      const received = async () => (await committedRecords(brokers, output)).map(({ value }) => String(value)).sort()
      const isDone = eventually(async () => expect(await received()).toContain('killer 2'))
      while (await Promise.race([child.next('dying', 300_000).catch(() => false), isDone.then(() => false)])) {
        deaths += 1
        await child.kill()
        child = start()
      }
      await isDone
      expect(deaths).toBeGreaterThanOrEqual(4)
      expect(deaths).toBeLessThanOrEqual(7)
      const expected = [...good.map((entity) => `${entity} 1`), 'killer 2'].sort()
      await eventually(async () => expect(await received()).toEqual(expected))
    })
  })
}
