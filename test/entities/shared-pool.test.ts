/** The calls of `turn.of` belong to their turn, in whichever async context a shared pool makes them. */
import { beforeEach, expect, test, vi } from 'vitest'
import { defineEntity, type EntitiesOf, type MethodTurn } from '../../src/entities/index.js'
import { clock, pause } from '../support/memory.js'
import { ending, processOf, useAccounts } from './accounts.js'

useAccounts()

const Bank = defineEntity({
  name: 'bank',
  partitions: 1,
  initial: () => ({ paid: 0 }),
  reads: { paid: (state) => state.paid },
  methods: { charge: (state, cents: number) => (state.paid += cents) },
})

type Pool = (task: () => Promise<unknown>) => Promise<unknown>
type Checkout = (turn: MethodTurn, ship: () => Promise<void>) => unknown

/** Each task starts the next, so a task runs in the context of whoever found the pool idle. */
function poolOf(size: number): Pool {
  const tasks: (() => Promise<void>)[] = []
  let busy = 0
  const work = async (): Promise<void> => {
    busy += 1
    for (let task = tasks.shift(); task !== undefined; task = tasks.shift()) await task()
    busy -= 1
  }
  return (task) =>
    new Promise((resolve, reject) => {
      tasks.push(() => task().then(resolve, reject))
      if (busy < size) void work()
    })
}

/** Its worker has started outside of any method. */
function backgroundPool(): Pool {
  const tasks: (() => void)[] = []
  const look = (): void => {
    for (const task of tasks.splice(0)) task()
    void pause(200).then(look)
  }
  look()
  return (task) => new Promise((resolve) => tasks.push(() => resolve(task())))
}

const card = (turn: MethodTurn) => turn.of(Bank).get('card')

beforeEach(() => {
  const warnings = vi.spyOn(process, 'emitWarning').mockReturnValue()
  return () => warnings.mockRestore()
})

/** Sends the orders while shipping is down for 20 s. */
async function shop(count: number, checkout: Checkout) {
  let [isUp, shipped] = [false, 0]
  const ship = async (): Promise<void> => {
    await pause(5)
    if (!isUp) throw new Error('503')
    shipped += 1
  }
  const Order = defineEntity({
    name: 'orders',
    partitions: 1,
    initial: () => ({}),
    methods: {
      place(_state, _input: undefined, turn): void {
        for (let at = 0; at < count; at++) turn.send(Order.message(`o${at}`).checkout())
      },
      checkout: async (_state, _input: undefined, turn): Promise<void> => void (await checkout(turn, ship)),
    },
  })
  const { client } = processOf('a')
  const [bank, orders] = await clock.settle(Promise.all([Bank.serve({ client }), Order.serve({ client })]))
  await clock.settle(orders.get('shop').place())
  await clock.advance(20_000)
  isUp = true
  await clock.advance(60_000)
  return { paid: await clock.settle(bank.get('card').paid()), shipped, isHealthy: orders.fleet.health().isHealthy }
}

test.each<[string, () => Pool]>([
  ['a queue', () => poolOf(1)],
  ['a pool', () => poolOf(4)],
  ['a background worker', backgroundPool],
])('20 orders pay once through %s', async (_, makePool) => {
  const pool = makePool()
  const checkout: Checkout = (turn, ship) => {
    const early = card(turn)
    // Half of the orders ask for their entities only inside the pool.
    return pool(() => (/[02468]$/.test(turn.name) ? early : card(turn)).charge(10)).then(ship)
  }
  expect(await shop(20, checkout)).toEqual({ paid: 200, shipped: 20, isHealthy: true })
})

test('a forget through a pool is not repeated', async () => {
  const pool = backgroundPool()
  const checkout: Checkout = async (turn, ship) => {
    await pool(() => turn.of(Bank).forget('card'))
    if (turn.attempt === 1) void pause(100).then(() => pool(() => outside.get('card').charge(7)))
    await ship()
  }
  const outside = Bank.connect({ client: processOf('other').client })
  expect(await shop(1, checkout)).toEqual({ paid: 7, shipped: 1, isHealthy: true })
})

test('a task of a failed attempt is refused, however late the pool runs it', async () => {
  const late: Promise<unknown>[] = []
  const checkout: Checkout = (turn, ship) => {
    if (turn.attempt > 1) return card(turn).charge(10).then(ship)
    late.push(ending(pause(45_000).then(() => card(turn).charge(10))))
    return ship()
  }
  expect(await shop(1, checkout)).toEqual({ paid: 10, shipped: 1, isHealthy: true })
  expect(await Promise.all(late)).toEqual(['TRANSACTION_ABORTED'])
})

test('a task that its method has not awaited is made once, and is no part of the method that starts the pool', async () => {
  const tasks: (() => Promise<unknown>)[] = []
  const checkout: Checkout = async (turn, ship) => {
    if (turn.name === 'o0') return void tasks.push(() => card(turn).charge(10))
    await pause(1_000)
    await tasks.shift()?.()
    await ship()
  }
  expect(await shop(2, checkout)).toEqual({ paid: 10, shipped: 1, isHealthy: true })
})

test('entities that are kept from an earlier method refuse their calls in a later one', async () => {
  let kept: EntitiesOf<typeof Bank> | undefined
  const refusals: unknown[] = []
  const checkout: Checkout = async (turn) => {
    if (turn.name === 'o0') kept = turn.of(Bank)
    else
      await pause(1_000).then(() =>
        kept
          ?.get('card')
          .charge(10)
          .catch((error: unknown) => refusals.push(error)),
      )
  }
  expect((await shop(2, checkout)).paid).toBe(0)
  expect(refusals).toMatchObject([
    { code: 'TRANSACTION_ABORTED', message: expect.stringContaining('keep no result of turn.of') },
  ])
})

test('a call to the own entity is refused at once through a pool', async () => {
  const pool = backgroundPool()
  const Loop = defineEntity({
    name: 'loops',
    partitions: 1,
    initial: () => ({}),
    methods: {
      rest() {},
      call: (_state, _input: undefined, turn): Promise<unknown> =>
        ending(pool(() => turn.of(Loop).get(turn.name).rest())),
    },
  })
  const loops = await clock.settle(Loop.serve({ client: processOf('a').client }))
  expect(await clock.settle(loops.get('a').call())).toBe('CONFIG')
})
