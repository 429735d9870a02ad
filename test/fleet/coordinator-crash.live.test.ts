/** A broker that coordinates a member's transactions crashes. With the default lease the member keeps its entities. */
import { expect, test } from 'vitest'
import { tell } from '../support/form.js'
import { describeWithOwnKafka, freshName } from '../support/kafka-suites.js'
import { kinds } from '../support/kinds.js'
import { coordinatorPartition, leadersOf, transactionState } from '../support/placement.js'
import { headerText, readCommittedLog } from '../support/raw-log.js'
import { makeTopics } from '../support/topics.js'
import { allServed, checkWrites, endServersAfterEach, startServer } from './servers.js'

const entities = 20

for (const { name, kind } of kinds({ nodes: 3 })) {
  describeWithOwnKafka(`a fleet of two processes (${name})`, kind, (cluster) => {
    endServersAfterEach()

    test('keeps all entities where they are when the coordinator of a member crashes', async () => {
      const { bootstrap, nodes } = cluster()
      const topic = freshName('crash')
      await makeTopics(bootstrap, [{ topic, numPartitions: 4, replicationFactor: 3 }])
      const start = (memberId: string) =>
        startServer({ brokers: bootstrap, memberId, fleet: topic, topic, entities, leaseMs: 30_000 })
      const servers = await Promise.all(['a', 'b'].map(start))
      await allServed(servers, entities)

      const leaders = await leadersOf(bootstrap, transactionState)
      const coordinator = nodes.find(({ id }) => id === leaders[coordinatorPartition(`${topic}/a`)])
      expect(coordinator).toBeDefined()
      const from = performance.now()
      await coordinator?.kill()
      await allServed(servers, entities)
      tell(`all entities were written to again ${Math.round(performance.now() - from)} ms after the crash`)

      // Before a member leaves, which hands its entities over.
      const alive = bootstrap.filter((_, index) => nodes[index] !== coordinator)
      const log = await readCommittedLog(alive, topic)
      const terms = new Set(log.map((record) => `${record.key} in term ${headerText(record, 'mandate-term')}`))
      expect(terms.size, [...terms].sort().join('\n')).toBe(entities)

      for (const server of servers) expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null })
      await checkWrites(alive, topic, servers)
    })
  })
}
