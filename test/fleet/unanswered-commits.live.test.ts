/** What a caller of an entity's `send` is told when the response to a commit is lost and somebody else bumps the member's epoch meanwhile. */
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { CoordinationClient } from '../../src/index.js'
import { startFrameProxy } from '../support/frame-proxy.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { kinds } from '../support/kinds.js'
import { readCommittedLog } from '../support/raw-log.js'
import { makeTopics } from '../support/topics.js'
import { unmeasuredRuntime } from '../support/unmeasured-runtime.js'

/** Long, so that neither a renewal nor the end of a lease gets into the way. */
const leaseMs = 120_000
const requestTimeoutMs = 3_000

for (const { name, kind } of kinds()) {
  describeWithKafka(`a write of an entity whose commit gets no response (${name})`, kind, (cluster) => {
    test.each([
      ['resolves, if the broker had committed it', 'holdAnswer'],
      ['is repeated, if the broker never got the commit', 'hold'],
    ] as const)('%s', async (_what, fault) => {
      const brokers = cluster().bootstrap
      const topic = freshName('unanswered')
      await makeTopics(brokers, [{ topic, numPartitions: 1 }])
      const proxy = await startFrameProxy(brokers)
      const clientAt = (bootstrap: readonly string[], memberId: string) =>
        new CoordinationClient({
          runtime: unmeasuredRuntime,
          kafka: kafkaAt(bootstrap),
          memberId,
          leaseMs,
          requestTimeoutMs,
        })
      const client = clientAt(proxy.bootstrap, 'a')
      const operator = clientAt(brokers, 'operator')
      try {
        const fleet = new Fleet({ client, name: topic })
        await fleet.join()
        const handle = await fleet.open('acme')
        const record = (value: string) => ({ topic, messages: [{ value }] })
        await handle.send(record('before'))
        const rule = proxy.rule({ api: 'EndTxn' }, { do: fault })
        const sent = handle.send(record('in doubt'))
        const later = handle.send(record('later'))
        await rule.hit()
        await operator.depose(`${topic}/a`)
        const [position] = await sent
        await later
        // The last marker may still be on its way.
        const log = await readCommittedLog(brokers, topic)
        const committed = log.filter(({ outcome }) => outcome !== 'aborted')
        expect(committed.map(({ value }) => String(value))).toEqual(['before', 'in doubt', 'later'])
        expect(committed[1]?.offset).toBe(position?.offset)
        expect(handle.signal.aborted).toBe(false)
      } finally {
        await client.close()
        await operator.close()
        await proxy.close()
      }
    })
  })
}
