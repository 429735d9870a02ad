/** The time and the rate of updates, beside a plain `send` and PostgreSQL. */
import { leadersOf } from '../../../test/support/placement.js'
import { deleteTopics, makeTopics } from '../../../test/support/topics.js'
import type { Measure, Subject } from '../measure.js'
import { freshName } from '../place.js'
import type { DurableStage } from './accounts.js'
import {
  accountName,
  accountsOn,
  balanceOf,
  countNotices,
  deposit,
  durableOn,
  newAccount,
  notice,
  oneOfEachPartition,
  stateTopicOf,
  sumOf,
} from './accounts.js'
import { type Load, withCallers } from './callers.js'
import { inPostgresql } from './postgresql.js'
import { stageOn } from './stage.js'

/** An account whose partition of `topic` is led by the stage's broker: see `place.ts`. */
async function nearAccount({ brokers, nodeId, partitions }: DurableStage, topic: string): Promise<string> {
  const partition = (await leadersOf(brokers, topic)).indexOf(nodeId ?? -1)
  return oneOfEachPartition(partitions, accountName)[partition] ?? accountName(0)
}

/** Its entities are always served. */
function updating(name: string, load: Load): Subject {
  return {
    name,
    usesLibrary: true,
    async open(bench) {
      const stage = durableOn(await stageOn(bench.brokers), bench)
      const { client, fleet } = await accountsOn(stage)
      await fleet.join()
      const names =
        load.entities === 1
          ? [await nearAccount(stage, stateTopicOf(stage))]
          : Array.from({ length: load.entities }, (_, index) => accountName(index))
      const total = async (): Promise<number> => sumOf(await Promise.all(names.map((one) => balanceOf(fleet, one))))
      // Claims the entities and builds the indexes.
      await total()
      return await withCallers(bench, load, {
        deposit: (account) => deposit(fleet, stage, names[account] ?? ''),
        forgetsBetweenRounds: true,
        totals: async () => ({
          'The sum of the balances': await total(),
          'The number of committed notices': await countNotices(client, stage),
        }),
        async close() {
          await client.close()
          await deleteTopics(stage.brokers, [stage.topic, stateTopicOf(stage)])
        },
      })
    },
  }
}

const single: Load = { entities: 1, callers: 1, sample: 'ms' }

const sending: Subject = {
  name: 'a send of the same records by an entity',
  async open(bench) {
    const stage = durableOn(await stageOn(bench.brokers), bench)
    const topic = freshName()
    const configEntries = [{ name: 'cleanup.policy', value: 'compact' }]
    await makeTopics(stage.brokers, [{ topic, numPartitions: stage.partitions, configEntries }])
    const { client, fleet } = await accountsOn(stage, false)
    await fleet.join()
    const key = await nearAccount(stage, topic)
    // The header of the newest ids has this size on average.
    const state = { key, value: JSON.stringify(newAccount()), headers: { ids: 'i'.repeat(280) } }
    return await withCallers(bench, single, {
      async deposit() {
        await using account = await fleet.open(key)
        await account.send([
          { topic, messages: [state] },
          { topic: stage.topic, messages: [{ key, value: notice }] },
        ])
      },
      forgetsBetweenRounds: false,
      totals: async () => ({ 'The number of committed notices': await countNotices(client, stage) }),
      close: () => client.close(),
    })
  },
}

const many: Load = { entities: 1_000, callers: 512, sample: 'rate' }
const bothWays = (load: Load): readonly Subject[] => [inPostgresql(load, 'on'), inPostgresql(load, 'off')]

export const updateMeasures: readonly Measure[] = [
  {
    name: 'durable-one',
    title: 'One update at a time, with an id, a state of 200 bytes and one record',
    unit: 'ms',
    better: 'lower',
    rounds: 3,
    subjects: [sending, updating('mandate, update', single), ...bothWays(single)],
  },
  {
    name: 'durable-many',
    title: 'Updates of 1,000 entities, with ids',
    unit: 'updates/s',
    better: 'higher',
    rounds: 3,
    subjects: [...bothWays(many), updating('mandate, 512 callers', many)],
  },
]
