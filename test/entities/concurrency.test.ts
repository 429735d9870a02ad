/** The option `concurrency`, and the batches of a busy entity beside a backlog. All times are virtual. */
import { describe, expect, test, vi } from 'vitest'
import { internalsOf } from '../../src/client/internals.js'
import { defineEntity, type MethodTurn } from '../../src/entities/index.js'
import { partitionOf } from '../../src/fleet/log/partitions.js'
import { commandOutcome, sendCommand } from '../../src/fleet/operate/command.js'
import { requestDueDiscards } from '../../src/fleet/operate/discard-due.js'
import { type EntityName, parseFleetName } from '../../src/format/fleet/names.js'
import type { GuardedRecord } from '../../src/producer/records.js'
import { tell } from '../support/form.js'
import { numbers } from '../support/input-topic.js'
import { clock, durationOf, newClient, pause, record, values } from '../support/memory.js'
import {
  Account,
  type Accounts,
  defineAccount,
  leaseMs,
  methods,
  processOf,
  script,
  served,
  stateTopic,
  useAccounts,
} from './accounts.js'

useAccounts()
vi.setConfig({ testTimeout: 300_000 })

const hang = (): Promise<never> => new Promise(() => undefined)
const toEach = (count: number, method: number, afterMs = 0): GuardedRecord[] =>
  numbers(count).map((name) => Account.message(name, { afterMs }).run(method))

async function send(accounts: Accounts, messages: readonly GuardedRecord[]): Promise<void> {
  for (let at = 0; at < messages.length; at += 1_000)
    await clock.settle(accounts.get('sender').run(script((_, turn) => turn.send(messages.slice(at, at + 1_000)))))
}

async function advanceUntil(isMet: () => boolean, longestMs: number): Promise<void> {
  for (let ms = 0; ms < longestMs && !isMet(); ms += 250) await clock.advance(250)
}

/** Ten connections for queries of 100 ms. As in `pg`, a query waits for one even after its caller has given up. */
class Pool {
  waiting = 0
  mostWaiting = 0
  firstAt: number | undefined
  readonly #freeAt = Array<number>(10).fill(0)

  async query(): Promise<void> {
    const now = clock.monotonicNow()
    const endsAt = Math.max(now, this.#freeAt.shift() ?? 0) + 100
    this.firstAt ??= now
    this.#freeAt.push(endsAt)
    this.mostWaiting = Math.max(this.mostWaiting, ++this.waiting)
    await pause(endsAt - now)
    this.waiting -= 1
  }
}

describe('a backlog that meets a pool of ten connections', () => {
  test.each([
    { kind: 'timers', entities: 10_000, hasPolicy: false },
    { kind: 'timers', entities: 10_000, hasPolicy: true },
    { kind: 'messages', entities: 500, hasPolicy: true },
  ])('drains at the speed of the pool: %j', async ({ kind, entities, hasPolicy }) => {
    const [pool, watched, attempts] = [new Pool(), processOf('a'), new Set<number>()]
    let [done, givenUp] = [0, 0]
    const retry = hasPolicy ? { pausesMs: [1_000], giveUp: () => void givenUp++ } : undefined
    const accounts = await served(watched, {}, defineAccount({ concurrency: 20, retry }))
    const query = script(async (_, turn) => {
      attempts.add(turn.attempt)
      await pool.query()
      done += 1
    })
    const at = clock.wallNow() + 20_000
    const setTimer = script((_, turn) => turn.setTimer('bill', Account.timer.run(query), { at }))
    for (let sent = 0; sent < 10_000; sent += entities)
      await send(accounts, toEach(entities, kind === 'timers' ? setTimer : query))
    await advanceUntil(() => done === 10_000, 150_000)
    const tookMs = clock.monotonicNow() - (pool.firstAt ?? 0)
    tell(`10,000 ${kind} took ${tookMs} ms`)
    expect([done, givenUp, [...attempts], pool.mostWaiting, watched.warnings]).toEqual([10_000, 0, [1], 20, []])
    expect(tookMs).toBeLessThanOrEqual(120_000)
  })

  test('drains through a deploy, within the bound of each member', async () => {
    const [pool, definition] = [new Pool(), defineAccount({ concurrency: 20 })]
    const old = processOf('a')
    const query = script((_, turn) => pool.query().then(() => turn.send(record(`${turn.name} ${turn.attempt}`))))
    await send(await served(old, {}, definition), toEach(2_000, query))
    await clock.advance(3_000)
    await served(processOf('b'), {}, definition)
    await clock.advance(5_000)
    await clock.settle(old.client.close())
    await clock.advance(16_000)
    expect([...values()].sort()).toEqual(
      numbers(2_000)
        .map((name) => `${name} 1`)
        .sort(),
    )
    expect(pool.mostWaiting).toBeLessThanOrEqual(40)
  })

  test.each([
    [9, 0],
    [300, 1],
  ])('without the option, %i timeouts at once give %i warning that names it', async (count, expected) => {
    const watched = processOf('a')
    const retry = { pausesMs: [3_600_000] }
    const accounts = await served(watched, {}, defineAccount({ timeoutMs: 2_000, retry }))
    const fail = script(() => Promise.reject(new Error('Down')))
    await send(accounts, [
      ...toEach(count, script(hang)),
      ...numbers(20).map((n) => Account.message(`x${n}`).run(fail)),
    ])
    await clock.advance(5_000)
    const warnings = watched.warnings.filter((line) => /have timed out within .* the option concurrency/.test(line))
    expect(warnings).toHaveLength(expected)
  })
})

describe('at the bound', () => {
  /** Two methods hang, and more entities wait than the queue holds. */
  async function blocked() {
    const [watched, runs] = [processOf('a'), [] as string[]]
    const accounts = await served(watched, {}, defineAccount({ concurrency: 2 }))
    const hanging = script((_, turn) => runs.push(turn.name) && hang())
    await send(accounts, [...toEach(2, hanging)])
    await clock.advance(100)
    await send(accounts, [Account.message('bob').run(hanging), Account.message('bob').run(hanging)])
    await send(accounts, toEach(2_500, hanging).slice(2))
    await clock.advance(3_000)
    return { accounts, runs, watched }
  }

  test('slow methods count, calls and reads pass, and the member is healthy', async () => {
    const { accounts, runs } = await blocked()
    const bob = accounts.get('bob')
    expect(await durationOf(bob.deposit(1).then(() => bob.balance()))).toBeLessThan(200)
    expect([runs.length, accounts.fleet.health().problem]).toEqual([2, undefined])
  })

  test("an operator's commands pass, and start no method", async () => {
    const { runs } = await blocked()
    const [client, entity] = [newClient(), 'bob' as EntityName]
    const place = { topic: stateTopic, partition: partitionOf(entity, 2), entity }
    const retry = sendCommand(internalsOf(client), place, { kind: 'retry' }, {})
    const outcome = retry.then((sent) => commandOutcome(client, sent, new AbortController().signal))
    expect(await durationOf(outcome)).toBeLessThan(2_000)
    await clock.settle(requestDueDiscards(internalsOf(client), parseFleetName('accounts'), entity, {}))
    await clock.advance(1_000)
    expect(runs).toHaveLength(2)
    await clock.advance(30_000)
    expect([runs.length, runs.includes('bob')]).toEqual([4, false])
  })

  test('a timeout frees the permit, and retryNow costs no place in the queue', async () => {
    const { accounts, runs } = await blocked()
    await clock.settle(accounts.get('bob').run(script((_, turn) => turn.retryNow())))
    await clock.advance(1_000)
    expect(runs).toHaveLength(2)
    await clock.advance(30_000)
    expect([runs.length, runs[2]]).toEqual([4, 'bob'])
  })

  test.each(['shutdown', 'lost lease'])('a %s costs no attempt, and is not taken for timeouts', async (trouble) => {
    const [old, definition] = [processOf('a'), defineAccount({ concurrency: 12, retry: { pausesMs: [1_000] } })]
    let [hangs, begun] = [true, 0]
    const method = script((_, turn) => {
      begun += 1
      if (!hangs) return void turn.send(record(`${turn.name} ${turn.attempt}`))
      return new Promise((_, reject) => turn.signal.addEventListener('abort', () => reject(turn.signal.reason)))
    })
    await send(await served(old, {}, definition), toEach(100, method))
    await clock.advance(3_000)
    expect(begun).toBe(12)
    if (trouble === 'shutdown') await clock.settle(old.client.close())
    hangs = false
    if (trouble === 'shutdown') await served(processOf('b'), {}, definition)
    else clock.leap(2 * leaseMs)
    await advanceUntil(() => values().length === 100, 20_000)
    expect([...values()].sort()).toEqual(
      numbers(100)
        .map((name) => `${name} 1`)
        .sort(),
    )
    expect(old.warnings.filter((line) => line.includes('the option concurrency'))).toEqual([])
  })

  test('a commit that waits holds no permit', async () => {
    const accounts = await served(undefined, {}, defineAccount({ concurrency: 1 }))
    const times: number[] = []
    await send(
      accounts,
      toEach(
        30,
        script(() => void times.push(clock.monotonicNow())),
        500,
      ),
    )
    await clock.advance(2_000)
    expect([times.length, new Set(times).size]).toEqual([30, 1])
  })

  test('batches keep their size', async () => {
    const accounts = await served(undefined, {}, defineAccount({ concurrency: 1 }))
    const times: number[] = []
    const note = script(() => void times.push(clock.monotonicNow()))
    await send(
      accounts,
      numbers(100).flatMap(() => toEach(1, note)),
    )
    await clock.advance(2_000)
    expect(times).toHaveLength(100)
    expect(new Set(times).size).toBeLessThanOrEqual(4)
  })

  test.each([0, 1])('a method of partition %d counts during a handover, until its signal aborts', async (partition) => {
    let most = 0
    const definitionOfMember = () => {
      const signals: AbortSignal[] = []
      function wait(_state: object, _input: unknown, { signal }: MethodTurn): Promise<never> {
        signals.push(signal)
        most = Math.max(most, signals.filter(({ aborted }) => !aborted).length)
        return hang()
      }
      return defineEntity({ name: 'waiters', initial: () => ({}), partitions: 2, concurrency: 1, methods: { wait } })
    }
    const Waiter = definitionOfMember()
    const { client } = processOf('a')
    const { fleet } = await clock.settle(Waiter.serve({ client }))
    const sender = await clock.settle(client.acquire('sender'))
    for (const wanted of [partition, 1 - partition]) {
      const name = numbers(20).find((one) => partitionOf(one as EntityName, 2) === wanted) ?? ''
      await clock.settle(sender.send(Waiter.message(name).wait(undefined)))
      await clock.advance(200)
    }
    await clock.settle(definitionOfMember().serve({ client: processOf('b').client }))
    await clock.advance(20_000)
    const members = await clock.settle(fleet.members())
    expect([most, members.map(({ partitions }) => partitions)]).toEqual([1, [1, 1]])
  })

  test('a method may call entities whose messages wait for its permit', async () => {
    const accounts = await served(undefined, {}, defineAccount({ concurrency: 1 }))
    const payNext = script((_, turn) =>
      turn
        .of(Account)
        .get(String((Number(turn.name) + 1) % 5))
        .deposit(1),
    )
    await send(accounts, toEach(5, payNext))
    await clock.advance(1_000)
    expect(await clock.settle(Promise.all(numbers(5).map((name) => accounts.get(name).balance())))).toEqual([
      1, 1, 1, 1, 1,
    ])
  })
})

test.each([0, -1, 1.5, '20', Number.NaN])('concurrency %j is refused', (concurrency) => {
  expect(() => defineAccount({ concurrency })).toThrow(/concurrency.*whole number/)
})

describe('an entity with 10 synchronous messages a second', () => {
  test.each([
    { own: 0, others: 0 },
    { own: 50_000, others: 0 },
    { own: 0, others: 20_000 },
    { own: 0, others: 0, isMixed: true, each: 8 },
    // Fewer large states have a permit, so a round takes 1.5 s, and batches wait for the event loop.
    { own: 0, others: 100_000, each: 6, longestMs: 4_000 },
  ])('keeps up beside 1,000 backlogs: %j', async ({ own, others, isMixed, each = 12, longestMs = 2_000 }) => {
    const initial = (name: string) => ({ balance: 0, filler: 'x'.repeat(name === 'busy' ? own : others) })
    const [slow, waits] = [script(() => pause(600)), [] as number[]]
    // `run` counts as async once a script has returned a promise, so the synchronous messages call `echo`.
    const echo = (_: unknown, sentAt: number | null): void => {
      if (sentAt !== null) waits.push(clock.monotonicNow() - sentAt)
    }
    const accounts = await served(undefined, {}, defineAccount({ initial, methods: { ...methods, echo } }))
    const quickOnes = isMixed ? numbers(1_000).map((name) => Account.message(name).echo(null)) : []
    await send(
      accounts,
      numbers(each).flatMap(() => [...toEach(1_000, slow), ...quickOnes]),
    )
    for (let sent = 0; sent < 100; sent++) {
      const quick = Account.message('busy').echo(clock.monotonicNow())
      void accounts.get('sender').run(script((_, turn) => turn.send(quick)))
      await clock.advance(100)
    }
    await clock.advance(longestMs)
    tell(`The longest wait: ${Math.max(...waits)} ms`)
    expect(waits).toHaveLength(100)
    expect(Math.max(...waits)).toBeLessThanOrEqual(longestMs)
  })
})

test('a backlog of quick methods keeps its batches small, so that a call waits for few of them', async () => {
  const accounts = await served()
  const order: string[] = []
  await send(
    accounts,
    numbers(8).flatMap(() =>
      toEach(
        1_000,
        script((_, turn) => void order.push(turn.name)),
        5_000,
      ),
    ),
  )
  await clock.advance(8_000)
  expect(order).toHaveLength(8_000)
  expect(new Set(order.slice(2_000, 3_000)).size).toBeGreaterThan(400)
})
