/** The first promise of a fleet, on both transaction versions. `fleet.live.test.ts` has it with a thousand entities. */
import { expect, test } from 'vitest'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kinds } from '../support/kinds.js'
import { makeTopics } from '../support/topics.js'
import { allServed, checkWrites, endServersAfterEach, startServer } from './servers.js'

const entities = 20

for (const { name, kind } of kinds()) {
  describeWithKafka(`a fleet of two processes (${name})`, kind, (cluster) => {
    endServersAfterEach()

    test('moves the entities of a frozen member, and commits nothing that it writes for them late', async () => {
      const brokers = cluster().bootstrap
      const topic = freshName('served')
      await makeTopics(brokers, [{ topic, numPartitions: 2 }])
      const task = { brokers, fleet: topic, topic, entities, leaseMs: 5_000 }
      const frozen = await startServer({ ...task, memberId: 'frozen' })
      await allServed([frozen], entities)
      const successor = await startServer({ ...task, memberId: 'successor' })

      frozen.stop()
      await allServed([successor], entities)
      frozen.continue()
      await frozen.next('rejoined')

      const servers = [frozen, successor]
      for (const server of servers) expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null })
      const { acknowledged } = await checkWrites(brokers, topic, servers)
      expect(acknowledged).toBeGreaterThanOrEqual(2 * entities)
    })
  })
}
