/** The exit notice on three brokers. */
import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kinds } from '../../support/kinds.js'
import { LiveClients } from '../../support/live.js'
import { partitionOfRole } from '../../support/live-member.js'
import { electPreferred, leadersOf, placedTopic, reorderReplicas } from '../../support/placement.js'
import { exitCases } from './exit-cases.js'
import { ExitingMember, exitedTerms, queueUp } from './exiting-member.js'

const compacted = { 'cleanup.policy': 'compact', 'message.timestamp.type': 'LogAppendTime' }

for (const { name, kind } of kinds({ nodes: 3 })) {
  describeWithOwnKafka(name, kind, (cluster) => {
    exitCases(cluster)

    test('a process with roles on each broker sends all its notices', async () => {
      const { bootstrap } = cluster()
      const topic = freshName('coordination')
      await placedTopic(
        bootstrap,
        topic,
        Array.from({ length: 16 }, (_, at) => [at, at + 1, at + 2].map((id) => (id % 3) + 1)),
        compacted,
      )
      // The first broker gets two partitions, and two roles in one of them.
      const roles = [0, 0, 1, 2, 3].map(roleOn)
      const leader = new ExitingMember({ kafka: { brokers: bootstrap }, topic }, ...roles)
      const terms = await Promise.all(roles.map(async () => (await leader.leads()).term))
      await leader.die('exception')
      await eventually(async () => expect((await exitedTerms(bootstrap, topic)).toSorted()).toEqual(terms.toSorted()))
    })

    test("an idle leader's notice follows the partition to another broker", async () => {
      const { bootstrap } = cluster()
      await using clients = new LiveClients(bootstrap)
      const [topic, role] = [freshName('coordination'), freshName('role')]
      await placedTopic(bootstrap, topic, [[1, 2, 3]], compacted)
      const leader = new ExitingMember({ kafka: { brokers: bootstrap }, topic }, role)
      const { term } = await leader.leads()
      const standby = await queueUp(clients.newClient({ topic }), role)
      await reorderReplicas(bootstrap, topic, 1, () => [2, 3, 1])
      await eventually(async () => {
        await electPreferred(bootstrap[0] ?? '', topic, [0])
        for (const address of bootstrap) expect(await leadersOf([address], topic)).toEqual([2])
      })
      // The client checks its sockets every 5 s, and no event announces the new one.
      await delay(12_000)
      await leader.die('exception')
      await standby.leads
      expect(await exitedTerms(bootstrap, topic)).toEqual([term])
    })
  })
}

function roleOn(partition: number): string {
  const role = freshName('role')
  return partitionOfRole(role) === partition ? role : roleOn(partition)
}
