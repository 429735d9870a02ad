/**
 * A broker that crashes while leaders write, where Kafka takes longer to do without it than five seconds, as it does by default: who is
 * not coordinated by it waits, and keeps the term.
 */
import { describe, expect, test } from 'vitest'
import { CoordinationClient } from '../../../src/index.js'
import { tell } from '../../support/form.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import {
  activeController,
  coordinatorPartition,
  leadersOf,
  placedTopic,
  transactionState,
} from '../../support/placement.js'
import { findingsOf, firstWritesMs, SteadyWriter } from './steady-writer.js'

/** Kafka's default is 9 s. This leaves a busy machine as much again before a request of 12 s is given up. */
const overrides = { 'broker.session.timeout.ms': '7000', 'broker.heartbeat.interval.ms': '500' }
const writerCount = 8

describe.each(kinds({ nodes: 3 }))('$name', ({ kind }) => {
  describeWithOwnKafka('a broker that crashes', { ...kind, overrides }, (cluster) => {
    test('ends no term of a role that another broker coordinates', async () => {
      const { bootstrap, nodes } = cluster()
      // Where the controllers have to find a leader first, Kafka takes longer than a request has.
      const controller = await activeController(cluster())
      const node = nodes.find(({ id }) => id !== controller)
      if (node === undefined) throw new Error('no broker')
      const others = nodes.map(({ id }) => id).filter((id) => id !== node.id)
      const coordinators = await leadersOf(bootstrap, transactionState)
      const client = new CoordinationClient({
        kafka: kafkaAt(bootstrap),
      })
      const writers: SteadyWriter[] = []
      while (writers.length < writerCount) {
        const role = freshName('role')
        if (coordinators[coordinatorPartition(role)] === node.id) continue
        const commands = freshName('commands')
        await placedTopic(bootstrap, commands, [[...others, node.id]])
        writers.push(new SteadyWriter(client, role, commands))
      }
      await Promise.all(writers.map((writer) => writer.goesOn(5, firstWritesMs)))
      const killedAt = performance.now()
      await node.kill()
      await Promise.all(writers.map((writer) => writer.goesOn(5, 60_000)))
      const gaps = writers.map((writer) => writer.longestGapMs(killedAt))
      tell(`crash of a broker: ${Math.max(...gaps).toFixed(0)} ms without a write at most`)
      expect(Math.max(...gaps), 'Kafka was slow enough to tell').toBeGreaterThan(5_000)
      expect(writers.map(({ terms }) => terms.map(({ endedBy }) => endedBy))).toEqual(writers.map(() => [undefined]))
      await Promise.all(writers.map((writer) => writer.stop()))
      for (const writer of writers) expect(await findingsOf(bootstrap, writer)).toEqual([])
      await client.close()
    })
  })
})
