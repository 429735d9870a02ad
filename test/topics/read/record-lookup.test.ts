/** How much the lookups of single records fetch. */
import { expect, test } from 'vitest'
import { internalsOf } from '../../../src/client/internals.js'
import { RecordLookup } from '../../../src/topics/read/record-lookup.js'
import { clock, cluster, durationOf, newClient, useCluster, withOrders } from '../../support/memory.js'

useCluster(withOrders)

/** Looks up each `step`th of 16,000 records of 400 bytes, in batches of 32. Returns the size limit of each Fetch. */
async function fetchedSizes(step: number): Promise<readonly number[]> {
  for (let base = 0; base < 16_000; base += 32) {
    const record = (_: unknown, index: number) => {
      return { key: Buffer.from(`${base + index}`), value: Buffer.alloc(400), headers: [], timestamp: 0n }
    }
    cluster.append('orders', 0, { records: Array.from({ length: 32 }, record) })
  }
  await clock.advance(50)
  const fetches = cluster.rule({ api: 'Fetch', times: 10_000 }, { do: 'delay', ms: 0 })
  const lookup = new RecordLookup(internalsOf(newClient()).services.cluster, 'orders', new AbortController().signal)
  const offsets = Array.from({ length: 16_000 / step }, (_, index) => index * step)
  const found = await clock.settle(Promise.all(offsets.map((at) => lookup.find(0, BigInt(at), Infinity))))
  expect(found.map((record) => Number(String(record?.key)))).toEqual(offsets)
  return fetches.treated.map(({ request }) =>
    request.api === 'Fetch' ? (request.topics[0]?.partitions[0]?.maxBytes ?? Infinity) : Infinity,
  )
}

test('records that lie far apart are fetched one batch at a time', async () => {
  const sizes = await fetchedSizes(1_000)
  expect(sizes).toHaveLength(16)
  expect(Math.max(...sizes)).toBeLessThan(32_000)
})

test('records that lie close together share requests', async () => {
  expect((await fetchedSizes(40)).length).toBeLessThan(25)
})

test('records of one partition that lie far apart share a round trip', async () => {
  await fetchedSizes(8_000)
  cluster.rule({ api: 'Fetch', times: 10_000 }, { do: 'delayAnswer', ms: 100 })
  const lookup = new RecordLookup(internalsOf(newClient()).services.cluster, 'orders', new AbortController().signal)
  const found = Promise.all([0n, 5_000n, 10_000n, 15_000n].map((offset) => lookup.find(0, offset, Infinity)))
  expect(await durationOf(found)).toBeLessThan(200)
})
