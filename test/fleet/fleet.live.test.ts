/** Processes that share entities on a real broker, stopped, killed and replaced while they write. */
import { expect, test } from 'vitest'
import { rounds, tell } from '../support/form.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kinds } from '../support/kinds.js'
import { makeTopics } from '../support/topics.js'
import type { ServerTask } from './programs/server.js'
import { allServed, checkWrites, endServersAfterEach, startServer } from './servers.js'

/** In the long form the busiest of three members has at least 1,000. */
const entities = rounds(1_000, 3_000)
const leaseMs = 5_000

for (const { name, kind } of kinds()) {
  describeWithKafka(`a fleet of three processes (${name})`, kind, (cluster) => {
    endServersAfterEach()

    async function stage(): Promise<(memberId: string) => ServerTask> {
      const brokers = cluster().bootstrap
      const topic = freshName('served')
      await makeTopics(brokers, [{ topic, numPartitions: 8 }])
      return (memberId) => ({ brokers, memberId, fleet: topic, topic, entities, leaseMs })
    }

    test('commits nothing late, loses nothing and doubles nothing when members are stopped, and then replaced', async () => {
      const task = await stage()
      const names = ['a', 'b', 'c']
      const servers = await Promise.all(names.map((name) => startServer(task(name))))
      for (let left = rounds(2, 20); left > 0; left--) {
        const counts = await allServed(servers, entities)
        const most = Math.max(...counts)
        const asleep = servers[counts.indexOf(most)]
        tell(`stopping a member that writes for ${most} entities`)
        asleep?.stop()
        await allServed(
          servers.filter((server) => server !== asleep),
          entities,
        )
        asleep?.continue()
        await asleep?.next('rejoined')
      }

      const [all, running] = [[...servers], [...servers]]
      for (const name of names) {
        const leaving = running.shift()
        expect(await leaving?.kill('SIGTERM')).toEqual({ code: 0, signal: null })
        const successor = await startServer(task(name))
        running.push(successor)
        all.push(successor)
        await allServed(running, entities)
      }
      for (const server of running) expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null })
      const { log, acknowledged } = await checkWrites(cluster().bootstrap, task('a').topic, all)
      tell(`${log.length} records committed, ${acknowledged} acknowledged`)
    })
  })
}
