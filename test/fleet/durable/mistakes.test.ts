/** Functions that await each other's entities, or return a new state. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import type { DurableEntity, EntityChange } from '../../../src/fleet/index.js'
import { clock, failure, pause, record, useCluster, values, withOrders } from '../../support/memory.js'
import { balanceOf, debit, joined, outcomes, type Wallet, wallet } from './wallets.js'

useCluster(withOrders)

type Account = DurableEntity<Wallet>

async function accounts(): Promise<readonly [Account, Account, Account]> {
  const a = await joined('a', { timeoutMs: 5_000 })
  const all = [await wallet(a, 'x'), await wallet(a, 'y'), await wallet(a, 'z')] as const
  for (const one of all) await balanceOf(one)
  return all
}

async function balances(all: readonly Account[]): Promise<unknown[]> {
  await clock.advance(10_000)
  return await outcomes(all.map((one) => one.update(({ balance }) => balance)))
}

describe('an inner update', () => {
  test.each([2, 3])('does not run when %i entities await each other', async (count) => {
    const cycle = (await accounts()).slice(0, count)
    const transfers = cycle.map((from, index) =>
      from.update(async (state) => {
        state.balance -= 10
        await pause(1 + index)
        await cycle[(index + 1) % count]?.update(debit(-10))
      }),
    )
    expect(await outcomes(transfers)).toEqual(cycle.map(() => 'TRANSACTION_ABORTED'))
    expect(await balances(cycle)).toEqual(cycle.map(() => 100))
  })

  test.each([2, 3])('nor when the first functions of %i entities only return a promise', async (count) => {
    const cycle = (await accounts()).slice(0, count)
    const transfer = async (state: Wallet, index: number): Promise<void> => {
      state.balance -= 10
      await pause(1 + index)
      await cycle[(index + 1) % count]?.update(debit(-10))
    }
    const transfers = cycle.map((from, index) => from.update((state) => transfer(state, index)))
    expect(await outcomes(transfers)).toEqual(cycle.map(() => 'TRANSACTION_ABORTED'))
    expect(await balances(cycle)).toEqual(cycle.map(() => 100))
  })

  test('nor when such functions were all called before their entities were loaded', async () => {
    const a = await joined('a', { timeoutMs: 5_000 })
    const cycle = [await wallet(a, 'x'), await wallet(a, 'y')]
    const transfers = cycle.map((from, index) =>
      from.update(() => pause(1_000).then(() => cycle[1 - index]?.update(debit(-10)))),
    )
    expect(await outcomes(transfers)).toEqual(['TRANSACTION_ABORTED', 'TRANSACTION_ABORTED'])
    expect(await balances(cycle)).toEqual([100, 100])
  })

  test('of the same entity is refused in a callback of a function that is not async', async () => {
    const [x] = await accounts()
    expect(await outcomes([x.update(() => pause(10).then(() => x.update(debit(1))))])).toEqual(['CONFIG'])
  })

  test('is cancelled with a first function that is not async', async () => {
    const [x] = await accounts()
    const y = await wallet(await joined('b'), 'unloaded')
    const caller = new AbortController()
    const outer = x.update(() => y.update(debit(-10)), { signal: caller.signal })
    caller.abort(new Error('given up'))
    expect(await outcomes([outer])).toEqual(['given up'])
    expect(await balances([y])).toEqual([100])
  })

  test('goes on once it has begun, and is refused after the outer one was given up', async () => {
    const [x, y, z] = await accounts()
    let late: unknown
    const outer = x.update(
      async () => {
        await y.update(async (state, turn) => debit(1)(state, await pause(3_000).then(() => turn)))
        late = await z.update(debit(1)).catch((error: unknown) => error)
      },
      { signal: abortedAfter(1_000) },
    )
    expect(await outcomes([outer])).toEqual(['given up'])
    expect(await balances([y, z])).toEqual([99, 100])
    expect(late).toMatchObject({ code: 'TRANSACTION_ABORTED', message: expect.stringMatching(/'z'.*inside.*'x'/) })
  })

  test('that is not awaited outlives an outer one that returns', async () => {
    const [x, y] = await accounts()
    await outcomes([y.update(() => pause(1_000)), x.update(async () => void y.update(debit(1)))])
    expect(await balances([y])).toEqual([99])
  })

  test('that has begun lets go of the outer one, so that an endless chain of updates does not grow', async () => {
    const all = await accounts()
    const answers: WeakRef<object>[] = []
    const link = (index: number): void =>
      void all[index % 3]?.update(async () => {
        await pause(index < 30 ? 50 : 4_000)
        if (index < 30) link(index + 1)
        const answer = {}
        answers.push(new WeakRef(answer))
        return answer
      })
    link(0)
    await clock.advance(3_000)
    setFlagsFromString('--expose-gc')
    await new Promise(setImmediate)
    runInNewContext('gc')()
    const kept = answers.filter((answer) => answer.deref() !== undefined).length
    await clock.advance(4_000)
    expect(answers).toHaveLength(31)
    expect(kept).toBeLessThan(10)
  })
})

function abortedAfter(ms: number): AbortSignal {
  const caller = new AbortController()
  clock.setTimer(ms, () => caller.abort(new Error('given up')))
  return caller.signal
}

describe('a returned state', () => {
  type State = Wallet & { items: number[] }
  async function warningsOf(change: EntityChange<never, unknown>, state: object): Promise<readonly string[]> {
    const a = await joined('a', { initial: () => state as Wallet })
    for (const [name, id] of [['acme'], ['acme', 'x'], ['other']]) {
      await clock.settle((await wallet(a, name)).update(change as EntityChange<Wallet, unknown>, { id }))
    }
    return a.warnings
  }
  const once = [expect.stringMatching(/'acme' of 'wallets' returned a changed copy/)]

  test.each<EntityChange<State, unknown>>([
    (state) => ({ ...state, balance: 5 }),
    ({ items, balance }) => ({ items: [...items, 2], balance }),
  ])('%s is refused each time, and commits nothing', async (change) => {
    const acme = await wallet(await joined('a', { initial: () => ({ balance: 1, items: [1] }) as Wallet }))
    const sending: EntityChange<Wallet, unknown> = (state, turn) => {
      turn.send(record('sent'))
      return change(state as State, turn)
    }
    for (const id of [undefined, 'x', 'x']) {
      expect(await failure(acme.update(sending, { id }))).toMatchObject({ code: 'CONFIG', message: once[0] })
    }
    expect(values()).toEqual([])
  })

  test.each<EntityChange<State, unknown>>([
    async (state) => ({ ...state, balance: 5 }),
    (state) => ({ ...state, balance: 5, more: 1 }),
    (state) => ({ ...state, balance: 5, items: [] }),
  ])('%s warns once', async (change) => {
    expect(await warningsOf(change, { balance: 1, items: [1] })).toEqual(once)
  })

  test('a field that is set to null warns once', async () => {
    expect(await warningsOf((state: object) => ({ ...state, holder: null }), { holder: 'a' })).toEqual(once)
  })

  test.each([{}, { balance: 1 }])('a field that %j lacks warns once', async (initial) => {
    expect(await warningsOf((state: object) => ({ ...state, n: 5 }), initial)).toEqual(once)
  })

  test('an answer is not walked if it is no copy, and its getters are not called', async () => {
    const acme = await wallet(await joined('a'))
    const touch = (): never => {
      throw new Error('touched')
    }
    const answers = [
      new Proxy(new Uint8Array(1), { ownKeys: touch }),
      Object.defineProperty({}, 'balance', { enumerable: true, get: touch }),
    ]
    for (const answer of answers) expect(await clock.settle(acme.update(() => answer).then(() => true))).toBe(true)
  })

  test('a longer list warns once', async () => {
    expect(await warningsOf((list: number[]) => [...list, 2], [1])).toEqual(once)
  })

  test.each<EntityChange<State, unknown>>([
    (state) => state,
    (state) => ({ ...state }),
    (state) => structuredClone(state),
    (state) => ({ status: 200, ...state }),
    ({ balance, items }) => ({ balance, items, ok: false }),
    ({ balance }) => ({ status: 402, balance }),
    ({ balance, items }) => ({ balance, items: items.length }),
    ({ items }) => items,
    (state) => ({ ...state, balance: state.balance++ }),
  ])('%s is an answer', async (change) => {
    expect(await warningsOf(change, { balance: 1, items: [1] })).toEqual([])
  })
})
