/** Methods that fill `maxEntityBytes`, and await calls that are not known as inner ones. */
import { AsyncResource } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { defineEntity } from '../../src/entities/index.js'
import { Fleet } from '../../src/fleet/index.js'
import { numbers } from '../support/input-topic.js'
import { clock, durationOf, pause } from '../support/memory.js'
import { processOf, useAccounts } from './accounts.js'

useAccounts()

const maxEntityBytes = 4_000_000
const large = 100_000
const names = numbers(80)
const initial = () => ({ text: '' })
function fill(state: { text: string }, length: number): void {
  state.text = 'x'.repeat(length)
}
/** Runs in no method's async context, as the handler of an HTTP request does. */
const throughHttp = AsyncResource.bind((call: () => Promise<unknown>) => call())

type Step = 'first' | 'second' | 'third'
interface Route {
  /** The calls that follow, each through HTTP from the one before. */
  readonly next?: readonly (readonly [Step | 'quick', string])[]
  readonly ms?: number
  readonly padding?: string
}

async function pages(stateBytes = large, more: object = {}) {
  const bytes = { running: 0, most: 0 }
  const step =
    () =>
    async (state: { text: string }, { next = [], ms = 50 }: Route): Promise<void> => {
      bytes.running += state.text.length
      bytes.most = Math.max(bytes.most, bytes.running)
      await pause(ms)
      const [head, ...rest] = next
      if (head) await throughHttp(() => all.get(head[1])[head[0]]({ next: rest, ms: 1 }))
      bytes.running -= state.text.length
    }
  const Page = defineEntity({
    name: 'accounts',
    partitions: 1,
    initial,
    ...more,
    methods: {
      fill,
      quick: (_state, _route: Route): void => undefined,
      first: step(),
      second: step(),
      third: step(),
    },
  })
  const all = await clock.settle(Page.serve({ client: processOf('a', { maxEntityBytes }).client }))
  if (stateBytes > 0) await clock.settle(Promise.all(names.map((name) => all.get(name).fill(stateBytes))))
  await clock.settle(Promise.all([all.get('small').fill(2_000), all.get('large').fill(large)]))
  return { all, bytes }
}

const failuresOf = async (calls: readonly Promise<unknown>[]): Promise<string[]> =>
  (await clock.settle(Promise.allSettled(calls))).flatMap((one) =>
    one.status === 'rejected' ? String(one.reason) : [],
  )

test.each<[string, Required<Route>['next'], object?]>([
  ['a plain method of 2 kB', [['quick', 'small']]],
  ['an async method of 100 kB', [['second', 'large']]],
  [
    'a chain of two methods',
    [
      ['second', 'large'],
      ['third', 'small'],
    ],
  ],
  ['a state that is not in memory', [['quick', 'small']], { cacheBytes: 0 }],
])('80 methods of 100 kB get through to %s', async (_what, next, more) => {
  const { all, bytes } = await pages(large, more)
  expect(await durationOf(Promise.all(names.map((name) => all.get(name).first({ next }))))).toBeLessThan(3_000)
  expect(bytes.most).toBeLessThanOrEqual(1.5 * maxEntityBytes)
})

test('so do methods whose inputs fill the budget', async () => {
  const { all } = await pages(0)
  const route: Route = { next: [['quick', 'small']], ms: 500, padding: 'x'.repeat(large) }
  expect(await durationOf(Promise.all(names.map((name) => all.get(name).first(route))))).toBeLessThan(3_000)
})

test('slow methods keep out no other method, and all together stay within the overdraft', async () => {
  const { all, bytes } = await pages()
  const slow = names.map((name, at) => all.get(name)[at < 60 ? 'first' : 'second']({ ms: 5_000 }))
  await clock.advance(100)
  expect(await durationOf(all.get('small').quick({}))).toBeLessThan(100)
  expect(await failuresOf(slow)).toEqual([])
  expect(bytes.most).toBeGreaterThan(maxEntityBytes)
  expect(bytes.most).toBeLessThanOrEqual(1.5 * maxEntityBytes)
})

test('the updates of one fleet get through to another fleet', async () => {
  const { client } = processOf('a', { maxEntityBytes })
  const fleetOf = async (name: string, entities: readonly string[]) => {
    const fleet = new Fleet({ client, name, durable: { initial } })
    await clock.settle(fleet.join())
    const handles = await clock.settle(Promise.all(entities.map((entity) => fleet.open(entity))))
    await clock.settle(Promise.all(handles.map((one) => one.update((state) => fill(state, large)))))
    return handles
  }
  const [outer, [inner]] = [await fleetOf('outer', names), await fleetOf('inner', ['one'])]
  const call = () => pause(50).then(() => throughHttp(async () => await inner?.update(() => 1)))
  expect(await durationOf(Promise.all(outer.map((one) => one.update(call))))).toBeLessThan(3_000)
})

test.each([30_000, 500])('a method that calls itself says why it times out after %i ms', async (timeoutMs) => {
  const { all } = await pages(large, { timeoutMs })
  const failures = await failuresOf(names.map((name) => all.get(name).first({ next: [['first', 'small']] })))
  const timeouts = failures.filter((text) => text.includes('has run for more than'))
  expect(timeouts.length).toBeGreaterThanOrEqual(timeoutMs > 1_000 ? 40 : 1)
  for (const text of timeouts) expect(text).toMatch(/filled maxEntityBytes.*calls itself through HTTP.*turn\.of/)
  expect(await failuresOf([all.get('small').first({ ms: 2 * timeoutMs })])).toEqual([
    expect.not.stringContaining('maxEntityBytes'),
  ])
})
