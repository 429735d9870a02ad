/** Sends of no messages: as with kafkajs they succeed, and as all guarded writes only while the broker accepts the token. */
import { beforeEach, expect, test } from 'vitest'
import type { Leadership } from '../../src/index.js'
import { clock, cluster, newClient, useCluster } from '../support/memory.js'

const nothing = { topic: 'jobs', messages: [] }

let leadership: Leadership

useCluster({ topics: ['jobs'] })
beforeEach(async () => {
  leadership = await clock.settle(newClient().acquire('pump'))
})

test('resolve with no positions, alone and beside others', async () => {
  expect(await clock.settle(leadership.send(nothing))).toEqual([])
  const sends = [nothing, { topic: 'jobs', messages: [{ value: 'x' }] }, nothing].map((one) => leadership.send(one))
  expect(await clock.settle(Promise.all(sends))).toMatchObject([[], [{ offset: 0n }], []])
})

test('resolve within transact', async () => {
  expect(await clock.settle(leadership.transact((transaction) => transaction.send(nothing)))).toEqual([])
})

test.each([
  ['send', () => leadership.send(nothing)],
  ['transact', () => leadership.transact((transaction) => transaction.send(nothing))],
])('reject with FENCED once the broker refuses the token: %s', async (_, send) => {
  await cluster.mint('pump')
  await expect(clock.settle(send())).rejects.toMatchObject({ code: 'FENCED' })
})
