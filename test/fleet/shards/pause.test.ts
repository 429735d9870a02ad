/** Counts the round trips for which nobody reads a shard when its member leaves. */
import { expect, test } from 'vitest'
import { createTopics, group, write } from '../../support/input-topic.js'
import { clock, until, useCluster, withOrders } from '../../support/memory.js'
import { lead } from './leaders.js'

useCluster(withOrders)

const roundTripMs = 20

test('readers pause for the handoff, the lookup of the group and one Fetch, however many they are', async () => {
  const shards = 40
  createTopics(shards)
  const stoppedAt = new Map<number, number>()
  const pauses: number[] = []
  const start = (memberId: string) =>
    lead(memberId, shards, async ({ number, read }) => {
      for await (const _ of read('in', group)) pauses.push(clock.monotonicNow() - (stoppedAt.get(number) ?? 0))
      stoppedAt.set(number, clock.monotonicNow())
      write(number, ['next'])
    })
  const [one, two] = [start('one'), start('two')]
  await clock.advance(2_200)
  for (const { link } of [one, two]) link.carry = ({ arrive }) => void clock.setTimer(roundTripMs / 2, arrive)
  await clock.settle(one.fleet.leave())
  await until(() => pauses.length === shards / 2)
  expect(Math.max(...pauses) / roundTripMs).toBeLessThan(8)
})
