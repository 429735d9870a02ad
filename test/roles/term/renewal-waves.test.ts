/** A group of renewals makes room for the client's writes. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { expect, onTestFinished, test } from 'vitest'
import { clock, newClient, pause, record, useCluster, withOrders } from '../../support/memory.js'

useCluster(withOrders)

const roles = 64
const intervalMs = 2_000

test('a client renews in waves of 4 while it writes, and in whole groups again afterwards', async () => {
  const client = newClient({ leaseMs: 3 * intervalMs })
  const writer = await clock.settle(client.acquire('writer'))
  await clock.settle(Promise.all(Array.from({ length: roles }, (_, index) => client.acquire(`idle-${index}`))))
  let renewedAt: number[] = []
  const renewed = (message: unknown) => {
    const { member, role } = message as { member: string; role: string }
    if (member === client.memberId && role !== 'writer') renewedAt.push(Math.round(clock.monotonicNow()))
  }
  subscribe('mandate:renewed', renewed)
  onTestFinished(() => void unsubscribe('mandate:renewed', renewed))
  async function watchFiveIntervals() {
    await clock.advance(2 * intervalMs)
    renewedAt = []
    await clock.advance(5 * intervalMs)
    const together = Math.max(...renewedAt.map((at) => renewedAt.filter((other) => other === at).length))
    return { renewals: renewedAt.length, together }
  }

  const idle = await watchFiveIntervals()
  expect(idle.renewals).toBe(5 * roles)
  expect(idle.together).toBeGreaterThan(30)
  let isWriting = true
  void (async () => {
    while (isWriting) await writer.send(record('x')).then(() => pause(500))
  })()
  expect(await watchFiveIntervals()).toEqual({ renewals: 5 * roles, together: 4 })
  isWriting = false
  expect(await watchFiveIntervals()).toEqual(idle)
})
