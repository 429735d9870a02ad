/** More guarded records than a quota lets through while a lease lasts: they arrive late, and the role stays. */
import { expect, test } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { describeWithOwnKafka } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { warningsTo } from '../support/logger.js'
import { limitProducers } from '../support/quota.js'
import { makeTopics } from '../support/topics.js'

const bytesPerSecond = 64 * 1024
const leaseMs = 10_000
const value = Buffer.alloc(20_000, 'x')
const records = 50

// Over the default 11 s, a quota would let this many through at once.
const withQuotas = { nodes: 1, transactionVersion: 2, overrides: { 'quota.window.num': '3' } } as const

describeWithOwnKafka('a produce quota', withQuotas, (cluster) => {
  test('delays sends, and neither loses them nor the role', async () => {
    const { bootstrap } = cluster()
    const warnings: string[] = []
    const client = new CoordinationClient({ kafka: kafkaAt(bootstrap), leaseMs, logger: warningsTo(warnings) })
    await makeTopics(bootstrap, [{ topic: 'jobs', numPartitions: 3 }])
    const leadership = await client.acquire('orders')
    await limitProducers(bootstrap[0] ?? '', bytesPerSecond)
    const sends = Array.from({ length: records }, () => leadership.send({ topic: 'jobs', messages: [{ value }] }))
    expect((await Promise.all(sends)).flat()).toHaveLength(records)
    expect(leadership.signal.aborted).toBe(false)
    expect(warnings.filter((message) => message.includes('quota'))).toHaveLength(1)
    await limitProducers(bootstrap[0] ?? '', undefined)
    await client.close()
  })
})
