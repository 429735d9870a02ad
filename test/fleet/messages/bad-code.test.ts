/** A `receive` that hangs, throws or computes harms its own entity, and no other. */
import { describe, expect, test, vi } from 'vitest'
import { sleep } from '../../../src/base/runtime.js'
import { clock, durationOf, pause, until, useCluster, values, withOrders } from '../../support/memory.js'
import { outcomes, type Pod } from '../durable/wallets.js'
import { add } from '../partitions/pods.js'
import { note, notesAfter, type Receive, receiving, sender, statsOf } from './inboxes.js'

useCluster(withOrders)

const forEver = (): Promise<never> => new Promise(() => undefined)
const toMany = ({ fleet }: Pod, count: number, body: unknown) =>
  Array.from({ length: count }, (_, n) => fleet.message(`e${n}`, body))

describe('a receive that hangs', () => {
  test('once is given up, and commits nothing when it goes on later', async () => {
    const late: unknown[] = []
    const receive: Receive = async (state, body, turn) => {
      if (turn.attempt === 1) {
        await pause(60_000)
        late.push(await add(a, 'other', 1_000).catch(({ code }) => code))
        state.balance += 1_000
      }
      note(state, `${body} at attempt ${turn.attempt}`, turn)
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send(a.fleet.message('x', 'first')))
    expect(await notesAfter(31_000)).toEqual(['x:first at attempt 2'])
    expect(await notesAfter(60_000)).toHaveLength(1)
    expect(late).toEqual(['TRANSACTION_ABORTED'])
    expect(await outcomes([add(a, 'x', 0), add(a, 'other', 0)])).toEqual([101, 100])
  })

  test('is reported with the options that may help', async () => {
    const [a, leader] = [await receiving('a', { receive: forEver, timeoutMs: 1_000 }), await sender()]
    await clock.settle(leader.send(a.fleet.message('x', 1)))
    await until(() => a.fleet.health().problem !== undefined, 120_000)
    expect(a.fleet.health().problem).toMatch(/option timeoutMs.*option concurrency/)
  })

  test('each time lets the updates of its entity run between its attempts', async () => {
    const receive: Receive = (_state, _body, { signal }) => sleep(clock, 3_600_000, signal)
    const [a, leader] = [await receiving('a', { receive, timeoutMs: 5_000 }), await sender()]
    await clock.settle(leader.send(a.fleet.message('x', 1)))
    const updates: Promise<number>[] = []
    for (let step = 0; step < 200; step++) {
      updates.push(add(a, 'x', 1))
      await clock.advance(200)
    }
    expect(await outcomes(updates)).toEqual(updates.map((_, n) => 101 + n))
  })

  test.each(['receive', 'start'])('in `%s` of 1,600 entities delays a good message by seconds', async (where) => {
    const isBad = (name: string, at: string): boolean => name !== 'good' && at === where
    const receive: Receive = (state, body, turn) => (isBad(turn.name, 'receive') ? forEver() : note(state, body, turn))
    const start = async ({ name }: { name: string }) => void (await (isBad(name, 'start') ? forEver() : undefined))
    const [a, leader] = [await receiving('a', { receive, fleet: { start } }), await sender()]
    await clock.settle(leader.send([...toMany(a, 1_600, 0), a.fleet.message('good', 1)]))
    await until(() => values().length === 1, 6_000)
    expect(values()).toEqual(['good:1'])
  })

  test('with large states holds a bounded number of bytes, and health says why others wait', async () => {
    let calls = 0
    const receive: Receive = () => {
      calls += 1
      return forEver()
    }
    const initial = () => ({ balance: 0, more: 'x'.repeat(900_000) })
    const [a, leader] = [await receiving('a', { receive, initial }), await sender()]
    await clock.settle(leader.send(toMany(a, 300, 0)))
    await clock.advance(10_000)
    expect(calls * 900_000).toBeLessThan(140 * 1024 * 1024)
    expect(a.fleet.health().problem).toMatch(/have been processing messages for over a second, so other messages wait/)
  })

  test('in `start` counts the bodies that wait for it', async () => {
    const [a, leader] = [await receiving('a', { fleet: { start: forEver } }), await sender()]
    await clock.settle(leader.send(toMany(a, 105, 'x'.repeat(990_000))))
    await clock.advance(5_000)
    expect(a.fleet.health().problem).toMatch(/have been processing messages for over a second, so other messages wait/)
  })
})

describe('a receive that throws', () => {
  test('for 11,000 entities stops no other, is retried at a rate, and recovers quickly', {
    timeout: 300_000,
  }, async () => {
    let [calls, isBroken] = [0, true]
    const receive: Receive = (state, body, turn) => {
      if (body === 'good') return note(state, body, turn)
      calls += 1
      if (isBroken) throw new Error('not deployed yet')
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send([...toMany(a, 11_000, 'bad'), a.fleet.message('x', 'good')]))
    await until(() => values().length === 1 && calls >= 11_000)
    await clock.advance(1_000)
    calls = 0
    await clock.advance(5_000)
    expect(calls).toBeGreaterThan(400)
    expect(calls).toBeLessThanOrEqual(600)
    isBroken = false
    await clock.advance(10_000)
    expect(statsOf(a)?.pending).toBe(0)
  })

  test('makes the member decode no more keys for a good message', async () => {
    const receive: Receive = (state, body, turn) => {
      if (body === 'bad') throw new Error('not deployed yet')
      note(state, body, turn)
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    const decodesForEach = async (stuck: number): Promise<number> => {
      const good = Array.from({ length: 1_000 }, (_, n) => a.fleet.message(`beside${stuck}-${n}`, 'good'))
      using decode = vi.spyOn(TextDecoder.prototype, 'decode')
      await clock.settle(leader.send(good))
      await until(() => (statsOf(a)?.pending ?? 0) > stuck)
      await until(() => statsOf(a)?.pending === stuck)
      return decode.mock.calls.length / good.length
    }
    const alone = await decodesForEach(0)
    await clock.settle(leader.send(toMany(a, 50, 'bad')))
    await clock.advance(1_000)
    expect(alone).toBeGreaterThanOrEqual(1)
    expect(await decodesForEach(50)).toBeLessThan(alone + 0.5)
  })

  test("or sends to a missing topic aborts none of its entity's updates after the first attempt", async () => {
    let attempt = 0
    const receive: Receive = (_state, _body, turn) => {
      attempt = turn.attempt
      turn.send({ topic: 'missing', messages: [{ value: '' }] })
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send(a.fleet.message('x', 1)))
    await until(() => attempt === 2, 60_000)
    const updates: Promise<number>[] = []
    while (attempt < 5) {
      updates.push(add(a, 'x', 1))
      await clock.advance(10)
    }
    expect(await outcomes(updates)).toEqual(updates.map((_, n) => 101 + n))
  })
})

describe('600 functions that compute for 40 ms after an await do not cost the lease', () => {
  const waits: [string, () => Promise<unknown>][] = [
    ['something ready', () => Promise.resolve()],
    ['a timer', () => pause(10)],
  ]
  const client = { leaseMs: 15_000 }

  test.each(waits)('receives that await %s', async (_, wait) => {
    let calls = 0
    const receive: Receive = async (state, body, turn) => {
      await wait()
      calls += 1
      clock.leap(40)
      note(state, body, turn)
    }
    const [a, leader] = [await receiving('a', { receive, client }), await sender()]
    await clock.settle(leader.send(toMany(a, 600, 0)))
    await until(() => calls >= 100, 60_000)
    expect(await durationOf(add(a, 'caller', 1))).toBeLessThan(5_000)
    await until(() => values().length === 600, 60_000)
    expect([calls, a.warnings]).toEqual([600, []])
  })

  test.each(waits)('updates that await %s', async (_, wait) => {
    const a = await receiving('a', { client })
    const update = async (name: string): Promise<number> => {
      await using entity = await a.fleet.open(name)
      return await entity.update(async (state) => {
        await wait()
        clock.leap(40)
        return ++state.balance
      })
    }
    expect(new Set(await outcomes(Array.from({ length: 600 }, (_, n) => update(`e${n}`))))).toEqual(new Set([101]))
    expect(a.warnings).toEqual([])
  })

  const compute = (): void => void clock.leap(40)
  test.each([
    ['plain', compute],
    ['async', () => Promise.resolve().then(compute)],
  ])('%s updates that one receive calls', async (_, change) => {
    const update = async (name: string): Promise<void> => {
      await using entity = await a.fleet.open(name)
      await entity.update(change)
    }
    const receive: Receive = async (state, body, turn) => {
      await Promise.all(Array.from({ length: 600 }, (_, n) => update(`e${n}`)))
      note(state, body, turn)
    }
    const a = await receiving('a', { receive, client, timeoutMs: 120_000 })
    await clock.settle((await sender()).send(a.fleet.message('x', 1)))
    await until(() => values().length + a.warnings.length > 0, 60_000)
    expect([values(), a.warnings]).toEqual([['x:1'], []])
  })

  test('decodes of an async codec', async () => {
    const decode = async (bytes: Buffer) => {
      await Promise.resolve()
      clock.leap(40)
      return JSON.parse(String(bytes))
    }
    const a = await receiving('a', { client, codec: { encode: (state) => JSON.stringify(state), decode } })
    await clock.settle((await sender()).send(toMany(a, 600, 0)))
    await until(() => values().length === 600, 60_000)
    expect(a.warnings).toEqual([])
  })
})
