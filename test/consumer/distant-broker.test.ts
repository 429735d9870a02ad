/** Reading a backlog of few partitions from a broker that is a slow round trip away. */
import { expect, test } from 'vitest'
import type { ApiRequest, ApiResponse } from '../../src/kafka/requests/api-table.js'
import { interposed } from '../support/interposed.js'
import { clock, cluster, pause, until, useCluster, watchedClient } from '../support/memory.js'
import { follow } from './readers.js'

useCluster()

const MiB = 2 ** 20
const batchBytes = 100_000
const key = Buffer.alloc(batchBytes)

/** Each partition of 'in' holds 36 MB. */
function reader(roundTripMs: number, partitions = 1) {
  cluster.createTopic('in', { partitions })
  for (let count = 0; count < 360 * partitions; count++) {
    cluster.append('in', count % partitions, { records: [{ key, value: null, headers: [], timestamp: 5n }] })
  }
  const seen = { fetches: 0, lookups: 0, batches: 0, largestLimit: 0 }
  const kafka = interposed(cluster, async ({ request }, pass) => {
    if (request.api === 'Metadata' && seen.fetches > 1) seen.lookups += 1
    if (request.api !== 'FetchCommitted') return pass()
    seen.fetches += 1
    const asked = request as ApiRequest<'FetchCommitted'>
    for (const { maxBytes = asked.partitionMaxBytes } of asked.topics.flatMap((topic) => topic.partitions)) {
      seen.largestLimit = Math.max(seen.largestLimit, maxBytes)
    }
    const response = await pass()
    await pause(roundTripMs)
    const { topics } = response as ApiResponse<'FetchCommitted'>
    seen.batches += topics.flatMap((topic) => topic.partitions).flatMap(({ batches }) => batches).length
    return response
  })
  return { client: watchedClient({ kafka }).client, seen }
}

test('36 MB of one partition take 11 round trips of 20 ms', async () => {
  const { client, seen } = reader(20)
  const { values, ended } = follow(client.read('in', { until: 'end' }))
  expect(await clock.settle(ended)).toBeUndefined()
  expect(values.length).toBe(360)
  expect(seen).toEqual({ fetches: 11, lookups: 0, batches: 360, largestLimit: 4 * MiB })
})

test.each([
  ['a near broker', 1, 1, 1, 0],
  ['a slow link', 1, 300, 1, 0],
  ['16 partitions', 1, 20, 16, 0],
  // Any loop waits for its first response.
  ['a slow loop', 2, 20, 1, 50],
])('with %s, a partition asks for at most %i MiB', async (_, mebibytes, roundTripMs, partitions, handlerMs) => {
  const { client, seen } = reader(roundTripMs, partitions)
  const { values } = follow(client.read('in', { maxMessages: 5 }), async () => {
    if (handlerMs > 0) await pause(handlerMs)
  })
  await until(() => values.length >= 100)
  expect(seen.largestLimit).toBe(mebibytes * MiB)
})

test('a loop that gets stuck holds at most two enlarged responses', async () => {
  const { client, seen } = reader(20)
  const { values } = follow(client.read('in'), async () => {
    if (values.length >= 100) await new Promise(() => undefined)
  })
  await clock.advance(5_000)
  expect(seen.largestLimit).toBe(4 * MiB)
  expect((seen.batches - values.length) * batchBytes).toBeLessThan(8.2 * MiB)
})
