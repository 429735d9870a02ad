/** This library. The broker refuses the writes of a leader that was replaced. */
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { makeTopics } from '../../../test/support/topics.js'
import { loadLibrary } from '../measure.js'
import type { Rival, RivalOptions } from './rival.js'

const topic = 'bench-rivals-data'

export async function openMandate({ bench, member, leaseMs }: RivalOptions, exitNotice = false): Promise<Rival> {
  await makeTopics(bench.brokers, [{ topic, numPartitions: 1 }])
  const { CoordinationClient } = await loadLibrary(bench.library)
  const client = new CoordinationClient({ kafka: kafkaAt(bench.brokers), memberId: member, leaseMs, exitNotice })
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
