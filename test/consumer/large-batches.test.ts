/** A backlog is copied in batches of up to 4 MiB, as far as the writer's limits allow. */
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import type { ClientOptions, GroupBatch, Leadership } from '../../src/index.js'
import { createTopics, group, offsetOf, write } from '../support/input-topic.js'
import { clock, cluster, pause, until, useCluster, watchedClient } from '../support/memory.js'

useCluster()

const mib = 1024 * 1024
/** `write` uses each value as its key too, so a record has 16 KiB. */
const value = 'x'.repeat(8 * 1024)

function writeMib(partition: number, count: number): void {
  for (let part = 0; part < 4 * count; part++) write(partition, Array(16).fill(value))
}

type Handle = (term: Leadership, batch: Pick<GroupBatch, 'messages' | 'offsets'>) => Promise<unknown>

const copyOf = (messages: GroupBatch['messages']) => ({
  topic: 'out',
  messages: messages.map(({ key, value }) => ({ key, value })),
})
const copy: Handle = (term, { messages, offsets }) => term.send(copyOf(messages), { offsets })

/** Handles 24 MiB, and resolves with the largest batch in MiB. */
async function largestBatch(handle: Handle, read: object = {}, options: Partial<ClientOptions> = {}): Promise<number> {
  createTopics(1)
  writeMib(0, 24)
  // A loop that waits for a near broker fetches no more than 1 MiB at once.
  cluster.rule({ api: 'Fetch', times: 1e6 }, { do: 'delay', ms: 10 })
  const term = await clock.settle(watchedClient(options).client.acquire('copier'))
  const loop = async (): Promise<number> => {
    let largest = 0
    for await (const batch of term.read('in', { ...group, from: 'earliest', until: 'end', ...read })) {
      largest = Math.max(largest, batch.messages.length)
      await pause(5)
      await handle(term, batch)
    }
    return Math.round((largest * 2 * value.length) / mib)
  }
  return await clock.settle(loop())
}

test.each([
  [4, 'by default', {}, {}],
  [1, 'with maxMessages', { maxMessages: 5_000 }, {}],
  [2, 'with a backlog of 4 MiB', {}, { maxBacklogBytes: 4 * mib }],
])('the largest batch of a copy has %i MiB %s', async (size, _, read, options) => {
  expect(await largestBatch(copy, read, options)).toBe(size)
})

test.each<[string, Handle]>([
  [
    'packs it into one message',
    (term, { messages, offsets }) =>
      term.send({ topic: 'out', messages: [{ value: value.repeat(messages.length) }] }, { offsets }),
  ],
  ['gives it to another system', (term, { offsets }) => term.send([], { offsets })],
  [
    'triples it',
    (term, { messages, offsets }) =>
      term.send(
        [1, 2, 3].map(() => copyOf(messages)),
        { offsets },
      ),
  ],
  [
    'has a second send beside the copy',
    (term, batch) => Promise.all([copy(term, batch), term.send(copyOf(batch.messages))]),
  ],
  [
    'has a second send after the copy',
    (term, batch) => copy(term, batch).then(() => term.send(copyOf(batch.messages))),
  ],
])('a batch stays at 1 MiB if the handler %s', async (_, handle) => {
  expect(await largestBatch(handle)).toBe(1)
})

test('batches stay at 1 MiB while transactions are slow for the lease', async () => {
  cluster.rule({ api: 'EndTxn', times: 1e6 }, { do: 'delay', ms: 1_000 })
  expect(await largestBatch(copy, {}, { leaseMs: 9_000 })).toBe(1)
})

test('twelve shards that copy meet no refusal in a backlog of 16 MiB', async () => {
  createTopics(12)
  const partitions = Array.from({ length: 12 }, (_, partition) => partition)
  for (const partition of partitions) writeMib(partition, 8)
  cluster.rule({ api: 'Fetch', times: 1e6 }, { do: 'delay', ms: 5 })
  const { client, warnings } = watchedClient({ maxBacklogBytes: 16 * mib })
  void new Fleet({ client, name: 'billing' }).lead('set', 12, async (shard) => {
    for await (const { messages, offsets } of shard.read('in', { ...group, from: 'earliest' })) {
      await shard.send(copyOf(messages), { offsets })
    }
  })
  await until(() => partitions.every((partition) => offsetOf(partition) === 512n), 600_000)
  expect(warnings).toEqual([])
})
