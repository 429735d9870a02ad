/** `turn.forget`, with both ways of owning. */
import { describe, expect, test } from 'vitest'
import { fakeEntity } from '../../../src/testing/index.js'
import { clock, record, useCluster, values, withOrders } from '../../support/memory.js'
import { balanceAfter, debit, joined, outcomes, stored, wallet } from './wallets.js'

describe.each(['here', 'partition'] as const)('with the placement %s', (placement) => {
  useCluster(withOrders)
  const options = { fleet: { placement } }
  const keys = async (): Promise<string[]> => [...(await stored()).keys()].filter((key) => key.endsWith('acme'))

  test('it deletes the state and all id records, and commits the records of its turn', async () => {
    const entity = await wallet(await joined('a', options))
    for (const id of 'abc') await clock.settle(entity.update(() => 'x'.repeat(600), { id }))
    expect(await keys()).toHaveLength(4)
    const forgetting = entity.update((state, turn) => {
      turn.forget()
      state.more = new Map()
      turn.send(record('gone'))
      return 'done'
    })
    expect([await clock.settle(forgetting), await keys(), values()]).toEqual(['done', [], ['gone']])
    expect(await clock.settle(entity.update(debit(1), { id: 'a' }))).toBe(99)
  })

  test('updates that wait behind it start from the initial state', async () => {
    const a = await joined('a', options)
    const entity = await wallet(a)
    const calls = [entity.update(debit(10), { id: 'a' }), entity.update((_, turn) => turn.forget())]
    expect(await outcomes([...calls, entity.update(debit(1)), entity.update(debit(2))])).toEqual([
      90,
      undefined,
      99,
      97,
    ])
    await entity.close()
    expect(await balanceAfter(a, options)).toBe(97)
  })

  test('it has no effect if its function throws, its write is refused, or its update has an id', async () => {
    const entity = await wallet(await joined('a', options))
    await clock.settle(entity.update(debit(10)))
    const failing = [
      () => entity.update((state, turn) => [turn.forget(), debit(1_000)(state, turn)]),
      () => entity.update((state, turn) => [turn.forget(), debit(1, 'missing')(state, turn)]),
      () => entity.update((_, turn) => turn.forget(), { id: 'a' }),
    ]
    const codes = []
    for (const call of failing) codes.push(...(await outcomes([call()])))
    expect(codes).toEqual(['Not enough money', 'REFUSED', 'CONFIG'])
    expect(await clock.settle(entity.update(debit(1)))).toBe(89)
  })
})

test('a fake entity forgets its state, its ids and its timers', async () => {
  const entity = fakeEntity({ name: 'acme', durable: { initial: () => ({ balance: 100 }), migrations: [() => []] } })
  await entity.update((_, turn) => turn.setTimer('bill', 1, { afterMs: 1 }))
  await entity.update(debit(10), { id: 'a' })
  await entity.update((_, turn) => turn.forget())
  expect(await entity.update((state, turn) => [state.balance, turn.timer('bill') ?? null], { id: 'a' })).toEqual([
    100,
    null,
  ])
})
