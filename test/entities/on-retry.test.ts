/** Inner calls that each attempt makes anew, and the report of a message that polls a stored answer. */
import { beforeEach, describe, expect, test, vi } from 'vitest'
import { type CallOptions, defineEntity, type MethodTurn } from '../../src/entities/index.js'
import { pollError, stuckAdvice, stuckText } from '../../src/format/fleet/message-report.js'
import { clock, pause } from '../support/memory.js'
import { loseNextResponse, processOf, useAccounts } from './accounts.js'

useAccounts()

const repeat = { onRetry: 'repeat' } as const
const keep = { onRetry: 'keep' } as const
let outside: { isUp: boolean; paid: number; shipped: number }

const Shop = defineEntity({
  name: 'shops',
  partitions: 1,
  initial: () => ({ paid: 0, isOpen: false, holder: '', until: 0 }),
  reads: { paid: (state) => state.paid, holder: (state) => state.holder, sign: (state) => state.isOpen },
  methods: {
    charge: (state, cents: number) => (state.paid += cents),
    open: (state) => (state.isOpen = true),
    isOpen: (state) => state.isOpen,
    list: async () => 'x'.repeat(70_000),
    echo: (_state, text: string) => text,
    isReady: async (state) => state.isOpen,
    isSettled: () => pause(5).then(() => outside.isUp),
    asksNext: (_state, _input: undefined, turn): Promise<boolean> => at(turn, 'next').isSettled(),
    payOutside: () => pause(5).then(() => (outside.paid += 10)),
    token: (state, _input: undefined, turn) => (state.until = turn.now + 300_000),
    lock(state, holder: string, turn) {
      if (state.until > turn.now && state.holder !== holder) return false
      Object.assign(state, { holder, until: turn.now + 60_000 })
      return true
    },
    unlock: (state) => void Object.assign(state, { holder: '', until: 0 }),
    refuse(): void {
      if (!outside.isUp) throw Object.assign(new Error('No'), { code: 'NO' })
    },
  },
})

type Body = (turn: MethodTurn) => Promise<unknown>

const at = (turn: MethodTurn, name = 'x') => turn.of(Shop).get(name)
const later = (turn: MethodTurn) => turn.postpone({ afterMs: 10_000 })
const ship = async (): Promise<void> => {
  await pause(5)
  if (!outside.isUp) throw new Error('503')
  outside.shipped += 1
}

async function andFinally(work: Promise<unknown>, last: () => Promise<unknown>): Promise<void> {
  try {
    await work
  } finally {
    await last()
  }
}

beforeEach(() => {
  outside = { isUp: false, paid: 0, shipped: 0 }
  const warnings = vi.spyOn(process, 'emitWarning').mockReturnValue()
  return () => warnings.mockRestore()
})

/** Sends one message, and lets `downMs` pass while the shop is closed and shipping is down. */
async function order(first: Body, downMs = 45_000) {
  let body = first
  const Order = defineEntity({
    name: 'orders',
    partitions: 1,
    initial: () => ({}),
    methods: {
      place: (_state, _input: undefined, turn): void => turn.send(Order.message(turn.name).checkout()),
      checkout: async (_state, _input: undefined, turn): Promise<void> => void (await body(turn)),
    },
  })
  const shops = await clock.settle(Shop.serve({ client: processOf('shop', { leaseMs: 30_000 }).client }))
  const shop = shops.get('x')
  let owner = processOf('a', { leaseMs: 30_000 })
  let orders = await clock.settle(Order.serve({ client: owner.client }))
  await clock.settle(orders.get('o').place())
  await clock.advance(downMs)
  return {
    shops,
    health: () => orders.fleet.health(),
    warnings: () => owner.warnings.filter((text) => text.includes('stored')),
    stuck: async () => (await clock.settle(orders.fleet.members())).flatMap((one) => one.messages?.stuckMessages ?? []),
    async deploy(next: Body) {
      await clock.settle(owner.client.close())
      body = next
      owner = processOf('b', { leaseMs: 30_000 })
      orders = await clock.settle(Order.serve({ client: owner.client }))
      await clock.advance(1_000)
    },
    async result(afterMs = 35_000) {
      outside.isUp = true
      await clock.settle(shop.open())
      await clock.advance(afterMs)
      const health = orders.fleet.health()
      const state = health.isHealthy ? '' : JSON.stringify(health).includes('is held') ? ', held' : ', stuck'
      return `${outside.paid + (await clock.settle(shop.paid()))} for ${outside.shipped}${state}`
    },
  }
}

const polling =
  (method: 'isReady' | 'isSettled' | 'asksNext' | 'isOpen', options?: CallOptions): Body =>
  async (turn) =>
    (await at(turn)[method](undefined, options)) ? ship() : later(turn)

describe('a poll of a stored answer', () => {
  test.each<[Parameters<typeof polling>[0], CallOptions?]>([
    ['isReady'],
    ['isSettled'],
    ['asksNext'],
    ['isOpen', { id: 'poll' }],
  ])('by %s is stuck, also at the next owner, and ends after a deploy with the option', async (method, options) => {
    const world = await order(polling(method, options))
    expect(await world.result()).toBe('0 for 0, stuck')
    const text = /postponing itself on the stored answer of a call to 'shops\/x'.*reads.*onRetry: 'repeat'/
    expect(world.warnings().filter((one) => text.test(one))).toHaveLength(1)
    await world.deploy(polling(method, options))
    expect(await world.result(10_000)).toBe('0 for 0, stuck')
    expect(JSON.stringify(world.health())).toMatch(text)
    await world.deploy(polling(method, repeat))
    expect(await world.result()).toBe('0 for 1')
  })

  test('is stuck at the third postponement on the stored answer, and other processes learn the cure', async () => {
    const world = await order(polling('isReady'), 25_000)
    expect(world.health().isHealthy).toBe(true)
    await clock.advance(10_000)
    expect(world.health().isHealthy).toBe(false)
    await clock.advance(30_000)
    const stuck = await world.stuck()
    expect(stuck).toMatchObject([{ entity: 'o', error: pollError }])
    expect(stuck.map((one) => `${stuckText(one)}. ${stuckAdvice('orders', one)}`)[0]).toMatch(
      /^The message \S+ \(checkout\) to 'o' keeps postponing itself.*reads.*onRetry/,
    )
  })

  test('ends after a deploy that moves its method to reads', async () => {
    const world = await order(polling('isReady'))
    const reads = { isReady: (state: { isOpen: boolean }) => state.isOpen }
    const Moved = defineEntity({
      name: 'shops',
      partitions: 1,
      initial: () => ({ isOpen: false }),
      methods: { open() {} },
      reads,
    })
    await world.deploy(async (turn) => ((await turn.of(Moved).get('x').isReady()) ? ship() : later(turn)))
    expect(await world.result()).toBe('0 for 1')
  })

  test('is stuck if its journal is too large to stay in memory, also at the next owner', async () => {
    const body: Body = (turn) =>
      at(turn, 'log')
        .echo('x'.repeat(5_000))
        .then(() => polling('isReady')(turn))
    const world = await order(body)
    expect(await world.result()).toBe('0 for 0, stuck')
    await world.deploy(body)
    expect(await world.result(10_000)).toBe('0 for 0, stuck')
  })

  test('that a payment precedes pays once across the deploy', async () => {
    const paying =
      (options?: CallOptions): Body =>
      (turn) =>
        at(turn, 'till')
          .payOutside()
          .then(() => polling('isReady', options)(turn))
    const world = await order(paying())
    await world.deploy(paying(repeat))
    expect(await world.result()).toBe('10 for 1')
  })
})

describe('a message that pays and then waits', () => {
  const waiting =
    (pay: Body): Body =>
    (turn) =>
      pay(turn).then(() => (outside.isUp ? ship() : later(turn)))

  test("is reported if the payment looks like a poll, but is not held, and 'keep' ends the report", async () => {
    const world = await order(waiting((turn) => at(turn).payOutside()))
    expect(world.health().isHealthy).toBe(false)
    await world.deploy(waiting((turn) => at(turn).payOutside(undefined, keep)))
    await clock.advance(60_000)
    expect([world.health().isHealthy, world.warnings().filter((one) => one.includes('for ever'))]).toEqual([true, []])
    expect(await world.result()).toBe('10 for 1')
  })

  test('ends by itself although it is reported', async () => {
    expect(await (await order(waiting((turn) => at(turn).payOutside()))).result()).toBe('10 for 1')
  })

  test.each<[string, Body]>([
    ['changes the state', (turn) => at(turn).charge(10)],
    [
      'is followed by I/O',
      (turn) =>
        at(turn)
          .payOutside()
          .then(() => pause(5)),
    ],
    [
      'is followed by a read',
      (turn) =>
        at(turn)
          .payOutside()
          .then(() => at(turn).sign()),
    ],
  ])('is healthy if the payment %s', async (_, pay) => {
    const world = await order(waiting(pay), 65_000)
    expect(world.health().isHealthy).toBe(true)
    expect(await world.result()).toBe('10 for 1')
  })
})

describe("onRetry: 'repeat'", () => {
  const locked = (turn: MethodTurn, name: string, work: () => Promise<unknown>, ofUnlock: CallOptions = repeat) =>
    at(turn, name)
      .lock('me', repeat)
      .then(() => andFinally(work(), () => at(turn, name).unlock(undefined, ofUnlock)))
  const charge = (turn: MethodTurn) => at(turn).charge(10)

  test.each<[string, Body, string]>([
    ['polls', polling('isReady', repeat), '0 for 1'],
    ['polls outside', polling('isSettled', repeat), '0 for 1'],
    [
      'charges, and polls the same entity',
      (turn) => charge(turn).then(() => polling('isReady', repeat)(turn)),
      '10 for 1',
    ],
    [
      'charges, and loses the response of each poll',
      async (turn) => {
        await charge(turn)
        if (!outside.isUp) loseNextResponse()
        await polling('isReady', repeat)(turn)
      },
      '10 for 1',
    ],
    [
      'reads before a charge',
      async (turn) => {
        const isOpen = await at(turn).sign(undefined, repeat)
        await charge(turn)
        return isOpen ? ship() : later(turn)
      },
      '10 for 1',
    ],
    [
      'gets a token before a charge',
      (turn) =>
        at(turn)
          .token(undefined, repeat)
          .then(() => charge(turn))
          .then(ship),
      '10 for 1',
    ],
    [
      'asks one entity twice',
      (turn) =>
        at(turn)
          .isReady(undefined, repeat)
          .then(() => at(turn).isSettled(undefined, repeat))
          .then(ship),
      '0 for 1',
    ],
    [
      'gets a large list before a charge',
      (turn) =>
        at(turn)
          .list(undefined, repeat)
          .then(() => charge(turn))
          .then(ship),
      '10 for 1',
    ],
    ['charges under a lock', (turn) => locked(turn, 'door', () => charge(turn).then(ship)), '10 for 1'],
    [
      'unlocks after a failed call',
      (turn) => locked(turn, 'door', () => charge(turn).then(() => at(turn, 'van').refuse())).then(ship),
      '10 for 1',
    ],
    [
      'makes a growing number of calls that equal its stored one',
      async (turn) => {
        for (let count = 0; count < Math.min(3, turn.attempt); count++)
          await at(turn, 'log').isSettled(undefined, repeat)
        if (await at(turn, 'log').isSettled()) throw new Error('The answer was not kept')
        await ship()
      },
      '0 for 1',
    ],
    ['would skip its unlock', (turn) => locked(turn, 'door', ship, {}), '0 for 0, held'],
    [
      'refunds',
      (turn) => charge(turn).then(() => andFinally(ship(), () => at(turn).charge(-10, repeat))),
      '0 for 0, held',
    ],
    [
      'makes up for a failed call at another entity',
      (turn) =>
        charge(turn).then(() => andFinally(at(turn, 'van').refuse(), () => at(turn, 'credit').charge(10, repeat))),
      '10 for 0, held',
    ],
  ])('in a message that %s', async (_, body, result) => {
    expect(await (await order(body)).result()).toBe(result)
  })

  test('takes a lock of 60 s again in each attempt of 90 s', async () => {
    const world = await order(async (turn) => {
      if (!(await at(turn).lock('me', repeat))) throw new Error('Locked')
      await ship()
    }, 90_000)
    expect(await clock.settle(world.shops.get('x').lock('other'))).toBe(false)
    expect(await world.result()).toBe('0 for 1')
  })

  test('gets a new token of 5 minutes after 400 s', async () => {
    const world = await order(async (turn) => {
      if ((await at(turn).token(undefined, repeat)) < turn.now) throw new Error('401')
      await ship()
    }, 400_000)
    expect(await world.result()).toBe('0 for 1')
  })

  test('takes effect once in an attempt whose response is lost', async () => {
    outside.isUp = true
    const world = await order(async (turn) => {
      await at(turn).paid()
      loseNextResponse()
      await at(turn).charge(10, repeat)
      await ship()
    }, 5_000)
    expect(await world.result(0)).toBe('10 for 1')
  })

  test.each([
    [{ ...repeat, id: 'a' }, 'id', "onRetry is 'repeat'"],
    [{ onRetry: 'again' }, 'onRetry', 'again'],
    [{ onRetry: true }, 'onRetry', 'keep'],
  ])('refuses %j', async (options, option, text) => {
    const shops = Shop.connect({ client: processOf('a').client })
    for (const call of [() => shops.get('x').charge(1, options as never), () => shops.forget('x', options as never)])
      await expect(call()).rejects.toMatchObject({ code: 'CONFIG', option, message: expect.stringContaining(text) })
  })
})
