/** An async function may act outside Kafka, so it must see only committed state. */
import { describe, expect, test } from 'vitest'
import { defineEntity, type MethodTurn } from '../../src/entities/index.js'
import { Fleet } from '../../src/fleet/index.js'
import { clock, cluster, pause } from '../support/memory.js'
import { ending, processOf, stateTopic, useAccounts, type Wallet } from './accounts.js'

useAccounts()

const initial = (): Wallet => ({ balance: 0 })
const deposit = (state: Wallet, amount: number): number => (state.balance += amount)
const writtenStates = (): readonly string[] => cluster.committed(stateTopic).map(({ value }) => String(value))
const slowCommits = (): unknown => cluster.rule({ api: 'Produce', times: 999 }, { do: 'delay', ms: 100 })

/** Its functions record each balance that they see, and those that Kafka did not have at that moment. */
function witness() {
  const [seen, uncommitted]: [number[], number[]] = [[], []]
  const check = (balance: number): void => {
    const isStored = writtenStates().some((text) => text.includes(`"balance":${balance}}`))
    if (balance > 0 && !isStored) uncommitted.push(balance)
  }
  // A commit shows only with its marker. That follows within 20 ms, whereas a slow commit takes 100 ms.
  function look({ balance }: Wallet): Promise<void> {
    seen.push(balance)
    return pause(20).then(() => check(balance))
  }
  return { seen, uncommitted, look }
}

async function bank(look: (state: Wallet) => unknown, kafka = cluster.link()) {
  const Bank = defineEntity({
    name: 'accounts',
    partitions: 1,
    initial,
    methods: {
      deposit,
      look,
      plan(_state, asTimers: boolean, turn: MethodTurn): void {
        for (const step of [1, 2, 3]) {
          if (asTimers) {
            turn.setTimer(`deposit ${step}`, Bank.timer.deposit(1), { afterMs: 1_000 + 2 * step })
            turn.setTimer(`look ${step}`, Bank.timer.look(), { afterMs: 1_001 + 2 * step })
          } else turn.send([Bank.message(turn.name).deposit(1), Bank.message(turn.name).look()])
        }
      },
    },
  })
  const account = (await clock.settle(Bank.serve({ client: processOf('a', { kafka }).client }))).get('ann')
  await clock.settle(account.deposit(0))
  return account
}

test('nothing is paid out on a deposit that is never committed', async () => {
  const link = cluster.link()
  let paidOut = 0
  const account = await bank(async ({ balance }) => (paidOut += balance), link)
  link.cut()
  const calls = Promise.all([account.deposit(100), account.look()].map(ending))
  await clock.advance(60_000)
  expect([await clock.settle(calls), paidOut]).toEqual([[expect.any(String), expect.any(String)], 0])
})

describe.each(['declared', 'promising'])('a %s method sees only committed state', (kind) => {
  async function watched() {
    const { look, ...lists } = witness()
    const account = await bank(kind === 'declared' ? async (state) => await look(state) : look)
    if (kind === 'promising') await clock.settle(account.look())
    lists.seen.length = 0
    slowCommits()
    return { account, lists }
  }
  const wanted = { seen: [1, 2, 3], uncommitted: [] }

  test('as a call', async () => {
    const { account, lists } = await watched()
    await clock.settle(Promise.all([1, 2, 3].flatMap(() => [account.deposit(1), account.look()])))
    expect(lists).toEqual(wanted)
  })

  test.each([false, true])('as a message (timers: %s)', async (asTimers) => {
    const { account, lists } = await watched()
    await clock.settle(account.plan(asTimers))
    await clock.advance(5_000)
    expect(lists).toEqual(wanted)
  })
})

test('synchronous methods share a commit, and so do async ones that change nothing', async () => {
  const account = await bank(async () => undefined)
  slowCommits()
  const began = clock.monotonicNow()
  const many = (call: () => Promise<unknown>) => Array.from({ length: 50 }, call)
  await clock.settle(Promise.all([...many(() => account.deposit(1)), ...many(() => account.look())]))
  expect(clock.monotonicNow() - began).toBeLessThan(500)
})

describe('with a `Fleet`', () => {
  async function opened(receive: (state: Wallet) => unknown = () => undefined) {
    const durable = { initial, receive, partitions: 1 }
    const fleet = new Fleet({ client: processOf('a').client, name: 'accounts', durable })
    await clock.settle(fleet.join())
    return { fleet, account: await clock.settle(fleet.open('ann')) }
  }
  type Look = (state: Wallet) => Promise<void>
  const declared = (look: Look) => async (state: Wallet) => await look(state)

  test.each<[string, boolean, (look: Look) => Look]>([
    ['a new async closure', false, declared],
    ['a bound async function', false, (look) => declared(look).bind(null)],
    ['a proxy of an async function', false, (look) => new Proxy(declared(look), {})],
    ['a new closure that has returned a promise', true, (look) => (state) => look(state)],
    ['a bound function that has returned a promise', true, (look) => look.bind(null)],
  ])('%s sees only committed state, and other functions share commits', async (_, mustLearn, changeOf) => {
    const { look, seen, uncommitted } = witness()
    const { account } = await opened()
    if (mustLearn) await clock.settle(account.update(changeOf(look)))
    slowCommits()
    const add = () => account.update((state) => deposit(state, 1))
    await clock.settle(Promise.all([1, 2].flatMap(() => [add(), add(), account.update(changeOf(look))])))
    expect([seen.slice(-2), uncommitted, writtenStates().join()]).toEqual([
      [2, 4],
      [],
      expect.not.stringMatching(/"balance":[13]/),
    ])
  })

  test('an async `receive` sees only committed state, and an update need not wait for all its messages', async () => {
    const { look, seen, uncommitted } = witness()
    const { fleet, account } = await opened(async (state) => {
      await look(state)
      state.balance += 1
    })
    await clock.settle(account.send(Array.from({ length: 30 }, () => fleet.message('ann', null))))
    slowCommits()
    const balance = await clock.settle(pause(500).then(() => account.update((state) => state.balance)))
    await clock.advance(10_000)
    expect([seen.length, uncommitted, balance < 15]).toEqual([30, [], true])
  })
})
