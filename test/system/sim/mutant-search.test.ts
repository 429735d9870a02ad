/** A known fault counts as found only if its patch is the cause of a failure. */
import { expect, test, vi } from 'vitest'
import { type SeedRunner, search } from './mutant-search.js'

function failingAt(seed: number, story = ''): SeedRunner {
  return async (first, runs) =>
    seed >= first && seed < first + runs
      ? { status: 1, output: runs === 1 ? story : '', failure: { seed, violation: 'two owners' } }
      : { status: 0, output: '', failure: undefined }
}

const passing = failingAt(0)

test('the seed that last found a fault saves the search', async () => {
  const patched = vi.fn(failingAt(7))
  expect(await search(patched, passing, 10, 7)).toEqual({ seed: 7, text: 'two owners' })
  expect(patched.mock.calls).toEqual([[7, 1]])
})

test('all seeds are searched if the last one passes', async () => {
  expect(await search(failingAt(7), passing, 10, 9)).toEqual({ seed: 7, text: 'two owners' })
})

test.each([
  ['has no effect', passing, passing, 'none of 10 seeds fails'],
  ['has no effect on a seed that fails', failingAt(7), failingAt(7), 'seed 7 also fails without the patch'],
  ['throws a TypeError', failingAt(7, 'born\nunhandled: TypeError: no'), passing, 'outdated'],
  ['uses a name that is gone', failingAt(7, 'm1 warns: sends is not defined'), passing, 'outdated'],
])('a fault is not found if its patch %s', async (_, patched, clean, text) => {
  expect(await search(patched, clean, 10)).toEqual({ text: expect.stringContaining(text) })
})
