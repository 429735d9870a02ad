/** A leader whose producer id a partition has forgotten, on real brokers. */
import { expect, test } from 'vitest'
import { describeWithOwnKafka, freshName } from '../support/kafka-suites.js'
import { LiveClients } from '../support/live.js'
import { readCommittedLog } from '../support/raw-log.js'
import { makeTopics } from '../support/topics.js'

const overrides = { 'producer.id.expiration.ms': '500', 'producer.id.expiration.check.interval.ms': '100' }

for (const transactionVersion of [0, 2] as const) {
  describeWithOwnKafka(
    `transaction.version ${transactionVersion}`,
    { nodes: 1, transactionVersion, overrides },
    (cluster) => {
      test('sends after an expiry and a refused record are committed once', async () => {
        const { bootstrap } = cluster()
        const topic = freshName('compacted')
        await makeTopics(bootstrap, [
          { topic, numPartitions: 1, configEntries: [{ name: 'cleanup.policy', value: 'compact' }] },
        ])
        await using clients = new LiveClients(bootstrap)
        const leadership = await clients.newClient().acquire(freshName('idle'))
        const send = (key: string | null) => leadership.send({ topic, messages: [{ key, value: String(key) }] })
        await send('a')
        await new Promise((resolve) => setTimeout(resolve, 1_500))
        for (const key of [null, null]) await expect(send(key)).rejects.toMatchObject({ code: 'REFUSED' })
        await send('b')
        await send('c')
        const committed = async () => (await readCommittedLog(bootstrap, topic)).map(({ value }) => String(value))
        await expect.poll(committed, { timeout: 10_000 }).toEqual(['a', 'b', 'c'])
      })
    },
  )
}
