/** This library. The broker refuses the writes of a leader that was replaced. */
import type { Shard } from '../../../src/fleet/index.js'
import { aborted } from '../../../test/support/aborted.js'
import { kafkaAt } from '../../../test/support/kafkajs.js'
import { makeTopics } from '../../../test/support/topics.js'
import { loadFleet, loadLibrary } from '../measure.js'
import type { Rival, RivalOptions } from './rival.js'

const topic = 'bench-rivals-data'

async function openClient({ bench, member, leaseMs }: RivalOptions, exitNotice: boolean) {
  await makeTopics(bench.brokers, [{ topic, numPartitions: 1 }])
  const { CoordinationClient } = await loadLibrary(bench.library)
  return new CoordinationClient({ kafka: kafkaAt(bench.brokers), memberId: member, leaseMs, exitNotice })
}

/** Each role is the one shard of a fleet. */
export async function openShards(options: RivalOptions): Promise<Rival> {
  const [client, { Fleet }] = await Promise.all([openClient(options, true), loadFleet(options.bench.library)])
  return {
    campaign: (name) =>
      new Promise((resolve, reject) => {
        const fleet = new Fleet({ client, name, exitNotice: true })
        const work = (shard: Shard): Promise<void> => {
          resolve({
            isLeading: () => !shard.signal.aborted,
            write: (value) => shard.send({ topic, messages: [{ value }] }),
            resign: () => fleet.leave(),
          })
          return aborted(shard.signal)
        }
        fleet.lead('set', 1, work).catch(reject)
      }),
    close: () => client.close(),
  }
}

export async function openMandate(options: RivalOptions, exitNotice = false): Promise<Rival> {
  const client = await openClient(options, exitNotice)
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
