/** A fleet that is owned by partition over the dev broker. */
import { expect, onTestFinished, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { startDevBroker } from '../../../src/testing/index.js'
import { namesIn, partitions } from '../../fleet/partitions/pods.js'
import { eventually } from '../../support/eventually.js'
import { kafkaAt } from '../../support/kafkajs.js'

test.each([0, 2] as const)(
  'partitions move with their state and ids at transaction.version %i',
  async (transactionVersion) => {
    const broker = await startDevBroker({ transactionVersion })
    onTestFinished(() => broker.close())
    const names = Array.from({ length: partitions }, (_, partition) => namesIn(partition, 1)).flat()

    async function member(memberId: string) {
      const client = new CoordinationClient({ kafka: kafkaAt(broker.bootstrap), memberId })
      onTestFinished(() => client.close())
      const durable = { initial: () => ({ count: 0 }), partitions }
      const fleet = new Fleet({ client, name: 'counters', placement: 'partition', durable })
      await fleet.join()
      async function count(name: string, id: string): Promise<number> {
        await using counter = await fleet.open(name)
        return await counter.update((state) => ++state.count, { id })
      }
      return {
        fleet,
        count: (those: readonly string[], id: string) =>
          eventually(() => Promise.all(those.map((name) => count(name, id)))),
      }
    }

    const a = await member('a')
    expect(await a.count(names, 'first')).toEqual([1, 1, 1, 1])
    const b = await member('b')
    const moved = names.slice(2)
    expect(await b.count(moved, 'second')).toEqual([2, 2])
    await expect(a.fleet.open(moved[0] ?? '')).rejects.toMatchObject({ code: 'NOT_OWNER', owner: 'b' })
    await a.fleet.leave()
    expect(await b.count(names, 'first')).toEqual([1, 1, 1, 1])
    expect(await b.count(names, 'third')).toEqual([2, 2, 3, 3])
  },
)
