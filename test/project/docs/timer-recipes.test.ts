/** The guides' recipes with messages and timers, run as they are printed, in virtual time. */
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { recordOf } from '../../support/input-topic.js'
import {
  clock,
  cluster,
  newClient,
  until,
  useCluster,
  values,
  watchedClient,
  withDelays,
} from '../../support/memory.js'
import { accountModule, recipeOf } from './recipe-trial.js'
import { run } from './run-in-memory.js'

useCluster(withDelays)

test.each([
  ['testing.md', '## Test a job'],
  ['testing.md', '## Test entities'],
  ['testing.md', "## Test a leader's program"],
])('the test in %s passes', async (guide, heading) => {
  await run(`${accountModule()}\n${recipeOf(guide, heading)}`)
})

/** The checks get `world`, and the entities `a` and `b` of the first definition. */
const trials: readonly (readonly [guide: string, heading: string, definitions: string, checks: string])[] = [
  [
    'messages.md',
    'Transfer between two entities',
    'Account',
    `await a.open(10)
    assert.equal(await a.pay({ to: 'b', amount: 7 }), 'accepted')
    assert.deepEqual([await a.balance(), await b.balance()], [10, 0])
    await b.open(0)
    await a.pay({ to: 'b', amount: 7 })
    assert.equal(await a.pay({ to: 'b', amount: 7 }), 'declined')
    assert.deepEqual([await a.balance(), await b.balance()], [3, 7])`,
  ],
  [
    'messages.md',
    'Split long work into steps',
    'Copy',
    `const pages = []
    const copyPage = async (page) => ({ isLast: pages.push(page) === 3 })
    await a.step()
    assert.deepEqual(pages, [0, 1, 2])`,
  ],
  [
    'failing-messages.md',
    'Retry differently for each error',
    'Inbox',
    `const tried = []
    const post = async (text) => assert.ok(tried.push(text) > 1)
    await a.deliver('first')
    await a.deliver('second')
    await world.advance(200_000)
    assert.deepEqual(tried, ['first', 'second', 'first'])`,
  ],
  [
    'messages.md',
    'Set a timer',
    'Seat',
    `await Promise.all([a.hold(), b.hold()])
    await world.advance(500_000)
    await a.hold()
    await world.advance(500_000)
    assert.deepEqual([await a.buy(), await b.buy()], [true, false])
    await world.advance(500_000)
    assert.deepEqual([await a.status(), await b.status()], ['sold', 'free'])`,
  ],
  [
    'messages.md',
    'Repeat a timer',
    'Plan',
    `await a.start()
    await world.advance(2.5 * 86_400_000)
    const times = world.sent('invoices').map(({ value }) => Number(String(value)))
    assert.deepEqual(times.map((at) => (at - times[0]) / 86_400_000), [0, 1, 2])`,
  ],
  [
    'state.md',
    'Use a codec',
    'Meter',
    `await a.add('9007199254740992')
    assert.equal(await a.add('1'), '9007199254740993')`,
  ],
  [
    'state.md',
    'Delete an entity',
    'Session',
    `await Promise.all([a.visit(), b.visit()])
    await world.advance(80_000_000)
    await a.visit()
    await world.advance(80_000_000)
    assert.deepEqual([await a.visit(), await b.visit()], [3, 1])`,
  ],
]

test.each(trials)('%s: %s', async (guide, heading, definitions, checks) => {
  await run(`${recipeOf(guide, `## ${heading}`)}
    const world = await testEntities([${definitions}])
    const [a, b] = ['a', 'b'].map((name) => world.of([${definitions}][0]).get(name))
    ${checks}
    await world.close()`)
})

test.each([
  ['## Open and update', { ann: 70 }],
  ['## Receive messages and timers', { ann: 95, bob: 105 }],
])('durable.md: %s', async (heading, balances) => {
  const client = newClient({ memberId: 'a' })
  await clock.settle(run(recipeOf('durable.md', heading).replace('console.log', 'void'), client))
  await clock.advance(5_000)
  const stored = async (): Promise<object> => {
    const found: Record<string, unknown> = {}
    for await (const { name, state } of new Fleet({ client, name: 'accounts' }).stored())
      found[name] = Object(state).balance
    return found
  }
  expect(await clock.settle(stored())).toEqual(balances)
})

test("the giveUp of the guide to feeds empties a dead customer's queue", async () => {
  await run(`
    const post = async () => assert.fail('Down')
    \n${recipeOf('feeds.md', '## When the entities fall behind')}
    const send = (_state, n, turn) => turn.send(Customer.message('acme').deliver(n))
    const Sender = defineEntity({ name: 'senders', initial: () => ({}), methods: { send } })
    const world = await testEntities([Customer, Sender])
    for (let n = 0; n < 20; n++) await world.of(Sender).get('a').send(n)
    await world.advance(70 * 60_000)
    assert.equal(world.sent('undelivered').length, 0)
    await world.advance(2 * 60_000)
    assert.equal(world.sent('undelivered').length, 20)
    await world.close()`)
})

test('pollers write each item once and in order, through failed polls and a crash', { timeout: 120_000 }, async () => {
  cluster.createTopic('items')
  const shops = Array.from({ length: 20 }, (_, index) => `shop-${index}`)
  const itemsOf = (shop: string, length: number) => Array.from({ length }, (_, index) => `${shop}/${index}`)
  const link = cluster.link()
  let [polls, available] = [0, 30]
  const fetchPage = async (shop: string, cursor: string) => {
    polls += 1
    if (polls === 100) link.cut()
    if (polls % 7 === 0) throw new Error('Status 503')
    const items = itemsOf(shop, available).slice(Number(cursor), Number(cursor) + 3)
    return { items, next: String(Number(cursor) + items.length) }
  }
  const recipe = recipeOf('messages.md', '## Poll many sources')
  const start = (options: Parameters<typeof watchedClient>[0]) =>
    run(recipe, watchedClient(options).client, { shops, fetchPage })

  start({ kafka: link, memberId: 'a' }).catch(() => undefined)
  await until(() => polls >= 100, 60_000)
  expect(values('items').length).toBeGreaterThan(0)
  await clock.settle(start({ memberId: 'b' }))
  await clock.advance(30_000)
  // An idle poller asks every 10 s, and one poll in seven is retried.
  const before = polls
  await clock.advance(60_000)
  expect(Math.round((polls - before) / shops.length)).toBe(7)
  available = 40
  await clock.advance(30_000)
  for (const shop of shops)
    expect(values('items').filter((item) => item.startsWith(`${shop}/`))).toEqual(itemsOf(shop, 40))
})

describe('a timeout on input from a feed', { timeout: 120_000 }, () => {
  const recipe = recipeOf('feeds.md', '## Time out on input from a feed')
  const devices = Array.from({ length: 30 }, (_, index) => `device-${index}`)
  const [dead = '', ...healthy] = devices

  /** All devices but one go on sending while the service is down for longer than the timeout. */
  async function reportedAfterCrash(code: string): Promise<readonly string[]> {
    cluster.createTopic('heartbeats', { partitions: 12 })
    cluster.createTopic('silent-devices')
    const beat = async (names: readonly string[], times: number): Promise<void> => {
      for (let round = 0; round < times; round++) {
        for (const name of names) {
          cluster.append('heartbeats', devices.indexOf(name) % 12, { records: [recordOf('up', name)] })
        }
        await clock.advance(20_000)
      }
    }
    const link = cluster.link()
    run(code, watchedClient({ kafka: link, memberId: 'a' }).client).catch(() => undefined)
    await beat(devices, 1)
    link.cut()
    await beat(healthy, 4)
    const second = run(code, newClient({ memberId: 'b' }))
    await Promise.race([second, beat(healthy, 5)])
    return values('silent-devices')
  }

  test('reports only the device that is silent', async () => {
    expect(await reportedAfterCrash(recipe)).toEqual([dead])
  })

  test('reports healthy devices if the timer itself reports', async () => {
    const naive = recipe.replace(
      "'heartbeats', messages: [probe]",
      "'silent-devices', messages: [{ value: turn.name }]",
    )
    expect(await reportedAfterCrash(naive)).toEqual(expect.arrayContaining([dead, expect.toBeOneOf(healthy)]))
  })
})
