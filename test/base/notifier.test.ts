/** Waits for a change, with and without a time limit. */
import { expect, test } from 'vitest'
import { Notifier } from '../../src/base/notifier.js'
import { nextLoopIteration, type Runtime, systemRuntime, waitAtMost } from '../../src/base/runtime.js'

test('a notification wakes those who wait, in their order, and nobody who waits later', async () => {
  const notifier = new Notifier()
  const woken: string[] = []
  const wait = (name: string): void => void notifier.wait().then(() => woken.push(name))
  notifier.notify()
  wait('first')
  wait('second')
  await nextLoopIteration()
  expect(woken).toEqual([])
  notifier.notify()
  wait('later')
  await nextLoopIteration()
  expect(woken).toEqual(['first', 'second'])
  notifier.notify()
  await nextLoopIteration()
  expect(woken).toEqual(['first', 'second', 'later'])
})

/** A runtime whose timers fire only when the test calls them. */
function withTimers(): { readonly runtime: Runtime; readonly timers: ReadonlyMap<number, () => void> } {
  const timers = new Map<number, () => void>()
  const setTimer: Runtime['setTimer'] = (delayMs, callback) => {
    timers.set(delayMs, callback)
    return { cancel: () => void timers.delete(delayMs) }
  }
  return { runtime: { ...systemRuntime, setTimer }, timers }
}

test('waitAtMost settles as its task does, and leaves no timer that would keep the process alive', async () => {
  const { runtime, timers } = withTimers()
  expect(await waitAtMost(runtime, 100, Promise.resolve('done'))).toBe('done')
  await expect(waitAtMost(runtime, 200, Promise.reject(new Error('failed')))).rejects.toThrow('failed')
  expect(timers.size).toBe(0)
})

test('waitAtMost gives undefined when the time is over', async () => {
  const { runtime, timers } = withTimers()
  const waiting = waitAtMost(runtime, 100, new Notifier().wait())
  timers.get(100)?.()
  expect(await waiting).toBeUndefined()
})
