/** Reading many partitions whose batches exceed a partition's share of the read budget. */
import { expect, test } from 'vitest'
import type { ApiRequest, ApiResponse } from '../../src/kafka/requests/api-table.js'
import { interposed } from '../support/interposed.js'
import { clock, cluster, pause, until, useCluster, watchedClient } from '../support/memory.js'
import { follow } from './readers.js'

useCluster()

type Request = ApiRequest<'FetchCommitted'>
type Response = ApiResponse<'FetchCommitted'>

const kB = 1_000
const responseBytes = 8 * 2 ** 20
const budgetBytes = 64 * 2 ** 20
/** Gives the loop time between two responses, so that the counts are those of a loop that keeps up. */
const roundTripMs = 1
const filler = Buffer.alloc(1_000 * kB)

/** Gives each partition batches of these sizes, with one record each. Returns the bytes of all. */
function fill(topic: string, partitions: number, sizesOf: (partition: number) => readonly number[]): number {
  cluster.createTopic(topic, { partitions })
  let sum = 0
  for (let partition = 0; partition < partitions; partition++) {
    for (const size of sizesOf(partition)) {
      const records = [{ key: filler.subarray(0, size), value: null, headers: [], timestamp: 5n }]
      cluster.append(topic, partition, { records })
      sum += size
    }
  }
  return sum
}

/**
 * Cuts a response as Kafka does (KIP-74): only the first partition with records gets a batch above a limit, and the
 * start of a batch fills the rest of a limit. The cluster in memory gives each partition a whole batch.
 */
function cut(request: Request, response: Response, sent: Map<string, number>): Response {
  const asked = request.topics.flatMap(({ partitions }) => partitions)
  let used = 0
  const topics = response.topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map((one) => {
      const limit = Math.min(asked.shift()?.maxBytes ?? request.partitionMaxBytes, request.maxBytes - used)
      let whole = 0
      const batches = one.batches.filter(({ bytes }, index) => {
        whole += bytes
        return whole <= limit || (used === 0 && index === 0)
      })
      const last = batches.at(-1)
      if (last === undefined) return { ...one, batches }
      const kept = batches.reduce((sum, { bytes }) => sum + bytes, 0)
      const bytes = last.lastOffset + 1n < one.lastStableOffset ? Math.max(kept, limit) : kept
      used += bytes
      sent.set(topic, (sent.get(topic) ?? 0) + bytes)
      return { ...one, batches }
    }),
  }))
  return { ...response, topics }
}

function reader(withhold: (response: Response) => Response = (response) => response) {
  const requests: Request[] = []
  const sent = new Map<string, number>()
  const kafka = interposed(cluster, async ({ request }, pass) => {
    if (request.api !== 'FetchCommitted') return pass()
    const asked = { ...request } as Request
    requests.push(asked)
    // Only `cut` may end the response, or the batches that it drops would use up the room.
    Object.assign(request, { maxBytes: 2 ** 31 - 1 })
    const whole = await pass()
    await pause(roundTripMs)
    return { ...whole, ...cut(asked, withhold(whole as Response), sent) }
  })
  return { client: watchedClient({ kafka }).client, requests, sent }
}

const mixed = (partition: number): number => 1 + ((partition * 7_919) % 1_000) * kB
const forEver = (): Promise<never> => new Promise(() => undefined)

test.each<[number, string, (partition: number) => number[], number]>([
  [400, 'one batch of 200 kB', () => [200 * kB], 12],
  [100, 'two batches of 1 MB', () => [1_000 * kB, 1_000 * kB], 32],
  [1_000, 'one batch of 100 kB', () => [100 * kB], 16],
  [300, 'batches of mixed sizes', (partition) => [mixed(partition), kB, mixed(partition + 500) >> 2], 32],
])('%i partitions with %s need few more Fetches than their bytes', async (partitions, _, sizesOf, most) => {
  const bytes = fill('in', partitions, sizesOf)
  const { client, requests } = reader()
  const { values, ended } = follow(client.read('in', { until: 'end' }))
  expect(await clock.settle(ended)).toBeUndefined()
  expect(values.length).toBe(partitions * sizesOf(0).length)
  expect(requests.length).toBeGreaterThan(bytes / responseBytes)
  expect(requests.length).toBeLessThanOrEqual(most)
})

test('a stuck loop holds one large batch of each partition, and starves no other loop', async () => {
  const size = 200 * kB
  fill('stuck', 400, () => [size, size, size])
  fill('in', 100, () => [size, size])
  const { client, requests, sent } = reader()
  follow(client.read('stuck'), forEver)
  await clock.advance(5_000)
  // The loop has taken one batch, so that partition has fetched another.
  expect(Math.floor((sent.get('stuck') ?? 0) / size)).toBe(401)
  requests.length = 0
  const { values } = follow(client.read('in'))
  await until(() => values.length === 200)
  expect(requests.length).toBeLessThanOrEqual(12)
})

test('partitions with small batches keep their share beside one with large batches', async () => {
  fill('in', 400, (partition) => (partition % 40 === 0 ? [1_000 * kB] : Array(10).fill(40 * kB)))
  const { client, sent } = reader()
  follow(client.read('in'), forEver)
  await clock.advance(5_000)
  expect(sent.get('in')).toBeLessThan(budgetBytes + 10 * 1_000 * kB)
})

test('partitions that wait for tiered storage keep their share', async () => {
  fill('in', 100, () => [kB])
  const { client, requests } = reader((response) => ({
    ...response,
    topics: response.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map((one, index) => (index === 0 ? one : { ...one, batches: [] })),
    })),
  }))
  const { values, ended } = follow(client.read('in', { until: 'end' }))
  await clock.settle(ended)
  expect(values.length).toBe(100)
  const asked = requests.flatMap(({ topics }) => topics.flatMap(({ partitions }) => partitions))
  expect(asked.filter(({ maxBytes }) => maxBytes !== undefined)).toEqual([])
})
