/** Writes with `defineEntity`: ids of calls, messages and timers that name a method, policies, pauses and a feed. */
import type { MethodTurn } from '../../../../src/entities/index.js'
import { longestMs } from '../frozen-data.js'
import { decadesMs, type Inbox } from './fleets.js'
import { until, type Writer, withInput } from './writer.js'

/** Ann has been called with an id. */
export async function writeCalls(writer: Writer): Promise<void> {
  const Counter = writer.library.defineEntity({
    name: writer.name('counters'),
    partitions: 1,
    idMs: longestMs,
    initial: () => ({ count: 0 }),
    methods: { add: (state, by: number) => (state.count += by) },
  })
  const client = writer.client('counter')
  const ann = (await Counter.serve({ client })).get('ann')
  await ann.add(5, { id: 'five' })
  await ann.add(2)
  await client.close()
}

/**
 * Ann has been fed a, b and c. Bob's message waits by the retry policy, and a timer waits behind it. Cy's message is
 * postponed. Di's was sent after the member had stopped.
 */
export async function writeHooks(writer: Writer): Promise<void> {
  const Hook = writer.library.defineEntity({
    name: writer.name('hooks'),
    partitions: 1,
    initial: (): Inbox => ({ seen: [] }),
    methods: {
      add: (state, text: string) => state.seen.push(text),
      deliver(_state, _text: string) {
        throw new Error('fetch failed', { cause: new Error('read ECONNRESET') })
      },
      pause: (_state, _text: string, turn) => turn.postpone({ afterMs: decadesMs }),
      remind(_state, text: string, turn: MethodTurn): void {
        turn.setTimer('reminder', Hook.timer.add(text), { afterMs: 0 })
      },
    },
    retry: { pausesMs: [3_600_000], giveUp: () => undefined },
  })
  const client = writer.client('hook')
  const hooks = await Hook.serve({ client })
  const sender = await writer.client('sender').acquire(writer.name('sender'))
  const first = async (entity: string) => (await hooks.fleet.messages(entity)).messages[0]

  await sender.send(Hook.message('bob').deliver('invoice'))
  await until(async () => (await first('bob'))?.attempts === 1)
  await hooks.get('bob').remind('reminded')
  if (writer.stores('postponements')) {
    await sender.send(Hook.message('cy').pause('woken'))
    await until(async () => (await first('cy'))?.isPostponed === true)
    writer.report('postponed until', (await first('cy'))?.retryAt)
  }
  const topic = writer.name('feed-input')
  await withInput(writer, topic, async () => {
    const feeding = hooks.feed(topic, ({ value }) => Hook.message('ann').add(String(value)), { from: 'earliest' })
    const isFed = async (): Promise<boolean> => {
      for await (const { name, state } of hooks.fleet.stored()) if (name === 'ann') return state.seen.length === 3
      return false
    }
    await Promise.race([feeding, until(isFed)])
    await client.close()
  })
  await sender.send(Hook.message('di').add('pending'))
}

/** The order's message has charged the wallet by an inner call, has then failed, and waits by the retry policy. */
export async function writeOrders(writer: Writer): Promise<void> {
  const Shop = writer.library.defineEntity({
    name: writer.name('orders'),
    partitions: 1,
    initial: () => ({ cents: 0 }),
    methods: {
      charge: (state, cents: number) => (state.cents += cents),
      async place(_state, cents: number, turn: MethodTurn): Promise<void> {
        await turn.of(Shop).get('wallet').charge(cents)
        throw new Error('Shipping is down')
      },
    },
    retry: { pausesMs: [3_600_000], giveUp: () => undefined },
  })
  const client = writer.client('shop')
  const shop = await Shop.serve({ client })
  const sender = await client.acquire(writer.name('shopper'))
  await sender.send(Shop.message('order').place(10))
  await until(async () => (await shop.fleet.messages('order')).messages[0]?.attempts === 1)
  await shop.get('bystander').charge(1)
  // A replaced canary has a tombstone. A reader that misreads either takes the replica for stale.
  for await (const { messages } of client.read(`__coordination_fleet-${writer.name('orders')}`, { from: 'earliest' }))
    if (messages.some(({ key, value }) => String(key).startsWith('/canary/') && value === null)) break
  await client.close()
}
