/** Which gaps between checks count as a blocked event loop, and when the watch lets go of its timer. */
import { expect, test } from 'vitest'
import { BlockWatch } from '../../src/base/block-watch.js'
import { systemRuntime } from '../../src/base/runtime.js'

function watched(isNeeded = () => true) {
  const loop = { now: 0, blocks: 0, timers: new Set<() => void>(), closing: new AbortController() }
  const setTimer = (_ms: number, callback: () => void) => {
    loop.timers.add(callback)
    return { cancel: () => void loop.timers.delete(callback) }
  }
  const runtime = { ...systemRuntime, monotonicNow: () => loop.now, setTimer, closed: loop.closing.signal }
  const watch = new BlockWatch(runtime, { leaseMs: 100, checkEveryMs: 25, isNeeded, onBlock: () => loop.blocks++ })
  const checkAfter = (ms: number): void => {
    loop.now += ms
    for (const callback of [...loop.timers]) if (loop.timers.delete(callback)) callback()
  }
  return { loop, watch, checkAfter }
}

test('counts a gap of half a lease, also before the timer has fired', () => {
  const { loop, watch, checkAfter } = watched()
  const began = watch.begin()
  checkAfter(49)
  checkAfter(49)
  expect(watch.hasBlockedSince(began)).toBe(false)
  checkAfter(50)
  const later = watch.begin()
  expect([watch.hasBlockedSince(began), watch.hasBlockedSince(later), loop.blocks]).toEqual([true, false, 1])
  loop.now += 50
  expect(watch.hasBlockedSince(later)).toBe(true)
  watch.stop()
  expect([loop.blocks, loop.timers.size]).toEqual([2, 0])
})

test('keeps no timer once it is not needed, or the client has closed', () => {
  const { loop, watch, checkAfter } = watched(() => false)
  watch.begin()
  checkAfter(25)
  expect(loop.timers.size).toBe(0)
  watch.begin()
  expect(loop.timers.size).toBe(1)
  loop.closing.abort()
  watch.begin()
  expect(loop.timers.size).toBe(0)
})
