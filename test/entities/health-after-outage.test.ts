/** A wait for Kafka that has failed no longer counts as a stall. Each kind of wait ends in a place of its own. */
import { expect, test } from 'vitest'
import type { RequestMatch } from '../../src/testing/index.js'
import { joined } from '../fleet/durable/wallets.js'
import { clock, cluster } from '../support/memory.js'
import { defineAccount, processOf, useAccounts } from './accounts.js'

useAccounts()

const leaseMs = 30_000
const Account = defineAccount({ cacheBytes: 0 })
const names = ['ann', 'bob', 'cid', 'dan', 'eve', 'fay']

/** Runs `work` for each name while Kafka refuses the requests that match, and then lets the member idle. */
async function failThenIdle(match: RequestMatch, work: (name: string) => Promise<unknown>): Promise<void> {
  const outage = cluster.rule({ ...match, times: Number.POSITIVE_INFINITY }, { do: 'cut' })
  const outcomes = await clock.settle(Promise.allSettled(names.map(work)))
  expect(outcomes.map(({ status }) => status)).toEqual(names.map(() => 'rejected'))
  outage.remove()
  // Health remembers failed calls for a lease.
  await clock.advance(2 * leaseMs)
}

async function storedAccounts() {
  const { client } = processOf('writer')
  const writer = await clock.settle(Account.serve({ client }))
  await clock.settle(Promise.all(names.map((name) => writer.get(name).deposit(1))))
  await clock.settle(client.close())
  const accounts = await clock.settle(Account.serve({ client: processOf('a', { leaseMs }).client }))
  await clock.advance(5_000)
  return accounts
}

test.each([
  ['loads', 'Fetch', 'deposit'],
  ['writes', 'AddPartitionsToTxn', 'deposit'],
  ['reads', 'AddPartitionsToTxn', 'balance'],
] as const)('a member is healthy after an outage in which its %s failed', async (_, api, method) => {
  const accounts = await storedAccounts()
  await failThenIdle({ api }, (name) =>
    method === 'deposit' ? accounts.get(name).deposit(1) : accounts.get(name).balance(),
  )
  expect(accounts.fleet.health().problem).toBeUndefined()
  expect(await clock.settle(accounts.get('ann').balance())).toBe(1)
})

test('a member is healthy after an outage in which its claims failed', async () => {
  const { fleet } = await joined('a', { fleet: { placement: 'here' }, client: { leaseMs } })
  await failThenIdle({ api: 'AddPartitionsToTxn' }, (name) => fleet.open(name))
  expect(fleet.health().problem).toBeUndefined()
})
