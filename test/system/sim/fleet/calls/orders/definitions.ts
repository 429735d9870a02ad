/** The two fleets of a story of orders. `checkout` charges cards by inner calls, and then ships. All of it is sound. */
import { sleep } from '../../../../../../src/base/runtime.js'
import { defineEntity, type EntityDefinition, type MethodTurn } from '../../../../../../src/entities/index.js'
import { aborted } from '../../../../../support/aborted.js'
import { effectsTopic } from '../../names.js'
import type { FleetWorld } from '../../world.js'
import type { Pod } from '../pods.js'
import { cardsOf, checkoutTimeoutMs, idMs, type Order, orderMs, type Plan, partitions } from './plan.js'

/** The record that a method sends. Its number names one run of that method. */
export interface Entry {
  readonly order: number
  /** The card that was charged. Unset if the order was shipped. */
  readonly card?: string
  readonly number: number
  readonly at: number
}

/** One run of `checkout`. */
export interface Run {
  readonly order: number
  readonly pod: Pod
  readonly beganAt: number
  /** By card, the results of its charges. Each is the number of an entry. */
  readonly receipts: Map<string, number>
  /** When the lock that it has got was taken. */
  lockedAt?: number
  /** When it has returned, thrown or been aborted. Unset if its process was killed first. */
  endedAt?: number
  /** Set if its signal has aborted before its end. */
  isAborted?: boolean
}

/** The parts of a story of orders that its methods use. */
export interface Stage {
  readonly world: FleetWorld
  readonly plan: Plan
  readonly isCarrierUp: boolean
  nextEntry(): number
  begin(run: Run): void
}

interface Account {
  entries: number
}

type Method<Result> = (state: Account, order: Order, turn: MethodTurn) => Result

export interface Definitions {
  readonly orders: EntityDefinition<
    Account,
    Record<'place', Method<void>> & Record<'checkout', Method<Promise<void>>>,
    Record<never, never>
  >
  readonly cards: EntityDefinition<
    Account,
    Record<'charge' | 'lock', Method<number>> &
      Record<'book' | 'touch', Method<void>> &
      Record<'poll', Method<boolean>> &
      Record<'ask', Method<Promise<boolean>>>,
    { count(state: Readonly<Account>): number; statement(state: Readonly<Account>): string }
  >
}

const workers = 2

/** Each task starts the next, so a task runs in the async context of whichever order has found a worker idle. */
function poolOf(): (task: () => Promise<void>) => Promise<void> {
  const tasks: (() => Promise<void>)[] = []
  let busy = 0
  const work = async (): Promise<void> => {
    busy += 1
    for (let task = tasks.shift(); task !== undefined; task = tasks.shift()) await task()
    busy -= 1
  }
  return (task) =>
    new Promise((resolve, reject) => {
      tasks.push(() => task().then(resolve, reject))
      if (busy < workers) void work()
    })
}

export function definitionsOf(stage: Stage, pod: Pod): Definitions {
  const { world, plan } = stage
  const { process } = pod
  const now = (): number => world.clock.monotonicNow()
  const pool = poolOf()

  function enter(state: Account, order: Order, turn: MethodTurn, card?: string): number {
    const entry: Entry = { order: order.number, ...(card && { card }), number: stage.nextEntry(), at: now() }
    state.entries += 1
    turn.send({ topic: effectsTopic, messages: [{ value: JSON.stringify(entry) }] })
    world.tell(`${process.name} enters ${entry.number}: order ${order.number} ${card ? `charges '${card}'` : 'ships'}`)
    return entry.number
  }

  function book(): void {
    if (!stage.isCarrierUp) throw new Error('the carrier is down')
  }

  async function pay(order: Order, turn: MethodTurn, run: Run): Promise<void> {
    const charge = async (name: string): Promise<void> => {
      const card = turn.of(cards).get(name)
      // The read's result differs once the card is charged.
      if (order.charges === 'after a read') await card.count()
      const receipt = await card.charge(order, order.hasId ? { id: `order ${order.number}` } : {})
      if (run.endedAt === undefined) run.receipts.set(name, receipt)
    }
    const task = order.isPooled ? (name: string) => pool(() => charge(name)) : charge
    if (order.asksAnew)
      run.lockedAt = await turn.of(cards).get(`lock ${order.number}`).lock(order, { onRetry: 'repeat' })
    if (order.isLarge) await turn.of(cards).get(`card ${order.number}`).statement()
    if (order.charges === 'at once') await Promise.all(cardsOf(order).map(task))
    else for (const name of cardsOf(order)) await task(name)
  }

  /** Resolves with false if the order has to be postponed. */
  async function ship(order: Order, turn: MethodTurn): Promise<boolean> {
    const carrier = turn.of(cards).get(`carrier ${order.number}`)
    await sleep(process, process.random() * 300)
    if (order.reaction === 'polls and postpones')
      return await (order.asksAnew ? carrier.ask(order, { onRetry: 'repeat' }) : carrier.poll(order))
    if (order.reaction === 'postpones') return stage.isCarrierUp
    if (order.reaction === 'times out' && !stage.isCarrierUp) {
      await aborted(turn.signal)
      throw turn.signal.reason
    }
    if (order.reaction === 'passes on an error') await carrier.book(order)
    else book()
    return true
  }

  async function checkout(state: Account, order: Order, turn: MethodTurn): Promise<void> {
    const run: Run = { order: order.number, pod, beganAt: now(), receipts: new Map() }
    const end = (): void => {
      run.isAborted ??= turn.signal.aborted
      run.endedAt ??= now()
    }
    turn.signal.addEventListener('abort', end)
    stage.begin(run)
    world.tell(`${process.name} begins attempt ${turn.attempt} of order ${order.number}`)
    try {
      await pay(order, turn, run)
      if (await ship(order, turn)) enter(state, order, turn)
      else turn.postpone({ afterMs: (order.number % 4 < 2 ? 0.3 : 1.1) * idMs })
    } finally {
      end()
    }
  }

  const shared = { initial: (): Account => ({ entries: 0 }), partitions, cacheBytes: world.setting.cacheBytes }
  const orders: Definitions['orders'] = defineEntity({
    ...shared,
    name: 'orders',
    timeoutMs: checkoutTimeoutMs,
    retry: plan.pausesMs && { pausesMs: plan.pausesMs },
    methods: {
      checkout,
      place(_state: Account, order: Order, turn: MethodTurn): void {
        if (order.by === 'message') turn.send(orders.message(turn.name, { afterMs: orderMs }).checkout(order))
        else turn.setTimer('checkout', orders.timer.checkout(order), { afterMs: orderMs })
      },
    },
  })
  const cards: Definitions['cards'] = defineEntity({
    ...shared,
    name: 'cards',
    idMs,
    methods: {
      charge: (state: Account, order: Order, turn: MethodTurn) => enter(state, order, turn, turn.name),
      book(state: Account, _order: Order): void {
        book()
        state.entries += 1
      },
      poll: (_state: Account, _order: Order) => stage.isCarrierUp,
      ask: async (_state: Account, _order: Order) => stage.isCarrierUp,
      lock(state: Account, _order: Order): number {
        state.entries += 1
        return now()
      },
      touch(state: Account, _order: Order): void {
        state.entries += 1
      },
    },
    reads: {
      count: ({ entries }: Readonly<Account>) => entries,
      statement: ({ entries }: Readonly<Account>) => String(entries).padEnd(2_000),
    },
  })
  return { orders, cards }
}
