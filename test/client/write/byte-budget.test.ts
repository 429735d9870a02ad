/** The bound on bytes that wait: first come first served, one of any size alone, nobody left behind. */

import { describe, expect, test } from 'vitest'
import { nextTurn } from '../../../src/base/runtime.js'
import { ByteBudget } from '../../../src/client/write/byte-budget.js'

const never = new AbortController().signal

function begin(most: number) {
  const budget = new ByteBudget(most)
  const entered: string[] = []
  const releases = new Map<string, () => void>()
  const take = (name: string, bytes: number, signal = never): Promise<void> =>
    budget.take(bytes, signal).then(
      () => {
        entered.push(name)
        releases.set(name, () => budget.give(bytes))
      },
      (error: unknown) => {
        entered.push(`${name} left: ${String(error)}`)
      },
    )
  return { budget, take, entered, release: (name: string) => releases.get(name)?.() }
}

describe('a budget of bytes', () => {
  test('lets in what fits, and the rest in the order in which it came', async () => {
    const { take, entered, release } = begin(10)
    void take('a', 6)
    void take('b', 4)
    void take('c', 5)
    void take('d', 1)
    await nextTurn()
    expect(entered).toEqual(['a', 'b'])
    release('b')
    await nextTurn()
    // c does not fit, and d, which would, does not overtake it.
    expect(entered).toEqual(['a', 'b'])
    release('a')
    await nextTurn()
    expect(entered).toEqual(['a', 'b', 'c', 'd'])
  })

  test('is taken at once where there is room and nobody waits', async () => {
    const { budget, take, entered, release } = begin(10)
    expect([budget.tryTake(6), budget.tryTake(5)]).toEqual([true, false])
    void take('a', 5)
    // There is room, but a came first.
    expect(budget.tryTake(1)).toBe(false)
    budget.give(6)
    await nextTurn()
    expect(entered).toEqual(['a'])
    release('a')
    expect(budget.tryTake(10)).toBe(true)
  })

  test('is drained when nobody holds any and nobody waits', async () => {
    const { budget, take, release } = begin(10)
    await budget.drained()
    void take('a', 10)
    void take('b', 10)
    let isDrained = false
    void budget.drained().then(() => {
      isDrained = true
    })
    await nextTurn()
    release('a')
    await nextTurn()
    expect(isDrained).toBe(false)
    release('b')
    await nextTurn()
    expect(isDrained).toBe(true)
  })

  test('lets in one of any size when it is alone', async () => {
    const { take, entered, release } = begin(10)
    void take('huge', 1_000)
    void take('a', 1)
    await nextTurn()
    expect(entered).toEqual(['huge'])
    release('huge')
    await nextTurn()
    expect(entered).toEqual(['huge', 'a'])
  })

  test('lets go of those whose signal aborts, with its reason, and lets in whom they held up', async () => {
    const { take, entered, release } = begin(10)
    const abort = new AbortController()
    void take('a', 6)
    void take('big', 9, abort.signal)
    void take('small', 3)
    await nextTurn()
    abort.abort('enough')
    await nextTurn()
    expect(entered).toEqual(['a', 'big left: enough', 'small'])
    release('a')
    release('small')
    void take('b', 10)
    await nextTurn()
    expect(entered.at(-1)).toBe('b')
  })

  test('refuses whom it would have to wait for when the signal has aborted', async () => {
    const { take, entered } = begin(10)
    void take('a', 10)
    void take('b', 1, AbortSignal.abort('enough'))
    await nextTurn()
    expect(entered).toEqual(['a', 'b left: enough'])
  })
})
