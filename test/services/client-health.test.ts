/** What `client.health()` says of fleets, and of errors that have passed. */
import { expect, test } from 'vitest'
import { Fleet } from '../../src/fleet/index.js'
import { lead } from '../fleet/shards/leaders.js'
import { clock, cluster, newClient, useCluster, withOrders } from '../support/memory.js'

useCluster(withOrders)

const aborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener('abort', resolve))

test('a shard that keeps throwing makes the client unhealthy, without the text of its error', async () => {
  let isBroken = true
  const { client } = lead('one', 1, async ({ signal }) => {
    if (isBroken) throw new Error('secret')
    await aborted(signal)
  })
  const other = new Fleet({ client, name: 'other' })
  await clock.settle(other.join())
  await clock.advance(120_000)
  expect(client.health().isHealthy).toBe(false)
  expect(client.health().fleets).toEqual([
    { fleet: 'billing', isHealthy: false },
    { fleet: 'other', isHealthy: true },
  ])
  expect(JSON.stringify(client.health())).not.toContain('secret')
  isBroken = false
  await clock.advance(30_000)
  expect(client.health()).toMatchObject({ isHealthy: true, fleets: [{ isHealthy: true }, { isHealthy: true }] })
  await clock.settle(other.leave())
  expect(client.health().fleets).toEqual([{ fleet: 'billing', isHealthy: true }])
})

test('a fleet whose join was given up is not listed', async () => {
  const link = cluster.link()
  const client = newClient({ kafka: link })
  link.cut()
  const stop = new AbortController()
  const joined = new Fleet({ client, name: 'billing' }).join({ signal: stop.signal }).catch(() => undefined)
  await clock.advance(60_000)
  stop.abort()
  await clock.settle(joined)
  await clock.advance(20_000)
  expect(client.health()).not.toHaveProperty('fleets')
})

test.each(['leading', 'standing-by'])('an error at the start is gone once the client is %s', async (activity) => {
  if (activity === 'standing-by') await clock.settle(newClient().acquire('pump'))
  const client = newClient({ requestTimeoutMs: 1_000 })
  const loading = cluster.rule({ api: 'DescribeTransactions', times: 1e9 }, { do: 'answer', errorCode: 14 })
  void client.lead('pump', ({ signal }) => aborted(signal)).catch(() => undefined)
  await clock.advanceUntil(() => client.health().roles[0]?.lastError !== undefined, 20_000)
  loading.remove()
  await clock.advance(20_000)
  expect(client.health().roles).toMatchObject([{ activity, isHealthy: true }])
  expect(client.health().roles[0]).not.toHaveProperty('lastError')
})

test('the error that ended a term stays, and later errors of requests do not replace it for good', async () => {
  const link = cluster.link()
  const client = newClient({ kafka: link, leaseMs: 6_000 })
  void client.lead('pump', ({ signal }) => aborted(signal)).catch(() => undefined)
  await clock.advance(5_000)
  link.cut()
  await clock.advance(60_000)
  link.heal()
  await clock.advance(30_000)
  expect(client.health().roles).toMatchObject([{ activity: 'leading', lastError: { code: 'LEASE_EXPIRED' } }])
})
