/** Which blocks of the event loop count against a message that is suspected of ending the process. */
import { expect, test, vi } from 'vitest'
import { attemptAnnounced } from '../../../src/fleet/messages/announced-attempt.js'
import { aloneMsOf } from '../../../src/fleet/messages/attempt-rules.js'
import { ManualClock } from '../../../src/testing/index.js'

const leaseMs = 30_000
const counts = { unfinished: 1 }
const aloneMs = aloneMsOf(counts as never)

test.each([
  ['while it runs alone', aloneMs - 1, 1],
  ['once other messages run beside it', aloneMs + 1, 0],
])('a block %s', async (_, afterMs, blocks) => {
  const clock = new ManualClock()
  const attempts = { announce: async () => undefined, of: () => counts, trackBlocked: vi.fn() }
  const context = { runtime: clock, attempts, membership: { leaseMs } }
  const trial = { state: 'alone', share: () => undefined }
  const slow = (): Promise<void> => new Promise((resolve) => clock.setTimer(2 * leaseMs, resolve))
  const attempt = attemptAnnounced(context as never, [{}] as never, trial as never, slow)
  await clock.advance(afterMs)
  clock.leap(leaseMs)
  await clock.settle(attempt)
  expect(attempts.trackBlocked).toHaveBeenCalledTimes(blocks)
})
