/** Kafka 4.4 acknowledges an update without a marker in the state's partition, and its cleaner runs afterwards. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { quickCleaner } from '../../consumer/generated-logs.js'
import { startFrameProxy } from '../../support/frame-proxy.js'
import { describeWithOwnKafka, freshName } from '../../support/kafka-suites.js'
import { kafkaAt } from '../../support/kafkajs.js'
import { placedTopic } from '../../support/placement.js'
import { readCommittedLog } from '../../support/raw-log.js'
import { unmeasuredRuntime } from '../../support/unmeasured-runtime.js'

/** No member looks for hanging transactions within a test. */
const leaseMs = 300_000
const longWait = { timeout: 120_000, interval: 250 }
const eagerlyCleaned = {
  'cleanup.policy': 'compact',
  'message.timestamp.type': 'LogAppendTime',
  'min.insync.replicas': '1',
  'segment.ms': '100',
  'min.cleanable.dirty.ratio': '0',
}
const options = { nodes: 3, transactionVersion: 2, kafkaVersion: '4.4.0', overrides: quickCleaner } as const

describeWithOwnKafka('an update without a marker on Kafka 4.4', options, (cluster) => {
  test.each([
    { next: 'the same process', balance: 501, warnings: 0 },
    { next: 'a restarted process', balance: 500, warnings: 1 },
  ])('leaves $balance if $next has the next term', { timeout: 400_000 }, async ({ next, balance, warnings }) => {
    const { bootstrap, nodes } = cluster()
    const name = freshName('wallets')
    const topic = `__coordination_fleet-${name}`
    await placedTopic(bootstrap, topic, [[3]], eagerlyCleaned)
    const proxy = await startFrameProxy(bootstrap)
    onTestFinished(() => proxy.close())
    const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
    const join = async (memberId: string, brokers = bootstrap) => {
      const kafka = kafkaAt(brokers.slice(0, 2))
      const settings = { memberId, leaseMs, requestTimeoutMs: 60_000, logger }
      const client = new CoordinationClient({ runtime: unmeasuredRuntime, kafka, ...settings })
      onTestFinished(() => client.close({ timeoutMs: 0 }))
      const durable = { initial: () => ({ balance: 0 }), partitions: 1 }
      const fleet = new Fleet({ client, name, placement: 'here', durable })
      await fleet.join()
      const add = async (entity: string, amount: number): Promise<number> => {
        await using wallet = await fleet.open(entity)
        return await wallet.update((state) => {
          state.balance += amount
          return state.balance
        })
      }
      return { client, add }
    }
    const logged = async (): Promise<readonly string[]> =>
      (await readCommittedLog(bootstrap, topic))
        .filter(({ key }) => String(key) === 'acme')
        .map(({ value, outcome }) => `${JSON.parse(String(value)).balance} ${outcome}`)

    let member = await join('a', proxy.bootstrap)
    await member.add('acme', 500)
    const commit = proxy.rule({ api: 'EndTxn' }, { do: 'hold' })
    const update = member.add('acme', 1)
    await commit.hit()
    await nodes[2]?.stop()
    commit.release()
    expect(await update).toBe(501)
    await nodes[2]?.start()
    await vi.waitFor(async () => expect(await logged()).toEqual(['500 committed', '501 open']), longWait)

    if (next === 'the same process') await member.client.depose(`${name}/a`)
    else {
      await member.client.close()
      member = await join('a')
    }
    // Each update rolls the segment, until the cleaner has left one record of the entity.
    await vi.waitFor(async () => {
      await member.add('other', 1)
      expect(await logged()).toEqual([`${balance} committed`])
    }, longWait)
    await member.client.close()
    expect(await (await join('b')).add('acme', 0)).toBe(balance)
    expect(logger.warn.mock.calls.filter(([, text]) => /without a marker/.test(text))).toHaveLength(warnings)
  })
})
