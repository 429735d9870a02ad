/** Failures of elections that trust a wall clock, or the challenger's own settings. */
import { expect, test } from 'vitest'
import { clock, durationOf } from '../../support/memory.js'
import { killProcess, startProcess, useProcesses } from '../../support/memory-processes.js'

const role = 'controller'
const hourMs = 3_600_000

useProcesses()

test.each([600_000, -600_000])(
  'a standby whose wall clock is %d ms off steals no lease, and takes over in time',
  async (wallOffsetMs) => {
    const leader = startProcess('leader')
    const standby = startProcess('standby', { wallOffsetMs })
    const leadership = await clock.settle(leader.client.acquire(role))
    const next = standby.client.acquire(role)
    await clock.advance(120_000)
    expect(leadership.signal.aborted).toBe(false)
    killProcess(leader)
    expect(await durationOf(next)).toBeLessThanOrEqual(31_000)
  },
)

test('wall clocks that are set end no term, and delay no take-over', async () => {
  const leader = startProcess('leader')
  const standby = startProcess('standby')
  const leadership = await clock.settle(leader.client.acquire(role))
  const next = standby.client.acquire(role)
  for (const stepMs of [hourMs, -2 * hourMs]) {
    for (const { process } of [leader, standby]) {
      process.stepWall(stepMs)
      await clock.advance(60_000)
      expect(leadership.signal.aborted).toBe(false)
    }
  }
  killProcess(leader)
  expect(await durationOf(next)).toBeLessThanOrEqual(31_000)
})

test('a standby with a short lease of its own waits for the whole lease of the holder', async () => {
  const leader = startProcess('leader', { leaseMs: 30_000, renewIntervalMs: 10_000 })
  const standby = startProcess('standby', { leaseMs: 2_000 })
  const leadership = await clock.settle(leader.client.acquire(role))
  const next = standby.client.acquire(role)
  await clock.advance(120_000)
  expect(leadership.signal.aborted).toBe(false)
  killProcess(leader)
  const tookMs = await durationOf(next)
  expect(tookMs).toBeGreaterThan(19_000)
  expect(tookMs).toBeLessThanOrEqual(31_000)
})
