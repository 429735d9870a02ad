import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { defineEntity, type MethodTurn } from '../../src/entities/index.js'
import { type EntityWorld, testEntities } from '../../src/testing/index.js'
import { Account, defineAccount, idMs, script, stateTopic } from '../entities/accounts.js'

const day = 86_400_000
const Branch = defineAccount({ name: 'branches', timeoutMs: 200 })
const Diary = defineEntity({
  name: 'diaries',
  initial: () => ({}),
  methods: {
    note(_state, text: string, turn) {
      turn.send({ topic: 'notes', messages: [{ key: text, value: String(turn.now) }] })
    },
  },
})
let world: EntityWorld
let start: number
let warnings: string[]

const account = (name = 'a') => world.of(Account).get(name)
const inTurn = (work: (turn: MethodTurn) => unknown): number => script((_state, turn) => work(turn))
const send = (work: (turn: MethodTurn) => unknown, to = 'b') =>
  account().run(inTurn((turn) => turn.send(Account.message(to).run(inTurn(work)))))
const note = (turn: MethodTurn, text: string, afterMs = 0) => turn.send(Diary.message(text, { afterMs }).note(text))
const notes = () => world.sent('notes').map(({ key, value }) => [String(key), Number(String(value)) - start])

beforeEach(async () => {
  warnings = []
  vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)))
  world = await testEntities([Account, Diary])
  start = Number(await account('clock').run(inTurn((turn) => turn.now)))
})

afterEach(async () => {
  await world.close()
  vi.useRealTimers()
  vi.restoreAllMocks()
})

test('concurrent calls keep their order, also after a skip', async () => {
  const counts = Array.from({ length: 50 }, (_, index) => index + 1)
  await world.advance(day)
  expect(await Promise.all(counts.map(() => account().deposit(1)))).toEqual(counts)
  await expect(account().withdraw(51)).rejects.toMatchObject({ code: 'POOR' })
})

test('a call resolves after the chain of messages that it causes, and no time passes', async () => {
  expect(notes()).toEqual([])
  await send((turn) => delay(50).then(() => note(turn, 'end')))
  expect(notes()).toEqual([['end', 0]])
  expect(warnings).toEqual([])
})

test('timers and delayed messages of all fleets run in order, each at its time', async () => {
  await send((turn) => {
    note(turn, 'last', 17 * day)
    note(turn, 'first', 1)
    turn.setTimer('due', Account.timer.run(inTurn((later) => note(later, 'middle', day))), { at: start + 14 * day })
  })
  await Promise.all([world.advance(day), world.advance(16 * day - 1)])
  expect(notes()).toEqual([
    ['first', 1],
    ['middle', 15 * day],
  ])
  await world.advance(1)
  expect(notes().at(-1)).toEqual(['last', 17 * day])
})

test('a daily timer runs 365 times in a year', async () => {
  const times: number[] = []
  const tick: number = inTurn((turn) => {
    times.push(turn.now - start)
    turn.setTimer('tick', Account.timer.run(tick), { afterMs: day })
  })
  await account().run(tick)
  await world.advance(365 * day)
  expect(times).toEqual(Array.from({ length: 366 }, (_, index) => index * day))
  expect(world.of(Account).fleet.health().isHealthy).toBe(true)
  expect(warnings).toEqual([])
})

test('a failing message is printed at once, and retried only as time passes', async () => {
  let isDown = true
  await send((turn) => {
    if (isDown) throw new Error('The shop is down')
    note(turn, 'done')
  })
  expect(warnings).toEqual([expect.stringContaining('The shop is down')])
  await account().run(inTurn(() => delay(250)))
  expect(await account('b').inbox(undefined)).toMatchObject({ due: 1, attempts: 1 })
  await world.advance(365 * day)
  const { attempts, retryAt = 0 } = await account('b').inbox(undefined)
  expect(attempts).toBeGreaterThan(200)
  expect(attempts).toBeLessThan(230)
  isDown = false
  await world.advance(day)
  expect(notes()).toEqual([['done', retryAt - start]])
})

test('ids expire, and a forgotten entity gets its tombstone', async () => {
  await account().deposit(1, { id: 'x' })
  await world.advance(idMs - 1_000)
  expect(await account().deposit(1, { id: 'x' })).toBe(1)
  await world.advance(day)
  expect(await account().deposit(1, { id: 'x' })).toBe(2)
  await world.of(Account).forget('a')
  await world.advance(2 * idMs)
  expect(world.sent(stateTopic).findLast(({ key }) => String(key) === 'a')?.value).toBeNull()
})

test('a timer awaits a real server, which calls back', async () => {
  const server = createServer(
    (_request, response) =>
      void account('c')
        .deposit(7)
        .then((sum) => response.end(String(sum))),
  )
  onTestFinished(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const ask = inTurn(async (turn) => note(turn, await (await fetch(url)).text()))
  await send((turn) => turn.setTimer('ask', Account.timer.run(ask), { afterMs: day }))
  await world.advance(17 * day)
  expect(notes()).toEqual([['7', day]])
})

test('advance waits for a call that the test has not awaited', async () => {
  const call = account().run(inTurn((turn) => delay(50).then(() => note(turn, 'later', day))))
  await world.advance(day)
  expect(notes()).toEqual([['later', day]])
  await call
})

test('a method calls entities through the world or its client, and gets a reply', async () => {
  const reply = inTurn((turn) => turn.send(Account.message('a').deposit(1)))
  const accounts = Account.connect({ client: world.client })
  await world.advance(day)
  await account().run(inTurn(async () => void [await account('b').run(reply), await accounts.get('c').run(reply)]))
  expect(await accounts.get('a').balance()).toBe(2)
})

test('a method that hangs ends by its timeout', async () => {
  const other = await testEntities([Branch])
  await expect(
    other
      .of(Branch)
      .get('a')
      .run(inTurn(() => new Promise(() => undefined))),
  ).rejects.toThrow('200 ms')
  await other[Symbol.asyncDispose]()
  await expect(other.advance(1)).rejects.toMatchObject({ code: 'CLOSED' })
})

test('fake timers stop nothing', async () => {
  vi.useFakeTimers()
  await send(async (turn) => note(turn, 'later', day))
  await world.advance(day)
  expect(notes()).toEqual([['later', day]])
})

test('mistakes are named', async () => {
  expect(() => world.of(Branch)).toThrow(/branches.*accounts, diaries/)
  await expect(world.advance(Number.NaN)).rejects.toMatchObject({ option: 'ms' })
  await expect(testEntities(Account as never)).rejects.toMatchObject({ option: 'definitions' })
  await expect(testEntities([Account, Account])).rejects.toThrow("serves 'accounts' already")
  await expect(account().run(inTurn((turn) => turn.send(Branch.message('a').deposit(1))))).rejects.toThrow('branches')
})
