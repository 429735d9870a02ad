/** Migrations with `down`, and migrations that are refused at once. */
import { Registry } from 'prom-client'
import { expect, test, vi } from 'vitest'
import { stateHeader } from '../../../src/format/fleet/state.js'
import { collectMetrics } from '../../../src/metrics/index.js'
import { fakeEntity } from '../../../src/testing/index.js'
import { scrape } from '../../metrics/scrape.js'
import { clock, cluster, useCluster, withOrders } from '../../support/memory.js'
import { add } from '../partitions/pods.js'
import { balanceAfter, balanceOf, joined, pod, stateTopic, type Wallet, wallet } from './wallets.js'

useCluster(withOrders)

/** Both directions change their argument, so a missing copy shows. */
const step = (up: (balance: number) => number, down: (balance: number) => number) => ({
  up: (state: Wallet) => Object.assign(state, { balance: up(state.balance) }),
  down: (state: Wallet) => Object.assign(state, { balance: down(state.balance) }),
})
const tenfold = step(
  (n) => n * 10,
  (n) => Math.floor(n / 10),
)
const plus20 = step(
  (n) => n + 20,
  (n) => n - 20,
)
const retired = (): never => {
  throw new Error('Retired')
}

/** Each state that was stored for `acme`, with its shape. */
async function history(): Promise<unknown[]> {
  await clock.advance(50)
  return cluster
    .committed(stateTopic)
    .filter(({ key }) => String(key) === 'acme')
    .map(({ headers, value }) => [
      JSON.parse(String(headers[stateHeader] ?? '{}')).shape ?? 0,
      JSON.parse(String(value)),
    ])
}

test.each([
  { migrations: [tenfold], shape: 0, balance: 12 },
  { migrations: [tenfold, plus20], shape: 0, balance: 10 },
  { migrations: [retired, plus20], shape: 1, balance: 100 },
  { migrations: [tenfold, { up: plus20.up }], shape: 2, balance: 120 },
])(
  'a new entity is stored before the last downs, as $balance in shape $shape',
  async ({ migrations, shape, balance }) => {
    const a = await joined('a', { migrations })
    expect(await clock.settle(Promise.all([add(a, 'acme', 10), add(a, 'acme', 10)]))).toEqual([110, 120])
    expect((await history()).at(-1)).toEqual([shape, { balance }])
    const list = async (): Promise<Wallet[]> => {
      const states: Wallet[] = []
      for await (const { state } of a.fleet.stored()) states.push(state)
      return states
    }
    expect([await clock.settle(list()), a.warnings]).toEqual([[{ balance: 120 }], []])
    expect(await balanceAfter(a, { migrations: migrations.slice(0, shape) })).toBe(balance)
  },
)

test('a state that cannot go back through all migrations is stored in the oldest shape that keeps it', async () => {
  const a = await joined('a', { migrations: [tenfold, plus20] })
  await clock.settle(add(a, 'acme', 1))
  expect([await history(), a.warnings]).toEqual([
    [[1, { balance: 81 }]],
    [expect.stringContaining('in state version 1')],
  ])
  expect(await balanceAfter(a, { migrations: [tenfold] })).toBe(81)
})

test.each([
  [100, [0, { balance: 10 }], 0],
  [101, [1, { balance: 101 }], 1],
])('an initial balance of %d goes down too, if only a timer stores it', async (balance, wanted, warnings) => {
  const a = await joined('a', {
    initial: () => ({ balance }),
    migrations: [tenfold],
    fleet: { placement: 'partition' },
  })
  const entity = await wallet(a)
  expect([await balanceOf(entity), a.warnings]).toEqual([balance, []])
  await clock.settle(entity.update((_, turn) => turn.setTimer('bill', 1, { afterMs: 60_000 })))
  expect([await history(), a.warnings.length]).toEqual([[wanted], warnings])
})

test('an unchanged state is not written again, although the round trip reorders its keys', async () => {
  const up = (state: object) => Object.fromEntries(Object.entries(state).reverse())
  const entity = await wallet(await joined('a', { migrations: [{ up, down: (state) => state }] }))
  await balanceOf(entity)
  for (let count = 0; count < 3; count++) await clock.settle(entity.update((state) => (state.more = 1)))
  expect(await history()).toEqual([[0, { balance: 100, more: 1 }]])
})

test('the deploy that removes down stores the newest shape, and its rollback the older one again', async () => {
  for (const [index, migration] of [tenfold, tenfold.up, tenfold].entries()) {
    const member = await joined(`pod-${index}`, { migrations: [migration] })
    const entity = await wallet(member)
    await balanceOf(entity)
    await clock.settle(add(member, 'acme', 10))
    await clock.settle(entity.update((state) => (state.more = undefined)))
    await clock.settle(entity.close().then(() => member.client.close()))
  }
  expect(await history()).toEqual([
    [0, { balance: 11 }],
    [1, { balance: 120 }],
    [0, { balance: 13 }],
  ])
})

test.each<[string, (state: Wallet) => unknown]>([
  ['would change state.balance', (state) => ({ ...state, balance: 0 })],
  ['would change state.more', ({ balance }) => ({ balance })],
  ['would change state.more[1]', (state) => ({ ...state, more: [1, 2] })],
  ['would change state.more.', (state) => ({ ...state, more: { 0: 1 } })],
  ['down has failed: Retired', retired],
  ['up has failed: Retired', () => ({ balance: -1 })],
  ['returned nothing', () => undefined],
  ['returned a promise', () => Promise.reject(new Error())],
  ['state.at is an instance of Date', (state) => ({ ...state, at: new Date(0) })],
  ['more than 1000000 bytes', (state) => ({ ...state, padding: 'é'.repeat(500_000) })],
])('a state stays in the newest shape until it can go back: %s', async (reason, spoil) => {
  const up = ({ balance, more }: Wallet) => (balance < 0 ? retired() : { balance, more })
  const down = (state: Wallet) => (state.more ? (spoil(state) as object) : state)
  const a = await joined('a', { migrations: [{ up, down }] })
  const registry = new Registry()
  collectMetrics({ client: a.client, registry })
  const entity = await wallet(a)
  await clock.settle(entity.update((state) => (state.more = [1])))
  for (const amount of [0, 1]) await clock.settle(add(a, 'acme', amount))
  await clock.settle(entity.update((state) => (state.more = undefined)))
  expect(await history()).toEqual([
    [1, { balance: 100, more: [1] }],
    [1, { balance: 101, more: [1] }],
    [0, { balance: 101 }],
  ])
  expect([a.warnings, a.fleet.health().problem]).toEqual([[expect.stringContaining(reason)], undefined])
  expect((await scrape(registry))['mandate_irreversible_states_total{fleet="wallets"}']).toBe(2)
})

test('a fake entity loads a state in the shape in which it has stored it', async () => {
  const up = vi.fn(tenfold.up)
  const entity = fakeEntity({
    name: 'a',
    durable: { initial: () => ({ balance: 100 }), migrations: [{ ...tenfold, up }] },
  })
  await entity.update((state) => (state.balance += 10))
  await new Promise(setImmediate)
  up.mockImplementationOnce(retired)
  await expect(entity.update(() => 0)).rejects.toMatchObject({ code: 'SCHEMA' })
  expect(await entity.update(({ balance }) => balance)).toBe(110)
})

test('down is refused with a codec', () => {
  const codec = { encode: JSON.stringify, decode: (bytes: Buffer) => JSON.parse(String(bytes)) }
  expect(() => pod('a', { codec, migrations: [{ up: retired }, tenfold] })).toThrow(
    expect.objectContaining({
      code: 'CONFIG',
      message: expect.stringMatching(/\[1\].down cannot be used with a codec/),
    }),
  )
})

test.each<[string, (state: Wallet) => unknown]>([
  ['is async', async (state) => state],
  ['is async', (async (state: Wallet) => state).bind(undefined)],
  [
    'is a generator',
    function* (state) {
      yield state
    },
  ],
  [
    'returns nothing',
    (state) => {
      state.balance++
    },
  ],
  [
    'returns nothing',
    function round(state) {
      state.balance = Math.round(state.balance)
    },
  ],
  [
    'returns nothing',
    (state) => {
      Object.assign(state, { more: 1 })
    },
  ],
])('a migration that %s is refused before the member joins (%#)', (fault, hopeless) => {
  for (const migration of [hopeless, { up: hopeless }, { up: retired, down: hopeless }]) {
    expect(() => pod('a', { migrations: [migration as never] })).toThrow(
      expect.objectContaining({ code: 'CONFIG', message: expect.stringContaining(fault) }),
    )
  }
})

test('a retired migration is neither refused nor called', async () => {
  const fail = vi.fn((_state: unknown) => retired())
  const migrations = [
    fail,
    fail.bind(undefined),
    retired,
    () => {},
    (state: unknown) => {
      fail(state)
    },
    tenfold,
  ]
  expect(await clock.settle(add(await joined('a', { migrations: migrations as never }), 'acme', 10))).toBe(110)
  expect(fail).not.toHaveBeenCalled()
})
