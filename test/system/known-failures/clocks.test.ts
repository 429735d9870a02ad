/** Failures of elections that trust a wall clock, or the challenger's own settings. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Stage } from './stage.js'

const role = 'controller'
const hourMs = 3_600_000
let stage: Stage

beforeEach(() => {
  stage = new Stage()
})
afterEach(async () => await stage.close())

test.each([600_000, -600_000])(
  'a standby whose wall clock is %d ms off steals no lease, and takes over in time',
  async (wallOffsetMs) => {
    const leader = stage.member('leader')
    const standby = stage.member('standby', { wallOffsetMs })
    const leadership = await stage.settle(leader.client.acquire(role))
    const next = standby.client.acquire(role)
    await stage.clock.advance(120_000)
    expect(leadership.signal.aborted).toBe(false)
    stage.kill(leader)
    expect(await stage.msOf(next)).toBeLessThanOrEqual(31_000)
  },
)

test('wall clocks that are set end no term, and delay no take-over', async () => {
  const leader = stage.member('leader')
  const standby = stage.member('standby')
  const leadership = await stage.settle(leader.client.acquire(role))
  const next = standby.client.acquire(role)
  for (const stepMs of [hourMs, -2 * hourMs]) {
    for (const { process } of [leader, standby]) {
      process.stepWall(stepMs)
      await stage.clock.advance(60_000)
      expect(leadership.signal.aborted).toBe(false)
    }
  }
  stage.kill(leader)
  expect(await stage.msOf(next)).toBeLessThanOrEqual(31_000)
})

test('a standby with a short lease of its own waits for the whole lease of the holder', async () => {
  const leader = stage.member('leader', { leaseMs: 30_000, renewIntervalMs: 10_000 })
  const standby = stage.member('standby', { leaseMs: 2_000 })
  const leadership = await stage.settle(leader.client.acquire(role))
  const next = standby.client.acquire(role)
  await stage.clock.advance(120_000)
  expect(leadership.signal.aborted).toBe(false)
  stage.kill(leader)
  const tookMs = await stage.msOf(next)
  expect(tookMs).toBeGreaterThan(19_000)
  expect(tookMs).toBeLessThanOrEqual(31_000)
})
