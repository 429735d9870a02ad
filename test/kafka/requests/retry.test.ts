/** Which failure a retried request names at its deadline. */
import { expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { retryRequest } from '../../../src/kafka/requests/retry.js'
import { ManualClock } from '../../../src/testing/index.js'

test.each([
  ['a dial', 'unknown certificate', false],
  ['a request that was sent', 'timed out', true],
])('if the deadline cuts %s short, the error says "%s"', async (_, reason, written) => {
  const clock = new ManualClock()
  const deadline = { expiresAt: clock.monotonicNow() + 100 }
  let attempts = 0
  const retried = retryRequest(clock, { operation: 'Describe', resource: 'a topic' }, deadline, async () => {
    if (attempts++ === 0) throw new RequestFailure('unreachable', 'unknown certificate', { written: false })
    await sleep(clock, 100)
    throw new RequestFailure('timeout', 'timed out', { written })
  })
  await expect(clock.settle(retried)).rejects.toThrow(`Describe on a topic failed: ${reason}`)
})
