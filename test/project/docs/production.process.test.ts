/** The production guide's program on the dev broker. `production.long.test.ts` measures all its failures on real Kafka. */
import { expect, test } from 'vitest'
import { startDevBroker } from '../../../src/testing/index.js'
import { mistakesIn } from '../../support/mistakes.js'
import { type Replica, Service } from './production-service.js'

test.each([
  ['a deploy', (leader: Replica) => leader.signal('SIGTERM'), 0],
  ['a function that returns', (leader: Replica) => leader.fail('returns'), 1],
  ['an uncaught exception', (leader: Replica) => leader.fail('throws in a timer'), 1],
])('after %s, the process ends, and the standby works on', async (_, cause, code) => {
  await using broker = await startDevBroker()
  broker.cluster.createTopic('commands')
  await using service = await Service.start(broker.bootstrap)
  const { replica, term } = await service.settled()
  const { program } = replica
  await cause(replica)
  expect(await program.ended, program.output).toBe(code)
  expect(mistakesIn(program.output)).toEqual([])

  const { replica: successor } = await service.workAfter(term)
  expect(successor).not.toBe(replica)
  const metrics = await (await fetch(`http://127.0.0.1:${successor.port}/metrics`)).text()
  expect(metrics).toContain(`mandate_held{role="${service.role}"} 1`)
})
