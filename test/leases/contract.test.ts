/** The contract on the lease store in memory, on another store, and on wrong ones. */
import { AssertionError } from 'node:assert'
import { describe, expect, test } from 'vitest'
import { pause } from '../support/memory.js'
import { contract } from './contract.js'
import type { Flaw } from './map-store.js'
import { mapStage } from './map-store.js'
import { onRunningClock, startStore } from './stores.js'

describe.each(Object.entries(contract))('%s', (name, run) => {
  test('on maps', () => run(mapStage()))

  for (const api of name.includes('frozen') ? ['Produce', 'EndTxn'] : [undefined]) {
    test(
      `on a cluster in memory${api === undefined ? '' : `, before ${api}`}`,
      onRunningClock(async () => {
        const [a, b, c] = [startStore('a'), startStore('b'), startStore('c')]
        await run({
          a: a.store,
          b: b.store,
          c: c.store,
          name: 'billing',
          pass: pause,
          async stepWall(caller, ms) {
            for (const { store, wall } of [a, b, c]) if (store === caller) wall.aheadMs += ms
          },
          freezeA: () => a.holdNext(api ?? 'EndTxn'),
        })
      }),
    )
  }
})

test.each<[Flaw, string]>([
  ['writes without comparing', 'of concurrent callers exactly one gets each partition'],
  ['writes without comparing', 'a frozen acquire does not hide a new owner'],
  ['writes without comparing', 'a frozen renewal does not hide a new owner'],
  ['writes without comparing', 'a frozen release does not remove a new owner'],
  ['goes by wall clocks', 'wall clocks that jump neither end nor prolong a lease'],
  ['counts epochs in the row', 'only the owner releases, and the next epoch is higher'],
  ['lets anybody release', 'only the owner releases, and the next epoch is higher'],
  ['never expires', 'a lease expires while nobody writes'],
  ['never expires', 'members are the live nodes, as their last heartbeats say'],
])('a store that %s fails: %s', async (flaw, name) => {
  await expect(contract[name]?.(mapStage(flaw))).rejects.toThrow(AssertionError)
})
