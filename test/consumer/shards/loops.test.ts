/** Read loops that do not await a send, catch its error, or break off. */
import { describe, expect, test } from 'vitest'
import type { Batch, Shard } from '../../../src/fleet/index.js'
import { copy, lead } from '../../fleet/shards/leaders.js'
import { copied, createTopics, group, numbers, offsetOf, write } from '../../support/input-topic.js'
import { clock, cluster, failure, pause, until, useCluster, withOrders } from '../../support/memory.js'

useCluster(withOrders)

const send = (shard: Shard, { messages, offsets }: Batch) =>
  shard.send({ topic: 'out', messages: messages.map(({ value }) => ({ value })) }, { offsets })
const ignore = (): void => undefined

/** Starts a member whose loop has this body, and resolves when it reads. */
async function loop(body: (shard: Shard, batch: Batch) => unknown) {
  createTopics(1)
  const member = lead('a', 1, async (shard) => {
    for await (const batch of shard.read('in', group)) await body(shard, batch)
  })
  await until(() => offsetOf(0) === 0n)
  return member
}

async function writeOneByOne(count: number): Promise<void> {
  for (const value of numbers(count)) {
    write(0, [value])
    await clock.advance(100)
  }
}

describe('after a send that Kafka refuses late, a loop that', () => {
  test.each<[string, (shard: Shard, batch: Batch) => unknown, number, string[]]>([
    ['catches the error gets the batch again', (...given) => send(...given).catch(ignore), 2, numbers(3)],
    ['does not await gets the batch again', (...given) => void send(...given).catch(ignore), 2, numbers(3)],
    ['sends again goes on', (...given) => send(...given).catch(() => send(...given)), 1, numbers(3)],
    [
      'commits the offsets alone skips the batch',
      (shard, batch) => send(shard, batch).catch(() => shard.send([], { offsets: batch.offsets })),
      1,
      ['1', '2'],
    ],
  ])('%s', async (_, body, starts, values) => {
    const a = await loop(body)
    cluster.rule({ api: 'AddPartitionsToTxn' }, { do: 'delay', ms: 500 })
    cluster.rule({ api: 'Produce' }, { do: 'answer', errorCode: 87 })
    await writeOneByOne(3)
    await until(() => offsetOf(0) === 3n)
    expect([a.starts.length, copied()]).toEqual([starts, values])
  })
})

test('a send whose topic has no messages commits its offsets', async () => {
  const a = await loop((shard, { offsets }) => shard.send({ topic: 'out', messages: [] }, { offsets }))
  await writeOneByOne(2)
  await until(() => offsetOf(0) === 2n)
  expect([a.starts.length, copied()]).toEqual([1, []])
})

test('a caught send with a bad field restarts its own shard only, also where no batch follows', async () => {
  const a = await loop((shard, { offsets }) => shard.send({ topic: 'a b', messages: [] }, { offsets }).catch(ignore))
  write(0, ['0'])
  await until(() => a.starts.length === 3)
  expect(a.warnings.join()).toMatch(/has failed while a batch of in-0.*send\(\[\], \{ offsets \}\).*"a b"/)
})

test('a batch whose commit is unknown cannot be sent again', async () => {
  const errors: unknown[] = []
  await loop((...given) =>
    send(...given).catch((error) => {
      errors.push(error)
      return send(...given)
    }),
  )
  cluster.rule({ api: 'EndTxn' }, { do: 'cutAnswer' })
  cluster.rule({ api: 'EndTxn' }, { do: 'answer', errorCode: 90 })
  cluster.rule(
    { when: ({ request }) => request.api === 'Fetch' && request.topics[0]?.topic === 'out', times: 100 },
    { do: 'answer', errorCode: 29 },
  )
  await writeOneByOne(2)
  await until(() => offsetOf(0) === 2n)
  expect([errors, copied()]).toMatchObject([[{ code: 'COMMIT_UNKNOWN' }], numbers(2)])
})

test('a loop that does not await its sends reads no faster than they are committed', async () => {
  const sends: unknown[] = []
  await loop((...given) => sends.push(send(...given)))
  cluster.rule({ api: 'EndTxn' }, { do: 'delay', ms: 1_000 })
  await writeOneByOne(5)
  expect(sends).toHaveLength(1)
  await until(() => offsetOf(0) === 5n)
  expect(copied()).toEqual(numbers(5))
})

test("a batch that is sent after the next one does not leave the group's offset behind", async () => {
  const delays = [500, 0]
  await loop((...given) => void pause(delays.shift() ?? 0).then(() => send(...given)))
  await writeOneByOne(2)
  await clock.advance(1_000)
  expect([copied(), offsetOf(0)]).toEqual([['1', '0'], 2n])
})

test('a work that breaks off and reads again gets each message once, and does not spin when its shard moves', async () => {
  createTopics(1)
  let loops = 0
  const a = lead('a', 1, async (shard) => {
    while (++loops < 100) {
      for await (const batch of shard.read('in', group)) {
        void send(shard, batch)
        break
      }
    }
  })
  await until(() => offsetOf(0) === 0n)
  await writeOneByOne(3)
  await clock.settle(a.client.close())
  expect([loops, copied()]).toEqual([5, numbers(3)])
})

test('two loops on one partition with one group are refused', async () => {
  createTopics(1)
  const { led } = lead('a', 1, (shard) => Promise.all([copy(shard), copy(shard)]))
  expect(await failure(led)).toMatchObject({ code: 'CONFIG', message: expect.stringMatching(/in-0.*'billing'/) })
})
