/** A move whose target needs minutes to read the partition, as under a quota. */
import { expect, test } from 'vitest'
import { clock, cluster, durationOf, useCluster, withOrders } from '../../support/memory.js'
import { type Pod, stateTopic } from '../durable/wallets.js'
import { add, member, nameIn, namesIn, owners } from './pods.js'

useCluster(withOrders)

const times = Number.POSITIVE_INFINITY
const large = 3
const value = Buffer.from(JSON.stringify({ balance: 100, more: 'x'.repeat(900_000) }))
let storedUpTo = 0n

/** Delays each Fetch of the stored records. The owner's Fetches are at the end of the log, and stay fast. */
function delayReadAhead(ms: number) {
  return cluster.rule(
    {
      times,
      when: ({ request }) =>
        request.api === 'Fetch' &&
        request.topics[0]?.topic === stateTopic &&
        request.topics[0].partitions.some(({ partition, offset }) => partition === large && offset < storedUpTo),
    },
    { do: 'delay', ms },
  )
}

/** `b` has just joined, and needs two minutes to read the large partition of `a`. */
async function slowPair() {
  const a = await member('a', { cacheBytes: 0 })
  for (const name of namesIn(large, 81).slice(1)) {
    const records = [{ key: Buffer.from(name), value, headers: [], timestamp: 0n }]
    storedUpTo = cluster.append(stateTopic, large, { records })
  }
  await clock.advance(3_000)
  const slowness = delayReadAhead(3_000)
  return { a, b: await member('b', { cacheBytes: 0 }), slowness }
}

const ownerOfLarge = async (pod: Pod): Promise<string | undefined> => (await owners(pod))[large]

test('the old owner serves on while the read makes progress, and nobody waits for it', async () => {
  const { a, b } = await slowPair()
  await clock.advance(100_000)
  expect(await ownerOfLarge(a)).toBe('a')
  expect(await durationOf(add(a, nameIn(large), 1))).toBeLessThan(1_000)
  for (let seconds = 0; seconds < 60 && (await ownerOfLarge(a)) !== 'b'; seconds++) await clock.advance(1_000)
  expect(await durationOf(add(b, nameIn(large), 1))).toBeLessThan(1_000)
})

test('the move goes on when the read has stood still for 30 s', async () => {
  const { a, slowness } = await slowPair()
  await clock.advance(50_000)
  slowness.remove()
  delayReadAhead(600_000)
  await clock.advance(15_000)
  expect(await ownerOfLarge(a)).toBe('a')
  await clock.advance(30_000)
  expect(await ownerOfLarge(a)).toBe('b')
})

test('an old owner that leaves serves on while the read makes progress', async () => {
  const { a, b } = await slowPair()
  const leaving = a.fleet.leave({ timeoutMs: 600_000 })
  await clock.advance(100_000)
  expect(await durationOf(add(a, nameIn(large), 1))).toBeLessThan(1_000)
  expect(await durationOf(leaving)).toBeLessThan(60_000)
  expect(await durationOf(add(b, nameIn(large), 1))).toBeLessThan(1_000)
})

test('an old owner without hooks serves until 3 s before the end of its leave', async () => {
  const { a, b } = await slowPair()
  const leaving = a.fleet.leave({ timeoutMs: 10_000 })
  await clock.advance(6_900)
  expect(await ownerOfLarge(b)).toBe('a')
  expect(await durationOf(leaving)).toBeLessThan(1_000)
})
