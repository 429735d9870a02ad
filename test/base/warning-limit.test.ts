/** How often a warning is allowed. */
import { expect, test } from 'vitest'
import { systemRuntime } from '../../src/base/runtime.js'
import { WarningLimit } from '../../src/base/warning-limit.js'

test('allows each key once until it is reset', () => {
  const limit = new WarningLimit()
  const ask = (): boolean[] => [undefined, 'a', undefined, 'b', 'a'].map((key) => limit.allows(key))
  expect(ask()).toEqual([true, true, false, true, false])
  limit.reset()
  expect(ask()).toEqual([true, true, false, true, false])
})

test('counts the interval of each key from its last allowed warning', () => {
  let now = 0
  const limit = new WarningLimit({ runtime: { ...systemRuntime, monotonicNow: () => now }, everyMs: 10 })
  const allowed: string[] = []
  for (; now <= 20; now++) {
    if (limit.allows('a')) allowed.push(`a ${now}`)
    if (now >= 3 && limit.allows('b')) allowed.push(`b ${now}`)
  }
  expect(allowed).toEqual(['a 0', 'b 3', 'a 10', 'b 13', 'a 20'])
})
