/** A broker that stands still while it holds a commit: the term goes on when the response comes within the lease, whatever else waits there. */
import { beforeEach, expect, test } from 'vitest'
import type { CoordinationClient, Leadership } from '../../../src/index.js'
import { clock, cluster, newClient, useCluster } from '../../support/memory.js'

let client: CoordinationClient

useCluster({ topics: ['commands'] })
beforeEach(() => {
  client = newClient({ memberId: 'first' })
})

/** The broker stops, is asked something, then gets the commit of a transaction that was filled before, and responds after `pausedMs`. */
async function commitsLate(leadership: Leadership, pausedMs: number, ask: () => void): Promise<void> {
  let finish: () => void = () => undefined
  let committed: Promise<void> = Promise.resolve()
  const filled = new Promise<void>((resolve) => {
    committed = leadership.transact(async (transaction) => {
      await transaction.send({ topic: 'commands', messages: [{ value: 'open' }] })
      resolve()
      await new Promise<void>((settle) => {
        finish = settle
      })
    })
  })
  await clock.settle(filled)
  cluster.pauseBroker(1)
  ask()
  await clock.advance(10)
  finish()
  await clock.advance(pausedMs)
  cluster.resumeBroker(1)
  await clock.settle(committed)
  await clock.advance(100)
}

test.each<[string, () => Promise<unknown>]>([
  ['a question', () => client.describe('gate')],
  ['a registration', () => client.acquire('gate')],
])('%s that times out in front of a commit costs no term', async (_, ask) => {
  const leadership = await clock.settle(client.acquire('pump'))
  await commitsLate(leadership, 7_000, () => void ask().catch(() => undefined))
  expect(leadership.signal.reason).toBeUndefined()
})

test('a commit under a short lease is not given up while the lease has time', async () => {
  const leadership = await clock.settle(client.acquire('pump', { leaseMs: 10_000 }))
  await commitsLate(leadership, 7_000, () => undefined)
  expect(leadership.signal.reason).toBeUndefined()
})
