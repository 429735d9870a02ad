/** Trace context on real brokers: in every guarded record, and in no record of the library's own topics. */
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { fleetTopic } from '../../src/format/fleet/topic.js'
import { CoordinationClient } from '../../src/index.js'
import { describeWithKafka, freshName } from '../support/kafka-suites.js'
import { kafkaAt } from '../support/kafkajs.js'
import { kinds } from '../support/kinds.js'
import { headerText, readCommittedLog } from '../support/raw-log.js'
import { makeTopics } from '../support/topics.js'
import { inSpan, pathOfHeader, recordEachTest } from './recorded-spans.js'

for (const { name, kind } of kinds()) {
  describeWithKafka(`trace context (${name})`, kind, (cluster) => {
    recordEachTest()

    test("travels in each caller's records, and nowhere else", async () => {
      const { bootstrap } = cluster()
      const [topic, coordination] = [freshName('traced'), freshName('coordination')]
      await makeTopics(bootstrap, [{ topic }])
      const callers = Array.from({ length: 10 }, (_, index) => `caller-${index}`)
      await inSpan('process', async () => {
        await using client = new CoordinationClient({ kafka: kafkaAt(bootstrap), topic: coordination, partitions: 1 })
        const fleet = new Fleet({ client, name: topic, address: 'http://localhost:3000' })
        await fleet.join()
        await using entity = await fleet.open('acme', { signal: AbortSignal.timeout(120_000) })
        for (const writer of [await client.acquire(topic), entity]) {
          await Promise.all(callers.map((value) => inSpan(value, () => writer.send({ topic, messages: [{ value }] }))))
          await writer.renew()
        }
      })
      const records = (await readCommittedLog(bootstrap, topic)).filter(({ outcome }) => outcome === 'committed')
      expect(records.map((record) => [String(record.value), pathOfHeader(headerText(record, 'traceparent'))])).toEqual(
        [...callers, ...callers].map((caller) => [caller, `process > ${caller} > mandate.write`]),
      )
      // No marker lies between the first ten, so they shared a transaction.
      expect(records[9]?.offset).toBe((records[0]?.offset ?? 0n) + 9n)
      for (const own of [coordination, fleetTopic(coordination)]) {
        const log = await readCommittedLog(bootstrap, own)
        expect(new Set(log.map((record) => headerText(record, 'traceparent')))).toEqual(new Set([undefined]))
      }
    })
  })
}
