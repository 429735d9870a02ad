/** Orders that charge, and then ship through an outage. They run in `testEntities`, with the default settings. */
import fc from 'fast-check'
import { beforeEach, expect, test, vi } from 'vitest'
import { defineEntity, type MethodTurn } from '../../src/entities/index.js'
import { testEntities } from '../../src/testing/index.js'
import { rounds } from '../support/form.js'

const minute = 60_000
let upAt: number

const Account = defineEntity({
  name: 'accounts',
  partitions: 1,
  initial: () => ({ paid: 0 }),
  reads: { paid: (state) => state.paid },
  methods: {
    charge: (state, cents: number) => (state.paid += cents),
    isOpen: (_state, _input: undefined, turn) => turn.now >= upAt,
    book(state, _input: undefined, turn) {
      if (turn.now < upAt) throw Object.assign(new Error('Sold out'), { code: 'SOLD_OUT' })
      state.paid += 1
    },
  },
})

type Checkout = (turn: MethodTurn) => Promise<unknown>

const at = (turn: MethodTurn, name = 'ann') => turn.of(Account).get(name)
const ship: Checkout = async (turn) => {
  if (turn.now < upAt) throw new Error('503')
}

beforeEach(() => {
  const warnings = vi.spyOn(process, 'emitWarning').mockReturnValue()
  return () => warnings.mockRestore()
})

/** Sends an order while shipping is down. Returns what the accounts have paid once it is back. */
async function paidAfter(downMs: number, checkout: Checkout, names = ['ann'], pausesMs?: number[]) {
  let done = 0
  const Order = defineEntity({
    name: 'orders',
    partitions: 1,
    initial: () => ({}),
    ...(pausesMs && { retry: { pausesMs } }),
    methods: {
      place(_state, _input: undefined, turn): void {
        upAt = turn.now + downMs
        turn.send(Order.message(turn.name).checkout())
      },
      async checkout(_state, _input: undefined, turn): Promise<void> {
        if ((await checkout(turn)) !== 'postponed') done += 1
      },
    },
  })
  const world = await testEntities([Account, Order])
  try {
    await world.of(Order).get('o').place()
    await world.advance(downMs + (pausesMs?.at(-1) ?? 0) + minute)
    const paid = await Promise.all(names.map((name) => world.of(Account).get(name).paid()))
    return { paid, done, isHealthy: world.of(Order).fleet.health().isHealthy }
  } finally {
    await world.close()
  }
}

function postponed(turn: MethodTurn, afterMs: number): string {
  turn.postpone({ afterMs })
  return 'postponed'
}

const plain: Checkout = async (turn) => {
  await at(turn).charge(10)
  await ship(turn)
}

test.each<[string, number, Checkout]>([
  ['charges and ships', minute, plain],
  ['charges and ships', 30 * minute, plain],
  [
    'charges with an id',
    30 * minute,
    (turn) =>
      at(turn)
        .charge(10, { id: turn.name })
        .then(() => ship(turn)),
  ],
  ['postpones itself', minute, (turn) => plain(turn).catch(() => postponed(turn, 10_000))],
  [
    'books at another entity',
    minute,
    (turn) =>
      at(turn)
        .charge(10)
        .then(() => at(turn, 'stock').book()),
  ],
  [
    'polls by a method',
    minute,
    async (turn) => {
      await at(turn).charge(10)
      if (!(await at(turn, 'stock').isOpen())) throw new Error('Closed')
    },
  ],
])('an order that %s pays once after an outage of %d ms', async (_, downMs, checkout) => {
  expect(await paidAfter(downMs, checkout)).toEqual({ paid: [10], done: 1, isHealthy: true })
})

test('any order that charges each account once pays once, wherever it fails and however it waits', async () => {
  const step = fc.constantFrom('charge', 'charge with an id', 'read', 'poll', 'book', 'ship')
  const orders = fc.array(fc.array(step, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 3 })
  const property = fc.asyncProperty(orders, fc.boolean(), async (stages, postpones) => {
    const steps = stages.flatMap((kinds, stage) =>
      kinds.map((kind, index) => ({ kind, stage, name: `${stage}-${index}` })),
    )
    const take = async (turn: MethodTurn, { kind, name }: (typeof steps)[number]): Promise<unknown> => {
      if (kind === 'poll') return (await at(turn, name).isOpen()) || Promise.reject(new Error('Closed'))
      if (kind === 'read') return at(turn, name).paid()
      if (kind === 'book') return at(turn, name).book()
      return kind === 'ship' ? ship(turn) : at(turn, name).charge(10, kind === 'charge' ? {} : { id: name })
    }
    const checkout: Checkout = async (turn) => {
      for (const stage of stages.keys())
        await Promise.all(steps.filter((one) => one.stage === stage).map((one) => take(turn, one)))
    }
    // Each wait outlasts the ids.
    const waitMs = 11 * minute
    const waiting: Checkout = (turn) => checkout(turn).catch(() => postponed(turn, waitMs))
    const names = steps.map(({ name }) => name)
    const paid = steps.map(({ kind }) => (kind.startsWith('charge') ? 10 : Number(kind === 'book')))
    const outcome = await paidAfter(minute, postpones ? waiting : checkout, names, [waitMs])
    expect(outcome).toEqual({ paid, done: 1, isHealthy: true })
  })
  await fc.assert(property, { numRuns: rounds(6, 300) })
}, 300_000)
