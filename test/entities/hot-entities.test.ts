/** An async method costs a commit of its own. The owner says so where work queues, and keeps the entity its share. */
import { describe, expect, test } from 'vitest'
import { defineEntity, type MethodTurn } from '../../src/entities/index.js'
import { Fleet } from '../../src/fleet/index.js'
import { numbers } from '../support/input-topic.js'
import { clock, cluster, pause, until } from '../support/memory.js'
import { processOf, useAccounts } from './accounts.js'

useAccounts()

interface Counter {
  n: number
}
interface Post {
  readonly to: readonly string[]
  /** One message goes to each entity for each of these. 0 means that its handler returns no promise. */
  readonly waitsMs: readonly number[]
  readonly method?: 'plain' | 'habit' | 'sometimes'
}

const initial = (): Counter => ({ n: 0 })
const times = (count: number, ms: number): number[] => Array.from({ length: count }, () => ms)
const delayAnswers = (ms = 5) => cluster.rule({ times: Number.POSITIVE_INFINITY }, { do: 'delayAnswer', ms })
/** Gives each method the same name and source text. */
const wrapped = (method: (state: Counter) => Promise<number>) => (state: Counter) => method(state)

async function counters(concurrency?: number) {
  const seen = { running: 0, mostRunning: 0, quickAt: [] as number[] }
  function sometimes(state: Counter, ms: number, { name }: MethodTurn): Promise<unknown> | undefined {
    state.n += 1
    if (name === 'quick') seen.quickAt.push(clock.monotonicNow())
    seen.mostRunning = Math.max(seen.mostRunning, seen.running + 1)
    if (ms === 0) return undefined
    seen.running += 1
    return pause(ms).then(() => seen.running--)
  }
  const { client, warnings } = processOf('a')
  const fleet = new Fleet({ client, name: 'accounts' })
  const Hot = defineEntity({
    name: 'accounts',
    partitions: 1,
    initial,
    ...(concurrency && { concurrency }),
    receive: (state, ms: number, turn) => sometimes(state, ms, turn),
    methods: {
      sometimes,
      plain: (state, _ms?: number) => ++state.n,
      habit: async (state, _ms?: number) => ++state.n,
      look: async (state) => state.n,
      traced: wrapped(async (state) => ++state.n),
      post(_state, { to, waitsMs, method }: Post, turn: MethodTurn): void {
        for (const ms of waitsMs)
          for (const name of to) turn.send(method ? Hot.message(name)[method](ms) : fleet.message(name, ms))
      },
    },
  })
  const all = await clock.settle(Hot.serve({ client }))
  await clock.settle(all.get('hot').plain())
  const delay = delayAnswers()
  const post = (what: Post) => clock.settle(all.get('sender').post(what))
  return { all, hot: all.get('hot'), post, seen, warnings, delay }
}

/** Each caller makes three calls, one after the other. */
async function callers(count: number, call: (at: number) => Promise<unknown>): Promise<void> {
  const loop = async (_name: string, at: number): Promise<void> => {
    for (let round = 0; round < 3; round++) await call(at + round)
  }
  await clock.settle(Promise.all(numbers(count).map(loop)))
}

describe('the warning', () => {
  const declared = (title: string) => expect.stringMatching(new RegExp(`because ${title} is async.*remove \`async\``))
  const promised = (title: string) => expect.stringContaining(`because ${title} has returned a promise`)

  test('comes once for each method, however many entities have a queue, and the calls keep their order', async () => {
    const { all, hot, warnings } = await counters()
    const results = await clock.settle(Promise.all(numbers(30).map(() => hot.habit())))
    expect(results).toEqual(numbers(30).map((_, at) => at + 2))
    expect(warnings).toEqual([expect.stringContaining("at 'hot' of 'accounts'")])
    await callers(20, () => all.get('other').habit())
    await callers(20, () => hot.traced())
    expect(warnings).toEqual([declared("the method 'habit'"), promised("the method 'traced'")])
  })

  test('names an async getter between plain calls', async () => {
    const { hot, warnings } = await counters()
    await callers(20, (at) => (at % 2 === 0 ? hot.plain() : hot.look()))
    expect(warnings).toEqual([declared("the method 'look'")])
  })

  test('names a method that awaits something quick beside plain calls', async () => {
    const { hot, warnings } = await counters()
    await callers(50, (at) => (at % 5 === 0 ? hot.sometimes(1) : hot.plain()))
    expect(warnings).toEqual([promised("the method 'sometimes'")])
  })

  test('names an async method with a backlog of messages', async () => {
    const { post, warnings } = await counters()
    await post({ to: ['hot'], waitsMs: times(30, 0), method: 'habit' })
    await clock.advance(2_000)
    expect(warnings).toEqual([declared("the method 'habit'")])
  })

  test.each([
    ['sometimes', "the method 'sometimes'"],
    [undefined, '`receive`'],
  ] as const)('comes for a plain handler only after its promise at another entity: %s', async (name, title) => {
    const { post, warnings } = await counters()
    const method = name && { method: name }
    await post({ to: ['hot'], waitsMs: times(40, 0), ...method })
    await clock.advance(1_000)
    await post({ to: ['other'], waitsMs: [1], ...method })
    await clock.advance(1_000)
    expect(warnings).toEqual([])
    await post({ to: ['hot'], waitsMs: times(40, 0), ...method })
    await clock.advance(2_000)
    expect(warnings).toEqual([promised(title)])
  })

  test('comes once for the updates of a fleet, although each is a new closure', async () => {
    const { client, warnings } = processOf('a')
    const fleet = new Fleet({ client, name: 'accounts', durable: { initial } })
    await clock.settle(fleet.join())
    const hot = await clock.settle(fleet.open('hot'))
    delayAnswers()
    await callers(20, () => hot.update(async (state) => ++state.n))
    expect(warnings).toEqual([declared('an update')])
  })

  test('does not come where the rule makes no queue', async () => {
    const { all, hot, post, warnings } = await counters()
    await callers(100, () => hot.plain())
    await callers(100, () => hot.look())
    await callers(100, (at) => all.get(`e${at}`).habit())
    for (const _ of numbers(5)) await callers(4, () => hot.habit())
    await callers(20, () => hot.sometimes(200))
    await post({ to: ['hot'], waitsMs: times(30, 200), method: 'sometimes' })
    await clock.advance(8_000)
    expect(warnings).toEqual([])
  })
})

test.each([
  [3, 300],
  [10, 100],
  [1, 1_000],
])('methods of %i ms, of which one in ten takes %i, keep all slots of `concurrency` busy', async (quickMs, slowMs) => {
  const { post, seen } = await counters(4)
  for (const [index, name] of numbers(40).entries()) {
    await post({ to: [name], waitsMs: numbers(90).map((at) => ((Number(at) + index) % 10 === 0 ? slowMs : quickMs)) })
  }
  await clock.advance(3_000)
  let busy = 0
  for (let sample = 0; sample < 1_000; sample++) busy += await clock.advance(7).then(() => seen.running)
  expect(busy / 1_000).toBeGreaterThan(3.6)
})

describe('beside more busy entities than slots, under one `receive`', () => {
  const methodMs = 500
  const crowds = [
    { busy: 1_000, slots: 512, concurrency: undefined, rounds: 5 },
    { busy: 40, slots: 10, concurrency: 10, rounds: 20 },
  ]

  async function crowded({ busy, concurrency, rounds }: (typeof crowds)[number], warmRounds: number) {
    const world = await counters(concurrency)
    await world.post({ to: numbers(busy), waitsMs: times(rounds, methodMs) })
    await clock.advance(warmRounds * methodMs)
    return world
  }

  test.each(crowds)('20 quick messages need one of $slots slots once', async (crowd) => {
    const { post, seen } = await crowded(crowd, crowd.concurrency ? 12 : 2)
    await post({ to: ['quick'], waitsMs: times(20, 0) })
    await until(() => seen.quickAt.length === 20, 30_000)
    expect(Math.max(...seen.quickAt) - Math.min(...seen.quickAt)).toBeLessThan(methodMs)
    expect(seen.mostRunning).toBe(crowd.slots)
  })

  const [, small] = crowds as [unknown, (typeof crowds)[number]]

  test('a short promise among the quick messages does not cost the slot', async () => {
    const { post, seen } = await crowded(small, 12)
    await post({ to: ['quick'], waitsMs: [20, 0, 0, 20, 0, 20, 0, 0] })
    await until(() => seen.quickAt.length === 8, 30_000)
    expect(Math.max(...seen.quickAt) - Math.min(...seen.quickAt)).toBeLessThan(methodMs)
  })

  test('a long backlog keeps its slot no longer than the others', async () => {
    const { post, seen } = await crowded(small, 12)
    await post({ to: ['quick'], waitsMs: times(200, 1) })
    await until(() => seen.quickAt.length > 0, 30_000)
    await clock.advance(3 * methodMs)
    expect(seen.quickAt.length).toBeGreaterThan(10)
    expect(Math.max(...seen.quickAt) - Math.min(...seen.quickAt)).toBeLessThanOrEqual(methodMs)
    expect(seen.mostRunning).toBe(small.slots)
  })

  test('a commit that stalls frees the kept place in `concurrency` after a second', async () => {
    const { all, post, seen, delay } = await counters(1)
    await post({ to: numbers(3), waitsMs: times(40, methodMs) })
    await clock.advance(80 * methodMs)
    await post({ to: ['quick'], waitsMs: times(200, 1) })
    await until(() => seen.quickAt.length > 0, 30_000)
    delay.remove()
    cluster.rule({ api: 'EndTxn' }, { do: 'delay', ms: 2_500 })
    await clock.advance(900)
    expect(seen.running).toBe(0)
    await clock.advance(300)
    expect(seen.running).toBe(1)
    await until(() => seen.quickAt.length === 200, 60_000)
    expect([await clock.settle(all.get('quick').look()), seen.mostRunning]).toEqual([200, 1])
  })
})
