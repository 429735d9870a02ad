/** Kafka 4.4 ends a dead member's transaction without a marker in a partition that has no leader. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { tell } from '../../support/form.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { kinds } from '../../support/kinds.js'
import { placedTopic } from '../../support/placement.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

const leaseMs = 15_000
/** The broker must not abort the transaction while the partition still has a leader. */
const transactionTimeoutMs = 300_000
const longWait = { timeout: 120_000, interval: 250 }

for (const { name, kind } of kinds({ nodes: 3 })) {
  describeWithOwnKafka(
    `a hanging transaction on Kafka 4.4 (${name})`,
    { ...kind, kafkaVersion: '4.4.0' },
    (cluster) => {
      test("is aborted by the entity's next owner, and committed readers go on", async () => {
        const { bootstrap, nodes } = cluster()
        const topic = freshName('hanging')
        await placedTopic(bootstrap, topic, [[3]])
        const proxy = await startFrameProxy(bootstrap)
        onTestFinished(() => proxy.close())
        const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
        const join = async (memberId: string, brokers: readonly string[]): Promise<Fleet> => {
          const kafka = kafkaAt(brokers.slice(0, 2))
          const client = new CoordinationClient({
            runtime: unmeasuredRuntime,
            kafka,
            memberId,
            leaseMs,
            transactionTimeoutMs,
            logger,
          })
          onTestFinished(() => client.close({ timeoutMs: 0 }))
          const fleet = new Fleet({ client, name: topic, placement: 'here' })
          await fleet.join()
          return fleet
        }
        const record = (value: string) => ({ topic, messages: [{ value }] })

        const dying = await (await join('a', proxy.bootstrap)).open('acme')
        await dying.send(record('before'))
        await dying.renew()
        const commit = proxy.rule({ api: 'EndTxn' }, { do: 'hold' })
        dying.send(record('hangs')).catch(() => undefined)
        await commit.hit()
        proxy.silence('toBroker')
        await nodes[2]?.stop()
        const successor = await join('b', bootstrap)
        const entity = await vi.waitFor(() => successor.open('acme'), longWait)
        await nodes[2]?.start()
        await entity.send(record('behind'))

        const from = performance.now()
        const aborted = [
          expect.objectContaining({ transactionalId: `${topic}/a` }),
          expect.stringMatching(/was aborted/),
        ]
        await vi.waitFor(() => expect(logger.warn).toHaveBeenCalledWith(...aborted), longWait)
        tell(`aborted ${Math.round(performance.now() - from)} ms after the successor's first write`)
        await vi.waitFor(async () => {
          const log = await readCommittedLog(bootstrap, topic)
          const outcomes = log.map(({ value, outcome }) => `${value} ${outcome}`)
          expect(outcomes).toEqual(['before committed', 'hangs aborted', 'behind committed'])
        }, longWait)
      }, 400_000)
    },
  )
}
