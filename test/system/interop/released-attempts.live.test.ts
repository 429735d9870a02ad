/** Release 0.5.0 and the current build alternate as the owner of a deadly message, and go on with each other's search. */
import { beforeAll, describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { Child } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { describeWithKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { useLiveClients } from '../../support/live.js'
import { committedRecords, guardedTopic } from '../../support/live-member.js'
import { timersRelease } from './older-build.js'
import { pathIn, prepareServices } from './service.js'

const program = 'test/fleet/programs/mortal-receiver.js'

describe.each(kinds())('$name', ({ kind }) => {
  describeWithKafka('release 0.5.0 and this version under a deadly message', kind, (cluster) => {
    const liveClient = useLiveClients(cluster)
    beforeAll(() => prepareServices(timersRelease, program))

    test.for([0, 1])('blame it alone, if the release is owner %i and each second after', async (first, context) => {
      const brokers = cluster().bootstrap
      const [topic, name, output] = [freshName('coordination'), freshName('mortal'), await guardedTopic(brokers)]
      const setup = JSON.stringify({ brokers, topic, name, output, memberId: 'pod-0' })
      let deaths = 0
      const start = (): Child => {
        const started = Child.start(pathIn(deaths % 2 === first ? timersRelease : 'current', program), {
          arguments: [setup],
        })
        context.onTestFinished(async () => void (await started.kill()))
        return started
      }
      let child = start()
      await child.next('joined')
      const client = liveClient({ topic })
      const [fleet, leader] = [new Fleet({ client, name }), await client.acquire(freshName('sender'))]
      const good = ['a', 'b', 'c']
      await leader.send([fleet.message('killer', 'kill'), ...good.map((entity) => fleet.message(entity, 50))])

      const received = async () => (await committedRecords(brokers, output)).map(({ value }) => String(value)).sort()
      const isDone = eventually(async () => expect(await received()).toEqual(['a 1', 'b 1', 'c 1', 'killer 2']))
      while (await Promise.race([child.ended, isDone.then(() => false)])) {
        deaths += 1
        child = start()
      }
      expect(deaths).toBeGreaterThanOrEqual(3)
      expect(deaths).toBeLessThanOrEqual(8)
    })
  })
})
