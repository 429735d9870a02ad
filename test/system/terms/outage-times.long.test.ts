/**
 * How long a failed broker stops commits, with Kafka's default settings.
 *
 * The lease is longer than any outage, so a term may end by a lost response only.
 */
import { describe, expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { tell } from '../../support/form.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import {
  activeController,
  coordinatorPartition,
  leadersOf,
  placedTopic,
  transactionState,
} from '../../support/placement.js'
import { endsOf, SteadyWriter } from './steady-writer.js'

const writerCount = 3
const outages = [
  { what: 'the broker that coordinates the roles is killed', coordinates: true, harm: 'kill' },
  { what: 'the broker that coordinates the roles is stopped', coordinates: true, harm: 'stop' },
  { what: 'another broker is killed', coordinates: false, harm: 'kill' },
] as const

describe.each(outages)('$what', ({ what, coordinates, harm }) => {
  describeWithOwnKafka('three brokers', { nodes: 3, transactionVersion: 2 }, (cluster) => {
    test('resume commits after the outage', async () => {
      const { bootstrap, nodes } = cluster()
      const controller = await activeController(cluster())
      const node = nodes.find(({ id }) => id !== controller)
      if (node === undefined) throw new Error('no broker')
      const others = nodes.map(({ id }) => id).filter((id) => id !== node.id)
      const coordinators = await leadersOf(bootstrap, transactionState)
      const client = new CoordinationClient({ kafka: kafkaAt(bootstrap), leaseMs: 60_000 })
      const writers: SteadyWriter[] = []
      while (writers.length < writerCount) {
        const role = freshName('role')
        if ((coordinators[coordinatorPartition(role)] === node.id) !== coordinates) continue
        const commands = freshName('commands')
        await placedTopic(bootstrap, commands, [[...others, node.id]])
        writers.push(new SteadyWriter(client, role, commands))
      }
      await Promise.all(writers.map((writer) => writer.goesOn(5, 60_000)))
      const failedAt = performance.now()
      await node[harm]()
      await Promise.all(writers.map((writer) => writer.goesOn(5, 90_000)))
      const gaps = writers.map((writer) => (writer.longestGapMs(failedAt) / 1_000).toFixed(1))
      tell(`${what}: ${gaps.join(', ')} s without a commit`)
      expect(writers.flatMap((writer) => endsOf(writer)).filter((code) => code !== 'TERM_ENDED')).toEqual([])
      await Promise.all(writers.map((writer) => writer.stop()))
      await client.close()
    })
  })
})
