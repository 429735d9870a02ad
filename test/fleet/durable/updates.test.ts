/** The guarantees of `update` in one process, and its limits. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, test } from 'vitest'
import type { EntityTurn } from '../../../src/fleet/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import type { GuardedMessage } from '../../../src/index.js'
import { aborted } from '../../support/aborted.js'
import { clock, cluster, failure, pause, useCluster, values, withOrders, written } from '../../support/memory.js'
import { leaveInDoubt } from '../members.js'
import {
  balanceAfter,
  balanceOf,
  debit,
  joined,
  outcomes,
  pod,
  stateTopic,
  stored,
  type Wallet,
  wallet,
} from './wallets.js'

useCluster(withOrders)

const forEver = (): Promise<never> => new Promise(() => undefined)

describe('updates', () => {
  test('five debits at once take the money once', async () => {
    const a = await joined('a')
    const acme = await wallet(a)
    const refused = Array.from({ length: 4 }, () => 'Not enough money')
    expect(await outcomes(Array.from({ length: 5 }, () => acme.update(debit(100))))).toEqual([0, ...refused])
    expect(await stored()).toEqual(new Map([['acme', '{"balance":0}']]))
    expect(values()).toEqual(['100'])
    expect(await balanceAfter(a)).toBe(0)
  })

  test('async functions run in call order, one at a time, each in the context of its call', async () => {
    const acme = await wallet(await joined('a'))
    const context = new AsyncLocalStorage<number>()
    const steps: string[] = []
    const slow = async (): Promise<void> => {
      steps.push(`in ${context.getStore()}`)
      await pause(30)
      steps.push(`out ${context.getStore()}`)
    }
    const quick = (): unknown => steps.push(`at ${context.getStore()}`)
    await outcomes([quick, slow, quick, slow].map((change, index) => context.run(index, () => acme.update(change))))
    context.disable()
    expect(steps).toEqual(['at 0', 'in 1', 'out 1', 'at 2', 'in 3', 'out 3'])
  })

  test('many callers share a write with one state record', async () => {
    const acme = await wallet(await joined('a'))
    await outcomes(Array.from({ length: 64 }, () => acme.update(debit(1))))
    expect(await written()).toHaveLength(64)
    expect(cluster.committed(stateTopic).filter(({ key }) => String(key) === 'acme')).toHaveLength(1)
  })

  test('a throw leaves neither state nor records, and a read writes nothing', async () => {
    const acme = await wallet(await joined('a'))
    const own = new Error('mine')
    const spoil = (state: Wallet, turn: EntityTurn): never => {
      debit(10)(state, turn)
      throw own
    }
    expect(await failure(acme.update(spoil))).toBe(own)
    expect(await balanceOf(acme)).toBe(100)
    expect([await stored(), values()]).toEqual([new Map(), []])
  })

  test('an answer that is the state does not show later updates, and changing it changes nothing', async () => {
    const acme = await wallet(await joined('a'))
    const [first] = await outcomes([acme.update((state) => state), acme.update(debit(1))])
    expect(first).toEqual({ balance: 100 })
    Object.assign(first as Wallet, { balance: 5 })
    expect(await balanceOf(acme)).toBe(99)
  })

  test('a refused record fails its update, and the others of its write can be repeated', async () => {
    const acme = await wallet(await joined('a'))
    const calls = [debit(1), debit(2, 'missing'), debit(200)].map((change, id) => acme.update(change, { id: `${id}` }))
    expect(await outcomes(calls)).toEqual(['TRANSACTION_ABORTED', 'REFUSED', 'TRANSACTION_ABORTED'])
    expect(await outcomes([acme.update(debit(5), { id: '0' })])).toEqual([95])
    expect((await written()).map(({ value }) => String(value))).toEqual(['5'])
  })

  test('a record that is too large for its topic is not blamed on a neighbour', async () => {
    const acme = await wallet(await joined('a'))
    const sending = (message: GuardedMessage) => (_: Wallet, turn: EntityTurn) =>
      turn.send({ topic: 'orders', messages: [message] })
    const all = (bad: GuardedMessage): Promise<unknown[]> =>
      outcomes([debit(1), sending(bad)].map((change) => acme.update<unknown>(change)))
    expect(await all({ value: '', partition: 7 })).toEqual(['TRANSACTION_ABORTED', 'REFUSED'])
    expect(await all({ value: Buffer.alloc(2_000_000) })).toEqual(['TRANSACTION_ABORTED', 'TRANSACTION_ABORTED'])
    expect(await all({ value: Buffer.alloc(2_000_000) })).toEqual([99, 'REFUSED'])
  })

  test('a long queue on a large state lets timers run', async () => {
    const acme = await wallet(await joined('a', { initial: () => ({ balance: 0, more: 'x'.repeat(200_000) }) }))
    let runs = 0
    let runsAtTimer: number | undefined
    const count = (): void => {
      if (runs++ === 0) clock.setTimer(0, () => (runsAtTimer = runs))
    }
    await outcomes(Array.from({ length: 50 }, () => acme.update(count)))
    expect(runsAtTimer).toBeLessThan(10)
  })

  test("the end of a handle aborts its function's signal, and the next handle goes on", async () => {
    const { fleet } = await joined('a')
    const first = await clock.settle(fleet.open('acme', { exclusive: true }))
    await balanceOf(first)
    const waiting = first.update((_, { signal }) => aborted(signal)).catch((error: unknown) => error)
    const second = await clock.settle(fleet.open('acme', { exclusive: true }))
    expect([await balanceOf(second), await waiting]).toMatchObject([100, { code: 'CLOSED' }])
  })

  test.each(['drop', 'dropAnswer'] as const)('a commit that meets %s is resolved from the log', async (fault) => {
    const a = await joined('a', { fleet: { name: 'tenants' } })
    const acme = await wallet(a)
    await balanceOf(acme)
    leaveInDoubt(fault, 'a')
    expect(await outcomes([acme.update((state) => --state.balance)])).toEqual([99])
    expect(await balanceAfter(a, { fleet: { name: 'tenants' } })).toBe(99)
  })

  test('an update that was not awaited outlives the close of its handle', async () => {
    const a = await joined('a')
    const acme = await wallet(a)
    const pending = acme.update(debit(10))
    await acme.close()
    expect(await outcomes([pending, acme.update(debit(1))])).toEqual([90, 'CLOSED'])
  })

  test('a function that returns after the entity has moved writes nothing', async () => {
    const [a, b] = [await joined('a'), await joined('b')]
    const late = (await wallet(a)).update(async (state, turn) => {
      await pause(20_000)
      return debit(60)(state, turn)
    })
    const error = late.catch((reason: unknown) => reason)
    await clock.settle(a.fleet.move('acme', { to: 'b' }))
    await clock.advance(10_000)
    expect(await outcomes([(await wallet(b)).update(debit(70))])).toEqual([30])
    await clock.advance(20_000)
    expect(await error).toMatchObject({ code: 'CLOSED' })
    expect([await stored(), values()]).toEqual([new Map([['acme', '{"balance":30}']]), ['70']])
  })

  test('`start` and `finish` can update', async () => {
    const a = await joined('a', {
      fleet: {
        start: async (entity) => void (await entity.update(debit(1))),
        finish: async (entity) => void (await entity.update(debit(2))),
      },
    })
    await (await wallet(a)).close()
    expect(await balanceAfter(a)).toBe(97)
  })

  test('a signal cancels an update until its function has returned', async () => {
    const acme = await wallet(await joined('a'))
    const caller = new AbortController()
    const { signal } = caller
    const heeding = (state: Wallet, turn: EntityTurn): Promise<unknown> =>
      new Promise((resolve) => turn.signal.addEventListener('abort', () => resolve(debit(2)(state, turn))))
    await balanceOf(acme)
    const calls = [debit(1), heeding, debit(4)].map((change) => acme.update<unknown>(change, { signal }))
    caller.abort(new Error('given up'))
    expect(await outcomes(calls)).toEqual([99, 'given up', 'given up'])
    expect(await balanceOf(acme)).toBe(99)
  })
})

describe('limits name the entity, and the others go on', () => {
  test('a function that hangs', async () => {
    const a = await joined('a', { timeoutMs: 40_000 })
    const [acme, other] = [await wallet(a), await wallet(a, 'other')]
    let resume = (): void => undefined
    const hanging = acme.update(async (state) => {
      await new Promise<void>((resolve) => {
        resume = resolve
      })
      state.balance = 0
    })
    const errors = Promise.all([hanging, acme.update(debit(1))].map((call) => call.catch((error: unknown) => error)))
    expect(await balanceOf(other)).toBe(100)
    const overdue = { code: 'TRANSACTION_ABORTED', message: expect.stringMatching(/'acme' of 'wallets'.*40000 ms/) }
    expect(await clock.settle(errors)).toMatchObject([overdue, 99])
    resume()
    await clock.advance(1)
    expect(await balanceOf(acme)).toBe(99)
    expect(await balanceAfter(a)).toBe(99)
  })

  test('functions that all hang, of which no update waits for more than two', async () => {
    const a = await joined('a', { timeoutMs: 20_000 })
    const acme = await wallet(a)
    const all = outcomes(Array.from({ length: 50 }, () => acme.update(async () => await forEver())))
    const before = clock.monotonicNow()
    expect(new Set(await all)).toEqual(new Set(['TRANSACTION_ABORTED']))
    expect(clock.monotonicNow() - before).toBeLessThan(41_000)
    expect(a.fleet.health().problem).toMatch(/updates of 'acme'/)
    expect(await balanceOf(acme)).toBe(100)
  })

  test('a function that hangs does not hold up a close', async () => {
    const a = await joined('a')
    const hanging = (await wallet(a)).update(forEver).catch((error: unknown) => error)
    const before = clock.monotonicNow()
    await clock.settle(a.client.close())
    expect(clock.monotonicNow() - before).toBeLessThan(6_000)
    expect(await hanging).toMatchObject({ code: 'CLOSED' })
    await clock.advance(15_000)
    // No timer is left that would keep a process alive.
    await expect(clock.settle(forEver(), { withinMs: 60_000 })).rejects.toThrow('not settled')
    expect(clock.monotonicNow() - before).toBeLessThan(21_000)
  })

  test('an entity whose function hangs goes idle, also if its `finish` needs an update', async () => {
    const a = await joined('a', { fleet: { finish: async (entity) => void (await entity.update(debit(1))) } })
    const acme = await wallet(a)
    expect(await outcomes([acme.update(forEver)])).toEqual(['TRANSACTION_ABORTED'])
    await acme.close()
    await clock.advance(31_000)
    expect(await balanceOf(await wallet(a))).toBe(99)
  })

  test('an update inside an update of the same entity, however it is reached', async () => {
    const a = await joined('a')
    const [acme, other] = [await wallet(a), await wallet(a, 'other')]
    const nested = async (): Promise<unknown> => {
      await pause(1)
      return await acme.update(debit(1))
    }
    for (const change of [() => acme.update(debit(1)), nested, () => nested(), () => other.update(nested)]) {
      const message = expect.stringContaining("'acme' of 'wallets' was called inside")
      expect(await failure(acme.update(change))).toMatchObject({ code: 'CONFIG', message })
    }
    expect(await outcomes([acme.update(async () => await other.update(debit(3)))])).toEqual([97])
  })

  test('too many waiting updates', async () => {
    const acme = await wallet(await joined('a'))
    const calls = Array.from({ length: 10_000 }, () => acme.update((state) => ++state.balance))
    const message = expect.stringMatching(/'acme'.*10000 updates/)
    await expect(acme.update(debit(1))).rejects.toMatchObject({ code: 'TRANSPORT', retriable: true, message })
    expect((await outcomes(calls)).at(-1)).toBe(10_100)
  })

  const circle: Record<string, unknown> = {}
  circle.self = circle
  test.each([
    ['state.more.at', { at: new Date(0) }],
    ['state.more', new Map()],
    ['state.more[1]', [1, 2n]],
    ['state.more["a b"]', { 'a b': Number.NaN }],
    ['state.more[0]', [undefined]],
    ['state.more.name', Object.assign([], { name: 1 })],
    ['state.more', Buffer.alloc(1)],
    ['state.more.toJSON', { toJSON: () => 1 }],
    ['state.more.self', circle],
    ['state', 'ü'.repeat(500_000)],
  ])('a value at %s that would not come back', async (path, more) => {
    const acme = await wallet(await joined('a'))
    const error = await failure(acme.update((state) => void Object.assign(state, { balance: 0, more })))
    expect(error).toMatchObject({ code: 'SCHEMA', entity: 'acme', path: expect.stringContaining(path) })
    expect(await balanceOf(acme)).toBe(100)
  })

  test('the largest state and the largest answer are stored', async () => {
    const a = await joined('a')
    const more = 'x'.repeat(1_000_000 - '{"balance":100,"more":""}'.length)
    const fill = (state: Wallet): Wallet => Object.assign(state, { more })
    await clock.settle((await wallet(a)).update(fill, { id: 'large' }))
    await clock.settle(a.client.close())
    const again = await clock.settle((await wallet(await joined('b'))).update(debit(1), { id: 'large' }))
    expect(again).toEqual({ balance: 100, more })
  })

  test('`turn.send` refuses the state topic, and a call after its function', async () => {
    const acme = await wallet(await joined('a'))
    expect(await outcomes([acme.update(debit(1, stateTopic))])).toEqual(['CONFIG'])
    const { send } = await clock.settle(acme.update((_, turn) => turn))
    expect(() => send({ topic: 'orders', messages: [] })).toThrow(/after its function had ended in 'acme'/)
  })

  test('bad options, and a fleet that is not durable', async () => {
    expect(() => pod('a', { initial: {} as never })).toThrow(/durable.initial is an object, wanted a function/)
    expect(() => pod('a', { codec: { encode: String } as never })).toThrow(/durable.codec/)
    expect(() => pod('a', { fleet: { name: 'my wallets' } })).toThrow(/part of its state topic's name/)
    const acme = await wallet(await joined('a', { initial: () => 0 as never }))
    const calls = [acme.update(debit(1)), acme.update(debit(1), { id: 7 as never }), acme.update(1 as never)]
    expect(await outcomes(calls)).toEqual(['CONFIG', 'CONFIG', 'CONFIG'])
    const plain = new Fleet({ client: pod('b').client, name: 'plain' })
    await clock.settle(plain.join())
    // @ts-expect-error: the handle of such a fleet has no `update`.
    await expect((await clock.settle(plain.open('x'))).update(() => 1)).rejects.toThrow(/set the option durable/)
  })
})
