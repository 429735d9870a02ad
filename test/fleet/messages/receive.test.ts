/** Messages and timers from `send` to `receive`. */
import { describe, expect, test } from 'vitest'
import { Fleet } from '../../../src/fleet/index.js'
import { fleetSettingsOf } from '../../../src/fleet/options.js'
import {
  clock,
  cluster,
  failure,
  freshCluster,
  newClient,
  pause,
  until,
  useCluster,
  values,
  withOrders,
} from '../../support/memory.js'
import { joined, stateTopic, stored } from '../durable/wallets.js'
import { add, member, nameIn, namesIn } from '../partitions/pods.js'
import { note, notesAfter, pendingKeys, type Receive, receiving, sender, statsOf } from './inboxes.js'

useCluster(withOrders)

const numbers = (length: number): number[] => Array.from({ length }, (_, index) => index)

describe('a message', () => {
  test('is received once for each send, in order, and leaves no record', async () => {
    const [{ fleet }, leader] = [await receiving('a'), await sender()]
    const twice = fleet.message('x', 'again')
    await clock.settle(
      Promise.all([...numbers(100).map((n) => leader.send(fleet.message('x', n))), leader.send([twice, twice])]),
    )
    await clock.settle(leader.transact((transaction) => transaction.send(twice)))
    expect(await notesAfter(1_000)).toEqual([...numbers(100), 'again', 'again', 'again'].map((body) => `x:${body}`))
    expect(await pendingKeys()).toEqual([])
    expect((await stored()).get('x')).toBe('{"balance":203}')
  })

  test('exists only if the update that sent it is committed', async () => {
    const { fleet } = await receiving('a')
    const entity = await clock.settle(fleet.open('x'))
    await failure(
      entity.update((_, turn) => {
        turn.send(fleet.message('y', 'undone'))
        throw new Error('No')
      }),
    )
    await clock.settle(entity.update((_, turn) => turn.send(fleet.message('y', 'done'))))
    expect(await notesAfter(1_000)).toEqual(['y:done'])
  })

  test('waits behind an earlier one whose marker is late', async () => {
    let markerMs = 3
    freshCluster({ topics: ['orders'], timings: { markerMs: () => markerMs } })
    const [{ fleet }, first, second] = [await receiving('a'), await sender('first'), await sender('second')]
    const [name = '', other = ''] = namesIn(1, 2)
    await clock.advance(100)
    markerMs = 2_000
    await clock.settle(first.send(fleet.message(name, 1)))
    await clock.advance(1)
    markerMs = 3
    await clock.settle(second.send([fleet.message(name, 2), fleet.message(other, 3)]))
    expect(await notesAfter(3_000)).toEqual([`${other}:3`, `${name}:1`, `${name}:2`])
  })

  test('waits for a member with receive, and health says so', async () => {
    const [a, leader] = [await member('a'), await sender()]
    await clock.settle(leader.send(a.fleet.message('x', 1)))
    await clock.advance(1_000)
    expect(a.fleet.health().problem).toMatch(/pending messages.*\(1\); set durable.receive/)
    await clock.settle(a.client.close())
    await receiving('b')
    expect(await notesAfter(1_000)).toEqual(['x:1'])
  })

  test('is received on the initial state after forget', async () => {
    const [a, leader] = [await receiving('a'), await sender()]
    await clock.settle(add(a, 'x', 50))
    await clock.settle(leader.send(a.fleet.message('x', 1, { afterMs: 1_000 })))
    await clock.settle(a.fleet.forget('x'))
    await clock.advance(2_000)
    expect((await stored()).get('x')).toBe('{"balance":101}')
  })

  test('gets a state of its own, as each update does', async () => {
    const receive: Receive = (state, body) => {
      const list: unknown[] = []
      if (body === 'share') state.more = { a: list, b: list }
      else (state.more as { a: unknown[] }).a.push(body)
    }
    const [{ fleet }, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send(['share', 1].map((body) => fleet.message('x', body))))
    await clock.advance(1_000)
    expect((await stored()).get('x')).toBe('{"balance":100,"more":{"a":[1],"b":[]}}')
  })

  test('whose state cannot be stored is not overtaken', async () => {
    const receive: Receive = (state, body, turn) => {
      note(state, body, turn)
      state.more = body === 1 ? new Date(0) : undefined
    }
    const [{ fleet }, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send(numbers(3).map((n) => fleet.message('x', n))))
    expect(await notesAfter(1_000)).toEqual(['x:0'])
  })

  test('whose receive awaits is followed by the next only afterwards', async () => {
    const receive: Receive = async (state, body, turn) => {
      await pause(Number(body))
      note(state, body, turn)
    }
    const [{ fleet }, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send([30, 5, 1, 40, 2].map((ms) => fleet.message('x', ms))))
    expect(await notesAfter(1_000)).toEqual(['x:30', 'x:5', 'x:1', 'x:40', 'x:2'])
  })
})

describe('a timer', () => {
  test('is not early, and the earlier one comes first', async () => {
    const [a, leader] = [await receiving('a'), await sender()]
    await clock.settle(leader.send([60_000, 30_000, 0].map((afterMs) => a.fleet.message('x', afterMs, { afterMs }))))
    expect(await notesAfter(29_950)).toEqual(['x:0'])
    expect(statsOf(a)).toMatchObject({ pending: 2, overdueMs: 0 })
    expect(await notesAfter(100)).toEqual(['x:0', 'x:30000'])
    expect(await notesAfter(30_000)).toEqual(['x:0', 'x:30000', 'x:60000'])
  })

  test("fires after all members were down, whatever the next one's wall clock says", async () => {
    const [a, leader] = [await receiving('a'), await sender()]
    await clock.settle(leader.send([5_000, 20_000].map((afterMs) => a.fleet.message('x', afterMs, { afterMs }))))
    await clock.settle(a.client.close())
    await clock.advance(10_000)
    const runtime = Object.assign(Object.create(null), {
      monotonicNow: () => clock.monotonicNow(),
      wallNow: () => clock.wallNow() + 3_600_000,
      setTimer: clock.setTimer.bind(clock),
      randomBytes: clock.randomBytes.bind(clock),
      random: () => clock.random(),
      processName: () => 'b',
    })
    await receiving('b', { client: { runtime } })
    expect(await notesAfter(5_000)).toEqual(['x:5000'])
    expect(await notesAfter(6_000)).toEqual(['x:5000', 'x:20000'])
  })
})

describe('a message that fails', () => {
  test("holds back only its entity's later messages, until it succeeds", async () => {
    let isBroken = true
    const receive: Receive = (state, body, turn) => {
      note(state, body, turn)
      if (body === 3 && isBroken) throw new Error('Broken')
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    const [name = '', other = ''] = namesIn(0, 2)
    await clock.settle(leader.send(numbers(6).map((n) => a.fleet.message(name, n))))
    await clock.advance(5_000)
    await clock.settle(leader.send(a.fleet.message(other, 9)))
    expect(await clock.settle(add(a, name, 0))).toBe(103)
    expect(await notesAfter(100)).toEqual([...[0, 1, 2].map((n) => `${name}:${n}`), `${other}:9`])
    expect(a.fleet.health().problem).toMatch(new RegExp(`^The message \\w+ to '${name}' has failed \\d+ times: Broken`))
    expect(statsOf(a)).toMatchObject({ pending: 3, stuck: 1, stuckEntities: [name] })
    expect(statsOf(a)?.overdueMs).toBeGreaterThan(5_000)
    isBroken = false
    expect((await notesAfter(30_000)).slice(4)).toEqual([3, 4, 5].map((n) => `${name}:${n}`))
    expect(a.fleet.health().isHealthy).toBe(true)
  })
})

describe('many messages', () => {
  test("a long backlog of one entity does not hold back another's message", async () => {
    const [{ fleet }, leader] = [await receiving('a'), await sender()]
    const [hot = '', calm = ''] = namesIn(2, 2)
    await clock.settle(leader.send([...numbers(5_000).map((n) => fleet.message(hot, n)), fleet.message(calm, 0)]))
    await until(() => values().length === 5_001)
    expect(values().indexOf(`${calm}:0`)).toBeLessThan(1_000)
  })

  test('a bounded number of entities receive at a time', async () => {
    let [running, most] = [0, 0]
    const receive = async (): Promise<void> => {
      most = Math.max(most, ++running)
      await pause(100)
      running -= 1
    }
    const [a, leader] = [await receiving('a', { receive }), await sender()]
    await clock.settle(leader.send(numbers(3_000).map((n) => a.fleet.message(`e${n}`, n))))
    await clock.advance(2_000)
    // A permit is also held while its write commits.
    expect(most).toBeGreaterThan(500)
    expect(most).toBeLessThanOrEqual(512)
    expect(statsOf(a)?.pending).toBe(0)
  })
})

describe('a sender is refused, and nothing is written', () => {
  test.each([
    ['a Date', { at: new Date(0) }, {}, 'SCHEMA', /body\.at is an instance of Date/],
    ['no body', undefined, {}, 'SCHEMA', /body is undefined/],
    ['a large body', 'x'.repeat(1_000_000), {}, 'SCHEMA', /its body has 1000002 bytes/],
    ['a point in time', 1, { afterMs: 1_800_000_000_000 }, 'CONFIG', /time - Date.now\(\)/],
    ['a time in the past', 1, { afterMs: -1 }, 'CONFIG', /afterMs/],
  ])('for %s', (_, body, options, code, message) => {
    const fleet = new Fleet({ client: newClient(), name: 'wallets' })
    expect(() => fleet.message('x', body, options)).toThrow(
      expect.objectContaining({ code, message: expect.stringMatching(message) }),
    )
  })

  test.each([
    ['is missing', async () => {}, 'existence'],
    ['is empty', async () => cluster.createTopic(stateTopic), 'existence'],
    ['is owned by entity', () => joined('a'), 'placement'],
  ])('if the state topic %s', async (_, prepare, setting) => {
    await prepare()
    const [fleet, leader] = [new Fleet({ client: newClient(), name: 'wallets' }), await sender()]
    const order = (value: string) => ({ topic: 'orders', messages: [{ value }] })
    const refused = failure(leader.send([order('refused'), fleet.message(nameIn(0), 1)]))
    await clock.settle(leader.send(order('other')))
    expect(await refused).toMatchObject({ code: 'TOPIC', topic: stateTopic, setting })
    expect(await notesAfter(100)).toEqual(['other'])
  })

  test('for a second argument of turn.send, which would be dropped', async () => {
    const { fleet } = await receiving('a')
    const entity = await clock.settle(fleet.open('x'))
    for (const second of [{ afterMs: 60_000 }, fleet.message('y', 2)]) {
      const refused = entity.update((_, turn) => Reflect.apply(turn.send, turn, [fleet.message('y', 1), second]))
      expect(await failure(refused)).toMatchObject({ code: 'CONFIG', option: 'records' })
    }
    await clock.settle(entity.update((_, turn) => [fleet.message('y', 3)].forEach(turn.send)))
    expect(await notesAfter(1_000)).toEqual(['y:3'])
  })

  test('if its own fleet is owned by entity', async () => {
    const { fleet } = await joined('a')
    expect(() => fleet.message('x', 1)).toThrow(expect.objectContaining({ code: 'CONFIG', option: 'placement' }))
    await expect(joined('b', { receive: note })).rejects.toMatchObject({ code: 'CONFIG', option: 'placement' })
  })
})

describe('`receive` without `placement`', () => {
  test('owns the state by partition, with the defaults of that placement', async () => {
    const durable = { initial: () => ({ balance: 0 }), receive: note }
    const options = { client: newClient(), name: 'wallets', durable }
    expect(fleetSettingsOf(options)).toEqual({
      ...fleetSettingsOf({ ...options, placement: 'partition' }),
      ...{ hooks: expect.anything(), capacity: expect.anything() },
    })
    const fleet = new Fleet(options)
    await clock.settle(fleet.join())
    await clock.settle((await sender()).send(fleet.message('x', 1)))
    expect(await notesAfter(1_000)).toEqual(['x:1'])
    expect(await clock.settle(fleet.members())).toMatchObject([{ partitions: 32 }])
  })

  test('is named as the cause if the state topic is owned by entity', async () => {
    await joined('a')
    await expect(joined('b', { receive: note, fleet: { placement: undefined } })).rejects.toMatchObject({
      code: 'TOPIC',
      setting: 'placement',
      message: expect.stringContaining('durable.receive, which implies it'),
    })
  })
})
