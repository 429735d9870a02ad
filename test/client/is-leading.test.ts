/** `client.isLeading` follows the term and its lease, and asks nobody. */
import { expect, test } from 'vitest'
import { clock, cluster, newClient, until, withDelays } from '../support/memory.js'
import { startProcess, useProcesses } from '../support/memory-processes.js'

const role = 'controller'
const leaseMs = 9_000

useProcesses(withDelays)

async function startLeader() {
  const leader = startProcess('leader', { leaseMs })
  return { ...leader, leadership: await clock.settle(leader.client.acquire(role)) }
}

test('is true only for the client that leads, and only for that role', async () => {
  const { client, leadership } = await startLeader()
  const standby = startProcess('standby', { leaseMs }).client
  const waiting = standby.acquire(role)
  await clock.advance(3 * leaseMs)
  expect([client.isLeading(role), client.isLeading('other'), standby.isLeading(role)]).toEqual([true, false, false])
  expect(newClient({ memberId: 'leader' }).isLeading(role)).toBe(false)

  void leadership.resign()
  expect(client.isLeading(role), 'as soon as the resignation has begun').toBe(false)
  await clock.settle(waiting)
  expect([client.isLeading(role), standby.isLeading(role)]).toEqual([false, true])
})

test('sends no request', async () => {
  let hasConnected = false
  void cluster
    .rule({ api: 'Metadata' }, { do: 'delay', ms: 1 })
    .hit()
    .then(() => (hasConnected = true))
  const client = newClient()
  expect(client.isLeading(role)).toBe(false)
  await clock.advance(leaseMs)
  expect(hasConnected).toBe(false)
  await clock.settle(client.describe(role))
  expect(hasConnected).toBe(true)
})

test('stays true in an outage until the lease expires', async () => {
  const { client, link, leadership } = await startLeader()
  link.cut()
  await clock.advance(leadership.remainingMs() - 1)
  expect(client.isLeading(role)).toBe(true)
  await clock.advance(1)
  expect(client.isLeading(role)).toBe(false)
})

test('is false after a blocked event loop, before any timer has run', async () => {
  const { client, process, leadership } = await startLeader()
  process.compute(leaseMs)
  expect([client.isLeading(role), leadership.signal.aborted]).toEqual([false, false])
})

test('is false when a suspended machine wakes after its lease', async () => {
  const { client, process, leadership } = await startLeader()
  process.suspend()
  await clock.advance(leaseMs)
  process.wake()
  expect([client.isLeading(role), leadership.signal.aborted]).toEqual([false, false])
})

test('is false when a deposal aborts the signal, and true again in the next term', async () => {
  const { client } = startProcess('leader', { leaseMs })
  const seen: boolean[] = []
  void client.lead(role, async ({ signal }) => {
    seen.push(client.isLeading(role))
    await new Promise((resolve) => signal.addEventListener('abort', () => resolve(seen.push(client.isLeading(role)))))
  })
  await until(() => seen.length === 1)
  await clock.settle(newClient().depose(role))
  await until(() => seen.length === 3, 2 * leaseMs)
  expect(seen).toEqual([true, false, true])
})

test('is false after close', async () => {
  const { client } = await startLeader()
  await clock.settle(client.close())
  expect(client.isLeading(role)).toBe(false)
})

test.each(['', 'x'.repeat(250), undefined, 7])('refuses the role name %j as acquire does', async (name) => {
  const client = newClient()
  const { code, message } = await client.acquire(name as never).catch((error) => error)
  expect(code).toBe('CONFIG')
  expect(() => client.isLeading(name as never)).toThrow(expect.objectContaining({ code, message }))
})
