import { expect, test, vi } from 'vitest'
import { instantOf } from '../../../src/base/runtime.js'
import { leasePolicy } from '../../../src/election/policy.js'
import { LeaseClock } from '../../../src/roles/term/lease-clock.js'
import { ManualClock } from '../../../src/testing/clock.js'

/** Confirms each renewal in the instant in which it is due, and notes the instants. */
function renewingClock(runtime: ManualClock): readonly number[] {
  const renewedAt: number[] = []
  const policy = leasePolicy({ leaseMs: 60_000, renewIntervalMs: 10_000 })
  const clock = new LeaseClock(runtime, policy, instantOf(runtime), {
    renewalDue: () => {
      const now = instantOf(runtime)
      renewedAt.push(now.monotonic)
      clock.confirm(now, now.monotonic)
    },
    late: () => undefined,
    expired: () => undefined,
  })
  clock.start()
  return renewedAt
}

test.each([3_500, 13_500])('renewals that a standstill of %d ms brought together part again', async (standstillMs) => {
  const runtime = new ManualClock()
  vi.spyOn(runtime, 'random').mockReturnValue(0.5)
  const one = renewingClock(runtime)
  await runtime.advance(2_000)
  const other = renewingClock(runtime)
  // Both renew every 10 s, 2 s apart.
  await runtime.advance(15_000)
  const apart = Number(other.at(-1)) - Number(one.at(-1))
  expect(apart).toBe(2_000)

  runtime.leap(standstillMs)
  await runtime.advance(0)
  expect(other.at(-1), 'the control: they renew in one instant').toBe(one.at(-1))
  await runtime.advance(10_000)
  expect(Number(other.at(-1)) - Number(one.at(-1))).toBe(apart)
})
