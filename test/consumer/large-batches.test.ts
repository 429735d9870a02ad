/** A backlog is copied in batches of up to 4 MiB, as far as the writer's limits allow. */
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import type { ClientOptions } from '../../src/index.js'
import { createTopics, group, offsetOf, write } from '../support/input-topic.js'
import { clock, cluster, pause, until, useCluster, watchedClient } from '../support/memory.js'

useCluster()

const mib = 1024 * 1024
/** It is the key too. */
const value = 'x'.repeat(8 * 1024)

function writeMib(partition: number, count: number): void {
  for (let part = 0; part < 4 * count; part++) write(partition, Array(16).fill(value))
}

/** Copies 32 MiB, and resolves with the largest batch in MiB. */
async function largestBatch(read: object, options: Partial<ClientOptions> = {}): Promise<number> {
  createTopics(1)
  writeMib(0, 32)
  // A loop that waits for a near broker fetches no more than 1 MiB at once.
  cluster.rule({ api: 'Fetch', times: 1e6 }, { do: 'delay', ms: 10 })
  const term = await clock.settle(watchedClient(options).client.acquire('copier'))
  const copy = async (): Promise<number> => {
    let largest = 0
    for await (const { messages, offsets } of term.read('in', { ...group, from: 'earliest', until: 'end', ...read })) {
      largest = Math.max(largest, messages.length)
      await pause(5)
      await term.send({ topic: 'out', messages: messages.map(({ key, value }) => ({ key, value })) }, { offsets })
    }
    return Math.round((largest * 2 * value.length) / mib)
  }
  return await clock.settle(copy())
}

test.each([
  [4, 'by default', {}, {}],
  [1, 'with maxMessages', { maxMessages: 5_000 }, {}],
  [2, 'with a backlog of 4 MiB', {}, { maxBacklogBytes: 4 * mib }],
])('the largest batch has %i MiB %s', async (size, _, read, options) => {
  expect(await largestBatch(read, options)).toBe(size)
})

test('batches stay at 1 MiB while transactions are slow for the lease', async () => {
  cluster.rule({ api: 'EndTxn', times: 1e6 }, { do: 'delay', ms: 1_000 })
  expect(await largestBatch({}, { leaseMs: 9_000 })).toBe(1)
})

test('twelve shards with two sends each meet no refusal in a backlog of 32 MiB', async () => {
  createTopics(12)
  const partitions = Array.from({ length: 12 }, (_, partition) => partition)
  for (const partition of partitions) writeMib(partition, 8)
  cluster.rule({ api: 'Fetch', times: 1e6 }, { do: 'delay', ms: 5 })
  const { client, warnings } = watchedClient({ maxBacklogBytes: 32 * mib })
  void new Fleet({ client, name: 'billing' }).lead('set', 12, async (shard) => {
    for await (const { messages, offsets } of shard.read('in', { ...group, from: 'earliest' })) {
      const record = {
        topic: 'out',
        messages: messages.map(({ key, value }) => ({ key, value, partition: shard.number })),
      }
      await Promise.all([shard.send(record), shard.send(record, { offsets })])
    }
  })
  await until(() => partitions.every((partition) => offsetOf(partition) === 512n), 600_000)
  expect(warnings).toEqual([])
})
