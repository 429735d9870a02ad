/** The control plane's `Progress`, with loops that work at random paces in virtual time. */
import { expect, test } from 'vitest'
import { Progress } from '../../../examples/control-plane/progress.js'
import { ManualClock } from '../../../src/testing/index.js'

const longestStepMs = 6_000
const seeds = Array.from({ length: 40 }, (_, seed) => seed + 1)

test.each(seeds)('reports while all loops work, and stops within one step of a hang (seed %i)', async (seed) => {
  const clock = new ManualClock({ seed })
  const upTo = (most: number): number => 1 + Math.floor(clock.random() * most)
  const sleep = (ms: number) => new Promise<void>((resolve) => clock.setTimer(ms, resolve))
  let reportedAt = clock.monotonicNow()
  const progress = new Progress({
    progress: () => {
      reportedAt = clock.monotonicNow()
    },
  })
  let hangs = false
  let hungAt: number | undefined

  async function loop(isVictim: boolean): Promise<never> {
    const [idleMs, steps] = [[1, 50_000][upTo(2) - 1] ?? 1, [1, 30][upTo(2) - 1] ?? 1]
    for (;;) {
      await sleep(upTo(idleMs))
      await progress.ofBatch(async (step) => {
        const begunAt = clock.monotonicNow()
        for (let left = upTo(steps); left > 0; left--) {
          if (isVictim && hangs) {
            hungAt = clock.monotonicNow()
            await new Promise(() => {})
          }
          await sleep(upTo(longestStepMs))
          if (hungAt === undefined) silences.push(clock.monotonicNow() - Math.max(begunAt, reportedAt))
          if (left > 1) step()
        }
      })
    }
  }
  const silences: number[] = []
  for (let index = upTo(6); index >= 0; index--) void loop(index === 0)

  await clock.advance(200_000)
  hangs = true
  await clock.advance(200_000)
  expect(Math.max(...silences)).toBeLessThanOrEqual(longestStepMs)
  expect(reportedAt).toBeLessThanOrEqual(Number(hungAt) + longestStepMs)
})
