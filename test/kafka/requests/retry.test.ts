/** For how long a request is retried, and which failure it names at its deadline. */
import { expect, test } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { RequestFailure } from '../../../src/kafka/requests/connection.js'
import { retryPendingIds, retryRequest } from '../../../src/kafka/requests/retry.js'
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

test.each([
  [600, 300],
  [10_000, 1_000],
])('of %d ms, %d are spent on ids without a response', async (givenMs, spentMs) => {
  const runtime = new ManualClock()
  await runtime.advance(5_000)
  const startedAt = runtime.monotonicNow()
  const asked: string[] = []
  const retried = retryPendingIds(
    { runtime, requestTimeoutMs: 1_000 },
    ['a', 'b'],
    { expiresAt: startedAt + givenMs },
    (ids) => {
      asked.push(ids.join())
      return Promise.resolve(['b'])
    },
  )
  await runtime.settle(retried)
  expect(runtime.monotonicNow() - startedAt).toBeCloseTo(spentMs)
  expect(asked.join(' ')).toMatch(/^a,b( b){4,8}$/)
})

test('no attempt is made after an abort', async () => {
  const deadline = { expiresAt: 9_999, signal: AbortSignal.abort(new Error('enough')) }
  await expect(
    retryRequest(new ManualClock(), { operation: 'Read', resource: 'a topic' }, deadline, () => Promise.resolve()),
  ).rejects.toThrow('enough')
})
