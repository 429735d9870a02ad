/** Members come, leave and are cut off, leaders move and responses are lost, in an order that a seed chooses. */
import { expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import type { Shard } from '../../../src/fleet/index.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { rounds } from '../../support/form.js'
import { copied, createTopics, numbers, offsetOf, write } from '../../support/input-topic.js'
import { clock, cluster, until, useCluster, withOrders } from '../../support/memory.js'
import { copy, lead, leaseMs } from './leaders.js'

useCluster({ ...withOrders, brokers: 3 })

const shards = 7
const steps = 40
const apis = ['EndTxn', 'Produce', 'TxnOffsetCommit', 'AddPartitionsToTxn', 'Fetch', 'OffsetFetch'] as const

test.each(numbers(rounds(5, 100), 1))(
  'seed %s: each record is copied once and in order, and the shares become even',
  async (seed) => {
    const random = seededRandom(Number(seed))
    const below = (count: number): number => Math.floor(random() * count)
    const work = (shard: Shard) =>
      copy(shard, async () => {
        await sleep(clock, below(50))
        if (below(30) === 0) throw new Error('by chance')
      })
    let started = 0
    const start = () => lead(`member-${started++}`, shards, work)
    createTopics(shards)
    const members = [start(), start()]
    const disturb = (how: 'cut' | 'silence'): void => {
      const link = members[below(members.length)]?.link
      link?.[how]()
      clock.setTimer(below(2 * leaseMs), () => link?.heal())
    }
    const loseOne = (fault: 'cut' | 'cutAnswer') =>
      cluster.rule({ api: apis[below(apis.length)] ?? 'EndTxn', skip: below(3) }, { do: fault })
    const events: readonly (() => unknown)[] = [
      () => members.length < 5 && members.push(start()),
      () => members.length > 1 && members.splice(below(members.length), 1)[0]?.client.close(),
      () => disturb(below(2) === 0 ? 'cut' : 'silence'),
      () => cluster.moveLeader('in', below(shards), 1 + below(3)),
      () => loseOne('cut'),
      () => loseOne('cutAnswer'),
    ]
    for (let step = 0; step < steps; step++) {
      for (let partition = 0; partition < shards; partition++) write(partition, [String(partition * steps + step)])
      await clock.advance(below(80))
      events[below(events.length)]?.()
      await clock.advance(below(2) * below(3_000))
    }
    const isEven = () => members.every(({ serving }) => Math.abs(serving.size - shards / members.length) < 1)
    const served = () =>
      members
        .flatMap(({ serving }) => [...serving])
        .sort()
        .join()
    const isRead = () => numbers(shards).every((partition) => offsetOf(Number(partition)) === BigInt(steps))
    await clock.advance(2 * leaseMs)
    await until(() => isEven() && served() === numbers(shards).join() && isRead(), 4 * leaseMs)
    await clock.advance(100)
    expect(copied()).toEqual(numbers(shards * steps))
  },
)
