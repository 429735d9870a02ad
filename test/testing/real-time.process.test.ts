/** The cluster in memory without a clock of its own: in real time, and under a test runner's fake timers. */
import { afterEach, expect, test, vi } from 'vitest'
import { CoordinationClient } from '../../src/index.js'
import { MemoryCluster } from '../../src/testing/index.js'
import { Child } from '../support/child.js'

afterEach(() => vi.useRealTimers())

test('leaves nothing that keeps the process once the client is closed', async () => {
  const child = Child.start('test/testing/programs/short-life.js', {})
  expect(await child.ended).toEqual({ code: 0, signal: null })
  // A poll of 5 s and a transaction's timeout of 30 s were in flight.
  expect(child.events).toEqual([{ event: 'closed' }])
})

test('loses a lease under fake timers as in real time', async () => {
  vi.useFakeTimers()
  const cluster = new MemoryCluster()
  const link = cluster.link()
  const client = new CoordinationClient({ kafka: link })
  const acquiring = client.acquire('orders')
  await vi.advanceTimersByTimeAsync(1_000)
  const leadership = await acquiring
  link.cut()
  await vi.advanceTimersByTimeAsync(60_000)
  expect(leadership.signal.reason).toMatchObject({ code: 'LEASE_EXPIRED' })
  const closing = client.close()
  await vi.advanceTimersByTimeAsync(60_000)
  await closing
})
