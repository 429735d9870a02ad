/** The type of a message's body. The compiler judges these, when it builds the tests. */
import { expect, expectTypeOf, test } from 'vitest'
import { type DurableOptions, Fleet, type NamedTurn } from '../../../src/fleet/index.js'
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
  const receive = (_state: Account, _body: Command, _turn: NamedTurn): void => {}
  const durable: DurableOptions<Account, Command> = { initial, receive }
  const balance = await fakeEntity({ name: 'bob', durable }).update((state) => state.balance)
  expectTypeOf(balance).toBeNumber()
  expect(balance).toBe(100)
})
