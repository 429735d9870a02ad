/** Methods that run as messages and timers. */
import { expect, test } from 'vitest'
import { closableRuntime } from '../../src/base/closable-runtime.js'
import { deferred } from '../../src/base/deferred.js'
import { internalsOf } from '../../src/client/internals.js'
import { defineEntity } from '../../src/entities/index.js'
import { clock, cluster, durationOf, failure } from '../support/memory.js'
import { Account, defineAccount, processOf, script, served, stateTopic, useAccounts, type Wallet } from './accounts.js'

useAccounts()

const Newer = defineEntity({
  name: 'accounts',
  initial: () => ({ balance: 0 }),
  methods: {
    deposit: (state, amount: number) => (state.balance += amount),
    double: (state, _input, turn) => (state.balance *= 2 * turn.attempt),
  },
})

test.each([undefined, 'own-coordination'])('a leader and a turn send messages, with the topic %s', async (topic) => {
  const owner = processOf('a', { topic })
  const accounts = await served(owner)
  const leadership = await clock.settle(owner.client.acquire('payer'))
  const passOn = script((_, turn) => turn.send(Account.message('bob').deposit(5)))
  await clock.settle(leadership.send(Account.message('carol').run(passOn)))
  await clock.advance(2_000)
  expect(await clock.settle(accounts.get('bob').balance())).toBe(5)
})

test('a message with an unknown method waits and is reported, until a deploy brings the method', async () => {
  const older = processOf('a')
  const accounts = await served(older)
  const bob = Newer.message('bob')
  await clock.settle(
    accounts.get('carol').run(script((_, turn) => turn.send([bob.deposit(1), bob.double(), bob.deposit(3)]))),
  )
  await clock.advance(10_000)
  const inbox = await clock.settle(accounts.get('bob').inbox())
  expect(inbox).toMatchObject({ name: 'bob', due: 2, error: expect.stringContaining('no method "double"') })
  expect(inbox.attempts).toBeGreaterThan(3)
  expect(inbox.retryAt).toBeGreaterThan(clock.wallNow())
  expect(accounts.fleet.health().problem).toContain('no method "double"')
  await clock.settle(older.client.close())
  const newer = await clock.settle(Newer.serve({ client: processOf('b').client }))
  await clock.advance(2_000)
  expect(await clock.settle(newer.get('bob').deposit(0))).toBe(5)
})

test('receive gets the bodies that name no method', async () => {
  const receive = (state: Wallet, amount: number): number => (state.balance += amount)
  const accounts = await served(undefined, {}, defineAccount({ receive }))
  const both = script((_, turn) => turn.send([accounts.fleet.message('bob', 4), Account.message('bob').deposit(1)]))
  await clock.settle(accounts.get('carol').run(both))
  await clock.advance(2_000)
  expect(await clock.settle(accounts.get('bob').balance())).toBe(5)
})

test('a message or a timer that nothing could receive is refused when it is created', async () => {
  const carol = (await served()).get('carol')
  expect(() => Reflect.get(Account.message('bob'), 'balance')()).toThrow('has no method "balance"')
  for (const body of [Newer.timer.double(), 42 as never]) {
    const set = script((_, turn) => turn.setTimer('fee', body, { afterMs: 1 }))
    expect(await failure(carol.run(set))).toMatchObject({
      code: 'CONFIG',
      message: expect.stringContaining('timer.deposit()'),
    })
  }
})

test.each(['call', 'message'])('a wall clock that is set forward during a %s does not delay its timer', async (way) => {
  let stepMs = 0
  const runtime = { ...closableRuntime(clock, new AbortController().signal), wallNow: () => clock.wallNow() + stepMs }
  const carol = (await served(processOf('a', { runtime }))).get('carol')
  const set = script((state, turn) => {
    stepMs = 3_600_000
    state.balance += turn.attempt
    turn.setTimer('gift', Account.timer.deposit(10), { afterMs: 1_000 })
  })
  await clock.settle(
    carol.run(way === 'call' ? set : script((_, turn) => turn.send(Account.message('carol').run(set)))),
  )
  await clock.advance(6_000)
  expect(await clock.settle(carol.balance())).toBe(11)
})

test('an owner without messages rests between its fetches, and the first message waits for one rest at most', async () => {
  const owner = processOf('a')
  // A connection in memory skips the rests between Fetches, which one to a real broker takes.
  internalsOf(owner.client).services.connection.resting = () => undefined
  const carol = (await served(owner)).get('carol')
  await clock.advance(10_000)
  const fetches = cluster.rule(
    {
      when: ({ request }) => request.api === 'Fetch' && request.topics[0]?.topic === stateTopic,
      times: Number.POSITIVE_INFINITY,
    },
    { do: 'delay', ms: 0 },
  )
  const before = clock.monotonicNow()
  for (let call = 0; call < 100; call++) await clock.settle(carol.deposit(1))
  expect(fetches.treated.length).toBeLessThan((clock.monotonicNow() - before) / 20 + 20)
  const delayOf = async (): Promise<number> => {
    const received = deferred<void>()
    await clock.settle(
      carol.run(script((_, turn) => turn.send(Account.message('bob').run(script(() => received.resolve()))))),
    )
    return await durationOf(received.promise)
  }
  expect(await delayOf()).toBeLessThanOrEqual(25)
  expect(await delayOf()).toBeLessThanOrEqual(5)
})
