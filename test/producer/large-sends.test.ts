/** Sends whose records together are larger than a batch of their topic may be. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { CoordinationClient, Leadership } from '../../src/index.js'
import { clock, cluster, newClient, useCluster } from '../support/memory.js'

const limit = 65_536

let client: CoordinationClient
let leadership: Leadership

useCluster()
beforeEach(async () => {
  cluster.createTopic('images', { configs: { 'max.message.bytes': String(limit) } })
  client = newClient()
  leadership = await clock.settle(client.acquire('camera'))
})

afterEach(async () => {
  await clock.settle(client.close())
})

const messages = (count: number, bytes: number): { readonly value: Buffer }[] =>
  Array.from({ length: count }, (_, index) => ({ value: Buffer.alloc(bytes, index + 1) }))

test('are committed whole, in order, in one transaction', async () => {
  const sent = messages(20, 10_240)
  const commits = cluster.rule({ api: 'EndTxn', times: 100 }, { do: 'delay', ms: 0 })
  const positions = await clock.settle(leadership.send({ topic: 'images', messages: sent }))
  expect(positions.map(({ offset }) => offset)).toEqual(sent.map((_, index) => BigInt(index)))
  expect(cluster.committed('images').map(({ value }) => value?.[0])).toEqual(sent.map(({ value }) => value[0]))
  expect(commits.treated).toHaveLength(1)
})

test('teach the term the limit, so that later ones are divided at once', async () => {
  await clock.settle(leadership.send({ topic: 'images', messages: messages(20, 10_240) }))
  const produced = cluster.rule({ api: 'Produce', times: 100 }, { do: 'delay', ms: 0 })
  await clock.settle(leadership.send({ topic: 'images', messages: messages(12, 10_240) }))
  expect(produced.treated.length).toBeLessThanOrEqual(3)
})

test('are committed in call order beside other sends', async () => {
  const sends = Array.from({ length: 50 }, () => leadership.send({ topic: 'images', messages: messages(1, 10_240) }))
  const positions = await clock.settle(Promise.all(sends))
  const offsets = positions.flat().map(({ offset }) => Number(offset))
  expect(offsets).toEqual(offsets.toSorted((one, other) => one - other))
  expect(cluster.committed('images')).toHaveLength(50)
})

test('are refused where a single record is too large, which costs the others nothing', async () => {
  const outcomes = await clock.settle(
    Promise.allSettled([
      leadership.send({ topic: 'images', messages: messages(3, 10_240) }),
      leadership.send({ topic: 'images', messages: messages(1, limit + 1) }),
      leadership.send({ topic: 'images', messages: messages(3, 10_240) }),
    ]),
  )
  expect(outcomes).toMatchObject([
    { status: 'fulfilled' },
    { status: 'rejected', reason: { code: 'REFUSED', kafkaCode: 10 } },
    { status: 'fulfilled' },
  ])
  expect(cluster.committed('images')).toHaveLength(6)
})

test('name the size of a record that is too large, and the setting that limits it', async () => {
  const sent = leadership.send({ topic: 'images', messages: [...messages(3, 10_240), ...messages(1, 70_000)] })
  await expect(clock.settle(sent)).rejects.toThrow(
    /MESSAGE_TOO_LARGE \(10\), for about 70[01]\d\d bytes; send smaller records, or raise max.message.bytes of the topic$/,
  )
})

test('name the size of a segment where the record exceeds that', async () => {
  cluster.rule({ api: 'Produce' }, { do: 'answer', errorCode: 18 })
  const sent = leadership.send({ topic: 'images', messages: messages(1, 10_240) })
  await expect(clock.settle(sent)).rejects.toThrow(/RECORD_LIST_TOO_LARGE .* raise segment.bytes of the topic$/)
})
