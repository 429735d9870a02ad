/** Uses what `../write/definitions.ts` has written. */
import { expect } from 'vitest'
import { defineEntity, type MethodTurn } from '../../../../src/entities/index.js'
import { eventually } from '../../../support/eventually.js'
import { longestMs } from '../frozen-data.js'
import type { Inbox } from '../write/fleets.js'
import { statesOf } from './fleets.js'
import type { Reader, Source } from './reader.js'

export async function openCalls(reader: Reader, source: Source): Promise<void> {
  const Counter = defineEntity({
    name: await reader.fleetFrom(source, 'counters'),
    idMs: longestMs,
    initial: () => ({ count: 0 }),
    methods: { add: (state, by: number) => (state.count += by) },
  })
  const ann = (await Counter.serve({ client: reader.client })).get('ann')
  expect(await ann.add(5, { id: 'five' })).toBe(5)
  await expect(ann.add(6, { id: 'five' })).rejects.toMatchObject({ code: 'CONFIG' })
  expect(await ann.add(1)).toBe(8)
}

export async function openHooks(reader: Reader, source: Source): Promise<void> {
  const isRestored = source !== 'its topic'
  const hasPauses = !isRestored || reader.stores('attemptsInBackups')
  const Hook = defineEntity({
    name: await reader.fleetFrom(source, 'hooks'),
    initial: (): Inbox => ({ seen: [] }),
    methods: {
      add: (state, text: string) => state.seen.push(text),
      deliver(state, text: string, { attempt }) {
        if (attempt > 1) throw new Error('It fails again')
        state.seen.push(text)
      },
      pause: (state, text: string) => state.seen.push(text),
      wake: (_state, _input, turn) => turn.retryNow(),
    },
    // The release has used up this backoff, so the next failure is the last.
    retry: {
      pausesMs: [3_600_000],
      giveUp: (state, { method, input, attempts }) => void state.seen.push(`${method} ${input}: ${attempts} attempts`),
    },
  })
  const { fleet: observer } = Hook.connect({ client: reader.newClient() })
  const pending = async (entity: string) => (await observer.messages(entity)).messages
  const failure = { attempts: 1, error: 'fetch failed', ...(reader.stores('reasons') && { reason: 'read ECONNRESET' }) }
  if (hasPauses) expect(await pending('bob')).toMatchObject([failure, { name: 'reminder' }])

  const hooks = await Hook.serve({ client: reader.client })
  await eventually(async () => expect(await pending('di')).toEqual([]))
  if (hasPauses) await hooks.get('bob').wake()
  if (hasPauses && reader.stores('postponements')) {
    expect(await pending('cy')).toMatchObject([{ isPostponed: true, retryAt: Number(reader.fact('postponed until')) }])
    await hooks.get('cy').wake()
  }

  const feed = (topic: string, entity: string): Promise<void> =>
    hooks.feed(reader.name(topic), ({ value }) => Hook.message(entity).add(String(value)), { from: 'earliest' })
  const feeds: Promise<void>[] = []
  /** An imported fleet refuses a feed whose start it cannot know. */
  async function feedIf(isKnown: boolean, topic: string, entity: string): Promise<boolean> {
    if (isKnown) feeds.push(feed(topic, entity))
    else await expect(feed(topic, entity)).rejects.toMatchObject({ code: 'CONFIG', option: 'groupId' })
    return isKnown
  }
  const feedsNewTopic = await feedIf(!isRestored || reader.stores('fedTopics'), 'leader-input', 'flo')
  const feedsOn = await feedIf(!isRestored || reader.stores('feedOffsets'), 'feed-input', 'ann')

  const all = ['a', 'b', 'c', 'd', 'e']
  // After the import of an old backup, an overdue timer may overtake a message.
  const inEitherOrder = expect.toBeOneOf([
    ['invoice', 'reminded'],
    ['reminded', 'invoice'],
  ])
  const expected = {
    ann: { seen: feedsOn ? all : ['a', 'b', 'c'] },
    bob: { seen: hasPauses ? ['deliver invoice: 2 attempts', 'reminded'] : inEitherOrder },
    ...(reader.stores('postponements') && { cy: { seen: ['woken'] } }),
    di: { seen: ['pending'] },
    ...(feedsNewTopic && { flo: { seen: all } }),
  }
  await Promise.race([...feeds, eventually(async () => expect(await statesOf(hooks.fleet)).toEqual(expected))])
  expect((await Promise.all(Object.keys(expected).map(pending))).flat()).toEqual([])
  expect(await statesOf(hooks.fleet)).toEqual(expected)
}

export async function openOrders(reader: Reader, source: Source): Promise<void> {
  const Shop = defineEntity({
    name: await reader.fleetFrom(source, 'orders'),
    initial: () => ({ cents: 0 }),
    methods: {
      charge: (state, cents: number) => (state.cents += cents),
      async place(state, cents: number, turn: MethodTurn): Promise<void> {
        state.cents = await turn.of(Shop).get('wallet').charge(cents)
      },
      wake: (_state, _input, turn) => turn.retryNow(),
    },
  })
  const shop = await Shop.serve({ client: reader.client })
  await shop.get('wallet').charge(5)
  await shop.get('order').wake()
  await eventually(async () => expect((await shop.fleet.messages('order')).messages).toEqual([]))
  expect(await statesOf(shop.fleet)).toEqual({ bystander: { cents: 1 }, order: { cents: 10 }, wallet: { cents: 15 } })
}
