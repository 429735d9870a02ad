/** Which entity the event loop's time is charged to. The callbacks are real, and only the test moves the clock. */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import fc from 'fast-check'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { isLoopWatched, uncharged } from '../../../src/base/loop-time.js'
import { systemRuntime } from '../../../src/base/runtime.js'
import { Traffic } from '../../../src/fleet/member/traffic.js'

let now = 0
let traffic: Traffic

beforeEach(() => {
  const clock = vi.spyOn(systemRuntime, 'monotonicNow').mockImplementation(() => now)
  traffic = new Traffic()
  return () => {
    traffic.timeLoop(false)
    clock.mockRestore()
  }
})

async function charged(): Promise<Record<string, number>> {
  await yieldToEventLoop()
  return Object.fromEntries([...traffic.take()].flatMap(([name, { loopMs }]) => (loopMs > 0 ? [[name, loopMs]] : [])))
}

const waits = {
  promise: () => Promise.resolve(),
  tick: () => new Promise((resolve) => process.nextTick(resolve)),
  immediate: () => yieldToEventLoop(),
  timer: () => new Promise((resolve) => setTimeout(resolve, 1)),
}

test('calls that overlap are charged what they compute, wherever they wait', async () => {
  const step = fc.record({ wait: fc.constantFrom(...Object.values(waits)), ms: fc.nat(200) })
  const call = fc.record({ entity: fc.constantFrom('a', 'b', 'c', undefined), steps: fc.array(step, { maxLength: 5 }) })
  traffic.timeLoop(true)
  await fc.assert(
    fc.asyncProperty(fc.array(call, { maxLength: 12 }), async (calls) => {
      const computed: Record<string, number> = {}
      await Promise.all(
        calls.map(async ({ entity, steps }) => {
          await yieldToEventLoop()
          if (entity !== undefined) traffic.workFor(entity)
          for (const { wait, ms } of steps) {
            now += ms
            if (entity !== undefined && ms > 0) computed[entity] = (computed[entity] ?? 0) + ms
            await wait()
          }
        }),
      )
      expect(await charged()).toEqual(computed)
    }),
  )
})

test('a callback that works for several entities in turn is divided, and shared work is left out', async () => {
  traffic.timeLoop(true)
  await yieldToEventLoop()
  now += 1
  traffic.workFor('first')
  now += 2
  traffic.workFor('second')
  now += 4
  await uncharged(async () => {
    await yieldToEventLoop()
    now += 8
  })
  now += 16
  expect(await charged()).toEqual({ first: 3, second: 20 })
})

test("an interval that `start` has set is its entity's, although the loop is timed only later", async () => {
  let tick = (): void => undefined
  const interval = await traffic.starting('ticking', async () => {
    await yieldToEventLoop()
    return setInterval(() => tick(), 1)
  })
  onTestFinished(() => clearInterval(interval))
  expect(isLoopWatched()).toBe(false)
  traffic.timeLoop(true)
  await new Promise<void>((resolve) => {
    tick = () => {
      clearInterval(interval)
      now += 50
      resolve()
    }
  })
  expect(await charged()).toEqual({ ticking: 50 })
})
