/** The option `retry`, and the commit of an async method before the next message. */
import { beforeEach, expect, test } from 'vitest'
import { closableRuntime } from '../../src/base/closable-runtime.js'
import { retriableError } from '../../src/base/errors.js'
import { defineEntity, type FailedMethod, type MethodTurn } from '../../src/entities/index.js'
import { testEntities } from '../../src/testing/index.js'
import { clock, cluster, pause, record, until, values, written } from '../support/memory.js'
import {
  Account,
  type Accounts,
  defineAccount,
  processOf,
  script,
  served,
  useAccounts,
  type Wallet,
} from './accounts.js'

useAccounts()

const pausesMs = [20_000, 40_000]
let tries: number[]
let failing: number

beforeEach(() => {
  tries = []
  failing = script(() => Promise.reject(new Error(`Down ${tries.push(clock.monotonicNow())}`)))
})

const giveUp = (_state: Wallet, failed: FailedMethod, turn: MethodTurn): void =>
  turn.send(record(JSON.stringify(failed)))
const Patient = defineAccount({ retry: { pausesMs, giveUp } })
const gapsInSeconds = (): number[] => tries.slice(1).map((at, index) => Math.floor((at - (tries[index] ?? 0)) / 1_000))
const balance = (accounts: Accounts): Promise<number> => clock.settle(accounts.get('bob').balance())

/** Sends bob the scripts as messages, and then a deposit of 5. */
async function send(accounts: Accounts, ...scripts: number[]): Promise<void> {
  const bob = Account.message('bob')
  const all = script((_, turn) => turn.send([...scripts.map((one) => bob.run(one)), bob.deposit(5)]))
  await clock.settle(accounts.get('carol').run(all))
  await clock.advance(2_000)
}

test.each(['nothing', 'a move', 'a crash'])(
  'n pauses give n + 1 attempts and one dead letter, across %s',
  async (event) => {
    const link = cluster.link()
    const first = processOf('a', { kafka: link })
    let accounts = await served(first, {}, Patient)
    await send(accounts, failing)
    if (event === 'a move') await clock.settle(first.client.close())
    if (event === 'a crash') link.cut()
    if (event !== 'nothing') accounts = await served(processOf('b'), {}, Patient)
    await clock.advance(50_000)
    expect(await balance(accounts)).toBe(0)
    await clock.advance(15_000)
    expect(gapsInSeconds()).toEqual([20, 40])
    if (event === 'nothing') expect(first.warnings.at(-1)).toContain('it is given up: Down 3')
    expect(values().map((text) => JSON.parse(text))).toEqual([
      { method: 'run', input: failing, attempts: 3, error: 'Down 3' },
    ])
    expect(await balance(accounts)).toBe(5)
  },
)

test('without giveUp the last pause repeats, and the message is listed but neither stuck nor overdue', async () => {
  const accounts = await served(undefined, {}, defineAccount({ retry: { pausesMs } }))
  await send(accounts, failing)
  await clock.advance(120_000)
  expect(gapsInSeconds()).toEqual([20, 40, 40])
  expect(accounts.fleet.health()).toMatchObject({ isHealthy: true })
  expect(await clock.settle(accounts.fleet.backlog())).toMatchObject({ pending: 2, stuck: 0, overdueMs: 0, lagMs: 0 })
  const { due, attempts, error, retryAt } = await clock.settle(accounts.get('bob').inbox())
  expect([due, attempts, error]).toEqual([2, 4, 'Down 4'])
  expect(retryAt).toBeGreaterThan(clock.wallNow() + 15_000)
  const { messages } = await clock.settle(accounts.fleet.messages('bob'))
  expect(messages[0]).toMatchObject({ attempts, error, retryAt })
  await clock.settle(accounts.fleet.discard('bob', messages[0]?.id ?? ''))
  await clock.advance(2_000)
  expect(await balance(accounts)).toBe(5)
})

test('a method that hangs advances the policy, and leaves the member healthy', async () => {
  const accounts = await served(
    undefined,
    {},
    defineAccount({ timeoutMs: 4_000, retry: { pausesMs: [1_000, 1_000, 1_000], giveUp } }),
  )
  await send(
    accounts,
    script(() => pause(3_600_000)),
  )
  await until(() => values().length > 0 || !accounts.fleet.health().isHealthy, 30_000)
  expect(values()).toEqual([expect.stringContaining('"attempts":4')])
})

test('cancelling a timer ends its pause', async () => {
  const accounts = await served(undefined, {}, Patient)
  const bob = accounts.get('bob')
  await clock.settle(bob.run(script((_, turn) => turn.setTimer('t', Account.timer.run(failing), { afterMs: 0 }))))
  await clock.advance(2_000)
  await send(accounts)
  expect(await balance(accounts)).toBe(0)
  await clock.settle(bob.run(script((_, turn) => turn.cancelTimer('t'))))
  await clock.advance(2_000)
  expect([await balance(accounts), tries.length]).toEqual([5, 1])
})

test('an outage does not advance the policy', async () => {
  const accounts = await served(undefined, {}, defineAccount({ retry: { pausesMs: [], giveUp } }))
  await send(
    accounts,
    script(() => (tries.push(0) < 5 ? Promise.reject(retriableError('Kafka is away')) : undefined)),
  )
  await clock.advance(3_000)
  expect([await balance(accounts), await written()]).toEqual([5, []])
})

test('a giveUp that throws leaves the message, is reported, and gets the same failure again', async () => {
  const errors = new Set<string>()
  const broken = (_: Wallet, { error }: FailedMethod): void => {
    errors.add(error)
    throw new Error('A bug')
  }
  const accounts = await served(undefined, {}, defineAccount({ retry: { pausesMs: [], giveUp: broken } }))
  await send(accounts, failing)
  expect(accounts.fleet.health().problem).toContain('A bug')
  expect([await balance(accounts), tries.length, ...errors]).toEqual([0, 1, 'Down 1'])
})

test('a wall clock that is set forward just before a failure does not lengthen its pause', async () => {
  const wallNow = (): number => clock.wallNow() + (tries.length > 0 ? 3_600_000 : 0)
  const runtime = { ...closableRuntime(clock, new AbortController().signal), wallNow }
  await send(await served(processOf('a', { runtime }), {}, Patient), failing)
  await clock.advance(25_000)
  expect(tries).toHaveLength(2)
})

test('a deploy without the policy ends its pauses', async () => {
  const first = processOf('a')
  await send(await served(first, {}, Patient), failing)
  await clock.settle(first.client.close())
  await served(processOf('b'))
  await until(() => tries.length > 1, 3_000)
})

test('an async method is committed before the next message runs, whether it ran as a call or a message', async () => {
  const accounts = await served()
  const seen: number[] = []
  const step = script(async (_, turn) => {
    seen.push(values().length)
    await pause(seen.length === 1 ? 1_000 : 1)
    turn.send(record('done'))
  })
  // The marker is then visible before the commit is confirmed.
  cluster.rule({ api: 'EndTxn', times: Number.POSITIVE_INFINITY }, { do: 'delayAnswer', ms: 20 })
  await balance(accounts)
  const call = accounts.get('bob').run(step)
  await send(accounts, step, step, step)
  await call
  expect(seen).toEqual([0, 1, 2, 3])
})

test('testEntities skips the pauses', async () => {
  const Hook = defineEntity({
    name: 'hooks',
    initial: () => ({ lost: '' }),
    methods: {
      add: (_state, _input, turn): void => turn.send(Hook.message(turn.name).deliver()),
      deliver: (_state, _input, turn) => Promise.reject(new Error(`Down ${tries.push(turn.now)}`)),
    },
    reads: { lost: (state) => state.lost },
    retry: { pausesMs: [3_600_000, 86_400_000], giveUp: (state, { error }) => (state.lost = error) },
  })
  const world = await testEntities([Hook])
  await world.of(Hook).get('a').add()
  await world.advance(90_000_000)
  expect([gapsInSeconds(), await world.of(Hook).get('a').lost()]).toEqual([[3_600, 86_400], 'Down 3'])
})

test.each([
  {},
  { pausesMs: [] },
  { pausesMs: [-1] },
  { pausesMs: 5 },
  { pausesMs: [1], giveUp: true },
  { pausesMs: [1], giveup: giveUp },
])('the policy %j is refused', (retry) => expect(() => defineAccount({ retry })).toThrow(/pausesMs|giveUp/))
