/** This library. The broker refuses the writes of a leader that was replaced. */
import { CoordinationClient } from '../../../src/index.js'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { makeTopics } from '../../../test/support/topics.js'
import type { OpenRival } from './rival.js'

const topic = 'bench-rivals-data'

export const openMandate: OpenRival = async ({ bench, member, leaseMs }) => {
  await makeTopics(bench.brokers, [{ topic, numPartitions: 1 }])
  const client = new CoordinationClient({ kafka: kafkaAt(bench.brokers), memberId: member, leaseMs })
  return {
    async campaign(role) {
      const leadership = await client.acquire(role)
      return {
        isLeading: () => !leadership.signal.aborted && leadership.remainingMs() > 0,
        write: (value) => leadership.send({ topic, messages: [{ value }] }),
        resign: () => leadership.resign(),
      }
    },
    close: () => client.close(),
  }
}
