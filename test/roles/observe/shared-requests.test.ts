/** Questions that are asked at the same time share requests, and still get results that are newer than their call. */
import { expect, onTestFinished, test } from 'vitest'
import type { CoordinationClient } from '../../../src/index.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'

useCluster({ brokers: 3 })

function connect(memberId: string): CoordinationClient {
  const client = newClient({ memberId })
  onTestFinished(() => clock.settle(client.close()))
  return client
}

test.each([
  [{}, 2_000],
  [{ notes: true }, 4_000],
])('5,000 calls of describe with %j, 500 at a time, take fewer than %i requests', async (options, requests) => {
  const client = connect('observer')
  await clock.settle(client.prepareTopic({ notes: true }))
  await clock.settle(client.roles())
  const { treated } = cluster.rule({ times: Number.POSITIVE_INFINITY }, { do: 'delayAnswer', ms: 1 })
  let asked = 0
  const caller = async () => {
    while (asked < 5_000) await client.describe(`role-${asked++}`, options)
  }
  await clock.settle(Promise.all(Array.from({ length: 500 }, caller)))
  expect(treated.length).toBeLessThan(requests)
})

test('a call does not take the response of a request that was sent before it', async () => {
  const [observer, leader] = [connect('observer'), connect('leader')]
  await clock.settle(observer.describe('orders'))
  const slow = cluster.rule({ api: 'ListOffsets', times: 2 }, { do: 'delayAnswer', ms: 2_000 })
  const early = Promise.all([1, 2, 3].map(() => observer.describe('orders')))
  await clock.settle(slow.hit())
  slow.remove()
  await clock.settle(leader.acquire('orders'))
  expect(await clock.settle(observer.describe('orders'))).toMatchObject({ holder: 'leader' })
  await clock.settle(early)
})

test('a caller that gives up takes no response from those who share its request', async () => {
  const client = connect('observer')
  await clock.settle(client.roles())
  cluster.rule({ times: Number.POSITIVE_INFINITY }, { do: 'delayAnswer', ms: 50 })
  const calls = Array.from({ length: 40 }, (_, index) =>
    client.describe('orders', index % 2 === 0 ? { timeoutMs: 1 + 2 * index } : {}).then(
      ({ state }) => state,
      ({ code }) => code,
    ),
  )
  expect(await clock.settle(Promise.all(calls))).toEqual(
    calls.map((_, index) => (index % 2 === 0 ? 'TRANSPORT' : 'vacant')),
  )
})
