/** A handler that commits its batch's offsets after each message, and the sound handlers that resemble it. */
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { type Batch, Fleet, type Shard } from '../../src/fleet/index.js'
import { copied, createTopics, group, numbers, offsetOf, write } from '../support/input-topic.js'
import { clock, cluster, freshCluster, pause, until, useCluster, watchedClient, withOrders } from '../support/memory.js'

useCluster(withOrders)

type Writer = Pick<Shard, 'send' | 'read'>
type Handler = (writer: Writer, batch: Batch, api: () => Promise<void>) => Promise<unknown>

interface Play {
  readonly total?: number
  readonly fails?: (call: number) => boolean
  readonly host?: 'shard' | 'leader'
  readonly maxMessages?: number
}

/** Works off a backlog. `api` takes 5 ms, and throws where `fails` says. */
async function play(handle: Handler, { total = 60, fails = () => false, host = 'shard', maxMessages }: Play = {}) {
  freshCluster(withOrders)
  createTopics(1)
  write(0, numbers(total))
  const { client, warnings } = watchedClient()
  const sizes: number[] = []
  let calls = 0
  const api = async (): Promise<void> => {
    await pause(5)
    if (fails(++calls)) throw new Error('503')
  }
  const work = async (writer: Writer): Promise<void> => {
    for await (const batch of writer.read('in', { ...group, from: 'earliest', maxMessages })) {
      sizes.push(batch.messages.length)
      await handle(writer, batch, api)
    }
  }
  if (host === 'shard') void new Fleet({ client, name: 'f' }).lead('in', 1, work)
  else void client.lead('r', (leadership) => work(leadership as Writer), { onError: 'retry' })
  await until(() => offsetOf(0) === BigInt(total), 3_600_000)
  await clock.advance(1_000)
  const out = copied()
  const isSingled = warnings.some((text) => text.includes("one message of 'in' at a time"))
  return { lost: total - new Set(out).size, doubled: out.length - new Set(out).size, sizes, isSingled, warnings }
}

const to = (messages: Batch['messages'], topic = 'out') => ({
  topic,
  messages: messages.map(({ value }) => ({ value })),
})
const forEach =
  (step: (writer: Writer, message: Batch['messages'], batch: Batch) => Promise<unknown>): Handler =>
  async (writer, batch, api) => {
    for (const message of batch.messages) await api().then(() => step(writer, [message], batch))
  }

const perMessage: Record<string, Handler> = {
  'sends each result with the offsets': forEach((writer, one, { offsets }) => writer.send(to(one), { offsets })),
  'stores each result elsewhere, and commits': forEach((writer, one, { offsets }) => {
    cluster.append('out', 0, { records: one.map(({ value }) => ({ key: null, value, headers: [], timestamp: 5n })) })
    return writer.send([], { offsets })
  }),
  'sends each result, and commits apart from it': forEach((writer, one, { offsets }) =>
    writer.send(to(one)).then(() => writer.send([], { offsets })),
  ),
  'sends each result with the offsets, and commits again': forEach((writer, one, { offsets }) =>
    writer.send(to(one), { offsets }).then(() => writer.send([], { offsets })),
  ),
}

describe.each(Object.entries(perMessage))('a handler that %s', (_, handle) => {
  test.each(['shard', 'leader'] as const)('in a %s loses none of 300 if each 50th call fails', async (host) => {
    const played = await play(handle, { total: 300, host, fails: (call) => call % 50 === 0 })
    expect(played).toMatchObject({ lost: 0, doubled: 0, isSingled: true })
  })

  test('loses only within its first small batches, wherever two calls fail', async () => {
    const property = fc.asyncProperty(fc.uniqueArray(fc.integer({ min: 1, max: 12 }), { maxLength: 2 }), async (at) => {
      const { lost, doubled, sizes } = await play(handle, { total: 20, fails: (call) => at.includes(call) })
      expect(doubled).toBe(0)
      expect(Math.max(...sizes)).toBeLessThanOrEqual(3)
      expect(lost).toBeLessThanOrEqual(at.length + 1)
    })
    await fc.assert(property, { numRuns: 8, examples: [[[3]], [[3, 5]]] })
  })

  test('has only one batch of its maxMessages', async () => {
    const { sizes, lost } = await play(handle, { maxMessages: 10, fails: (call) => call > 20 && call % 7 === 0 })
    expect([sizes.slice(0, 2), sizes.at(-1), lost]).toEqual([[10, 1], 1, 0])
  })
})

const whole: Handler = (writer, { messages, offsets }) => writer.send(to(messages), { offsets })
const recommitting =
  (when: (batch: Batch) => boolean): Handler =>
  async (writer, batch, api) => {
    await whole(writer, batch, api)
    if (when(batch)) await writer.send([], { offsets: batch.offsets })
  }

test.each<[string, Handler]>([
  ['commits once', whole],
  ['always commits again', recommitting(() => true)],
  ['commits one later batch again', recommitting(({ messages }) => messages.length === 32)],
  ['sends an audit record', (writer, ...rest) => whole(writer, ...rest).then(() => writer.send(to([], 'orders')))],
  [
    'gives each message its own offset',
    async (writer, { messages, offsets }) => {
      for (const message of messages) {
        const partitions = [{ partition: 0, offset: String(BigInt(message.offset) + 1n) }]
        await writer.send(to([message]), { offsets: { ...offsets, topics: [{ topic: 'in', partitions }] } })
      }
    },
  ],
])('a handler that %s keeps its growing batches', async (_, handle) => {
  expect(await play(handle, { total: 100 })).toMatchObject({ lost: 0, doubled: 0, sizes: [1, 2, 32, 65], warnings: [] })
})

test('a handler that ends its first batch with a commit for the rest keeps its maxMessages', async () => {
  const played = await play(
    recommitting(({ messages }) => messages.length === 10),
    { total: 41, maxMessages: 10 },
  )
  expect(played).toMatchObject({ sizes: [10, 10, 10, 10, 1], warnings: [] })
})

test('a handler that commits again after each batch of several pays one batch of three messages', async () => {
  const { sizes, warnings } = await play(
    recommitting(({ messages }) => messages.length > 1),
    { total: 200 },
  )
  expect([sizes.slice(0, 3), sizes.length < 7, warnings]).toEqual([[1, 2, 3], true, []])
})

test('a program that leaves its loop in each batch gets growing batches', async () => {
  createTopics(1)
  write(0, numbers(1_000))
  const leadership = await clock.settle(watchedClient().client.acquire('r'))
  const takeOne = async (): Promise<number | undefined> => {
    for await (const { messages, offsets } of leadership.read('in', { ...group, from: 'earliest' }))
      return await leadership.send([], { offsets }).then(() => messages.length)
    return undefined
  }
  const sizes = []
  for (const _ of numbers(4)) sizes.push(await clock.settle(takeOne()))
  expect(sizes).toEqual([1, 2, 32, 512])
})
