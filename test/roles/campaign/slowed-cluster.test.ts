/** How long a lookup stays fresh (I10, fresh knowledge) when the cluster's speed changes. */
import { expect, test } from 'vitest'
import { distantKafka } from '../../support/distant-kafka.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'

const slowMs = 700

useCluster()

/** Two members that have both led at `roundTripMs`. The first leads, and the second stands by. */
async function pair(roundTripMs: () => number) {
  const open = (memberId: string) =>
    newClient({ kafka: distantKafka(clock, cluster, roundTripMs), memberId, partitions: 1 })
  const [first, second] = [open('first'), open('second')]
  await clock.settle(second.acquire('pump').then((one) => one.resign()))
  const leadership = await clock.settle(first.acquire('pump'))
  const next = second.acquire('pump')
  await clock.advance(10_000)
  return {
    async handoverMs(): Promise<number> {
      // A renewal in flight would delay the resignation.
      await clock.settle(leadership.renew())
      const startedAt = clock.monotonicNow()
      await clock.settle(Promise.all([leadership.resign(), next]))
      return clock.monotonicNow() - startedAt
    },
    close: () => clock.settle(Promise.all([first.close(), second.close()])),
  }
}

test.each([
  { formerMs: slowMs, roundTrips: 9 },
  { formerMs: 1, roundTrips: 12 },
])('a handover at 700 ms a response takes $roundTrips of them after a time at $formerMs ms', async (expected) => {
  let roundTripMs = expected.formerMs
  const members = await pair(() => roundTripMs)
  roundTripMs = slowMs
  await clock.advance(60_000)
  expect(await members.handoverMs()).toBe(expected.roundTrips * slowMs)
  await members.close()
})

test.each([1, 2, 3])('none of %i held-up lookups in a row allows an epoch bump', async (times) => {
  const members = await pair(() => 1)
  cluster.rule({ api: 'DescribeTransactions', times }, { do: 'delay', ms: slowMs })
  const lookups = cluster.rule({ api: 'DescribeTransactions', times: 100 }, { do: 'delay', ms: 0 })
  const handover = members.handoverMs()
  expect(await handover).toBeGreaterThan(times * slowMs)
  await clock.settle(lookups.hit())
  await members.close()
})
