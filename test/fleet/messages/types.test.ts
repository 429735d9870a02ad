/** The type of a message's body. The compiler judges these, when it builds the tests. */
import { expect, expectTypeOf, test } from 'vitest'
import {
  type DurableOptions,
  type EntityChange,
  type EntityTurn,
  Fleet,
  type ReceiveTurn,
} from '../../../src/fleet/index.js'
import { fakeEntity } from '../../../src/testing/index.js'
import { newClient, useCluster } from '../../support/memory.js'

useCluster()

type Account = { balance: number }
type Command = { kind: 'credit'; amount: number } | { kind: 'transfer'; to: string; amount: number }

const initial = (): Account => ({ balance: 100 })

test('a fleet takes the type from `receive`, also where `receive` uses the fleet', () => {
  const accounts = new Fleet({
    client: newClient(),
    name: 'accounts',
    placement: 'partition',
    durable: {
      initial: () => ({ balance: 100 }),
      receive(state, body: Command, turn) {
        expectTypeOf(state).toEqualTypeOf<Account>()
        if (body.kind === 'credit') state.balance += body.amount
        else if (state.balance >= body.amount) {
          state.balance -= body.amount
          turn.send(accounts.message(body.to, { kind: 'credit', amount: body.amount }))
          // @ts-expect-error A credit has an amount.
          turn.send(accounts.message(body.to, { kind: 'credit' }))
        }
      },
    },
  })
  expectTypeOf(accounts).toEqualTypeOf<Fleet<undefined, Account, Command>>()
  // @ts-expect-error No command has this kind.
  accounts.message('bob', { kind: 'debit', amount: 5 })
  // @ts-expect-error The amount is a number.
  accounts.message('bob', { kind: 'credit', amount: '5' })
  // @ts-expect-error The option is `afterMs`.
  expect(() => accounts.message('bob', { kind: 'credit', amount: 5 }, { after: 5 })).toThrow('afterMs')
})

test('so does a fleet with `start` and a `receive` that awaits', () => {
  const accounts = new Fleet({
    client: newClient(),
    name: 'accounts',
    placement: 'partition',
    durable: {
      initial,
      receive: async (_state, body: Command, turn) => {
        await Promise.resolve()
        turn.send(accounts.message(turn.name, body, { afterMs: 1 }))
      },
    },
    start: ({ name }) => name.length,
  })
  expectTypeOf(accounts).toEqualTypeOf<Fleet<number, Account, Command>>()
})

test('a sender without `receive` takes any body, unless it names the type', () => {
  expectTypeOf(new Fleet({ client: newClient(), name: 'accounts' }).message)
    .parameter(1)
    .toBeUnknown()
  const accounts = new Fleet<undefined, never, Command>({ client: newClient(), name: 'accounts' })
  expectTypeOf(accounts.message).parameter(1).toEqualTypeOf<Command>()
})

test("a fake entity takes the fleet's option `durable`", async () => {
  const receive = (_state: Account, _body: Command, _turn: EntityTurn): void => {}
  const durable: DurableOptions<Account, Command> = { initial, receive }
  const balance = await fakeEntity({ name: 'bob', durable }).update((state) => state.balance)
  expectTypeOf(balance).toBeNumber()
  expect(balance).toBe(100)
})

test('`receive` may be an expression that uses its own fleet', () => {
  const echo = new Fleet({
    client: newClient(),
    name: 'echo',
    durable: { initial, receive: (_state, body, turn) => turn.send(echo.message('bob', body)) },
  })
  expectTypeOf(echo).toEqualTypeOf<Fleet<undefined, Account, unknown>>()
  const accounts = new Fleet({
    client: newClient(),
    name: 'accounts',
    durable: { initial, receive: async (_state, body: Command, turn) => turn.send(accounts.message('bob', body)) },
    start: ({ name }) => name.length,
  })
  expectTypeOf(accounts).toEqualTypeOf<Fleet<number, Account, Command>>()
})

test('the named timers of `receive` have the type of its body', () => {
  new Fleet({
    client: newClient(),
    name: 'accounts',
    durable: {
      initial,
      receive(_state, body: Command, turn) {
        if (body.kind === 'transfer') turn.forget()
        turn.setTimer('interest', { kind: 'credit', amount: 1 }, { at: new Date() })
        expectTypeOf(turn.timer('interest')?.body).toEqualTypeOf<Command | undefined>()
        // @ts-expect-error No command has this kind.
        turn.setTimer('interest', { kind: 'debit', amount: 1 }, { afterMs: 1 })
        // @ts-expect-error A timer has one time.
        turn.setTimer('interest', body, { at: 1, afterMs: 1 })
      },
    },
  })
})

test('a migration takes a parameter of any type, or of none', () => {
  interface Scheduled {
    readonly schedule: { readonly day: number }
  }
  const durable: DurableOptions<Account> = {
    initial,
    migrations: [
      (v0) => ({ schedule: { day: v0.day } }),
      (v1) => ({ ...v1, plan: 'basic' }),
      (v2: Scheduled) => [v2.schedule.day + 1],
      ([balance]: number[]) => ({ balance }),
      // @ts-expect-error Nothing says that the field is a number.
      (v4) => ({ balance: v4.balance * 100 }),
      // @ts-expect-error It must return the state.
      (v5: Account) => void v5.balance++,
    ],
  }
  const migrations = [(v0: Account) => v0]
  const fleet = new Fleet({ client: newClient(), name: 'a', durable: { initial, migrations } })
  const inline = new Fleet({ client: newClient(), name: 'b', durable: { initial, migrations: [(v0) => ({ ...v0 })] } })
  expectTypeOf([fleet, inline]).toEqualTypeOf<Fleet<undefined, Account, unknown>[]>()
  expect(durable.migrations).toHaveLength(6)
})

test('functions that are declared apart fit an update, also if they take a part of the turn', async () => {
  const change: EntityChange<Account, number> = ({ balance }) => balance
  const named = (_state: Account, turn: Pick<EntityTurn, 'name'>): string => turn.name
  const receive = (_state: Account, _body: Command, _turn: EntityTurn): void | Promise<void> => {}
  const durable: DurableOptions<Account, Command> = { initial, receive }
  const forAnyBody: DurableOptions<Account> = { initial }
  expectTypeOf(durable).toExtend<DurableOptions<Account, never>>()
  expectTypeOf(forAnyBody).toExtend<DurableOptions<Account, Command>>()
  const entity = fakeEntity({ name: 'bob', durable })
  expect([await entity.update(change), await entity.update(named)]).toEqual([100, 'bob'])
  await entity.update((state, turn) => receive(state, { kind: 'credit', amount: 1 }, turn))
  await entity.update((state, turn) => durable.receive?.(state, { kind: 'credit', amount: 1 }, turn))
})

test('a `receive` that takes an `EntityTurn` fits both a fleet and an update', async () => {
  const receive = (_state: Account, body: Command, turn: EntityTurn): void =>
    turn.setTimer('again', body, { afterMs: 1 })
  const fleet = new Fleet({ client: newClient(), name: 'accounts', durable: { initial, receive } })
  expectTypeOf(fleet).toEqualTypeOf<Fleet<undefined, Account, Command>>()
  const counting = (_state: Account, _body: Command, turn: ReceiveTurn): void => void turn.attempt
  const other = new Fleet({ client: newClient(), name: 'other', durable: { initial, receive: counting } })
  expectTypeOf(other).toEqualTypeOf(fleet)
  const entity = fakeEntity({ name: 'bob', durable: { initial, receive } })
  await entity.update((state, turn) => receive(state, { kind: 'credit', amount: 1 }, turn))
  expect(await entity.update((_state, turn) => turn.timer('again')?.body)).toEqual({ kind: 'credit', amount: 1 })
})
