/** Runs checkouts of 10 cents through one trouble. They share a cluster, which is quicker than one for each. */
import { onTestFinished, vi } from 'vitest'
import { withSignal } from '../../src/base/linked-signal.js'
import { WarningLimit } from '../../src/base/warning-limit.js'
import { defineEntity, type MethodTurn } from '../../src/entities/index.js'
import { gracefulShutdown } from '../../src/index.js'
import { run } from '../project/docs/run-in-memory.js'
import { warningsTo } from '../support/logger.js'
import { clock, pause, until } from '../support/memory.js'
import { type ClientProcess, killProcess, startProcess } from '../support/memory-processes.js'
import { defineAccount, network, script } from './accounts.js'

/**
 * - `outage`, `long outage`: the shipments have no owner for one and a half timeouts, or for five, which outlast a call.
 * - `crash`: in that short outage, the orders' owner is killed at the end of the first runs, before it stores anything.
 * - `deploy`: the orders' owner shuts down while the bookings wait. The shipments come back with its successor.
 * - `late restart`: the orders' owner is killed after first runs that succeed, and the service is off for 20 minutes.
 *   Then each caller retries with the same `id`.
 */
export const troubles = ['outage', 'long outage', 'crash', 'deploy', 'late restart'] as const
export type Trouble = (typeof troubles)[number]
export const ways = ['call', 'message'] as const
export type Way = (typeof ways)[number]

/** The lease and `timeoutMs`. It is a tenth of their default, because each second of waiting calls costs CPU time. */
const timeoutMs = 3_000

/** An outside API that takes each key once. A key begins with the order's name. */
export class Card {
  readonly #charges = new Map<string, number>()

  async charge(key: string, cents: number): Promise<void> {
    if (!this.#charges.has(key)) this.#charges.set(key, cents)
    await pause(20)
  }

  async refund(key: string): Promise<void> {
    this.#charges.set(key, 0)
    await pause(20)
  }

  centsOf(order: string): number {
    return [...this.#charges].reduce((sum, [key, cents]) => (key.startsWith(order) ? sum + cents : sum), 0)
  }
}

type Method = (state: never, input: never, turn: MethodTurn) => unknown
interface Options {
  readonly name: string
  initial(): object
  readonly methods: Readonly<Record<string, Method>>
}
interface Definition {
  serve(options: object): Promise<unknown>
  connect(options: object): {
    get(name: string): { checkout(cents: number, options: object): Promise<unknown>; parcels(): Promise<number> }
  }
  message(name: string): { checkout(cents: number): Parameters<MethodTurn['send']>[0] }
}

export interface Steps {
  /** Adds to the order's `wallet`, `voucher`, `lock` or `audit`, each of which is an entity. */
  readonly add: (name: string, amount: number, id?: string) => Promise<unknown>
  readonly book: () => Promise<unknown>
  readonly card: Card
  readonly order: string
}
export type Step = (steps: Steps) => unknown

/** The body of a method, or the code of a guide that defines `Order` and `Shipment`. */
export type Program = Step | string

/** Both have the default `idMs`. The balance of a shipment counts its parcels. */
const Ledger = defineAccount({ name: 'ledgers', idMs: 600_000, timeoutMs, partitions: 1 })
const Parcels = defineAccount({ name: 'parcels', idMs: 600_000, timeoutMs, partitions: 1 })

export interface Outcome {
  readonly program: string
  readonly way: Way
  readonly paid: number
  readonly parcels: number
  readonly isRejected: boolean
  /** The lines of the log that name the order. */
  readonly warnings: readonly string[]
}

/** Runs each program as a call and as a message. Needs `useProcesses` and `useAccounts`. */
export async function outcomesOf(programs: Readonly<Record<string, Program>>, trouble: Trouble): Promise<Outcome[]> {
  const [card, log]: [Card, string[]] = [new Card(), []]
  const isKilled = trouble === 'crash' || trouble === 'late restart'
  let ended = 0
  // A first run never ends, so that its owner has stored nothing of it when it is killed.
  const afterRun = (): unknown => (isKilled && ended++ < orders.length ? new Promise(() => undefined) : undefined)
  const define = (options: Options) => observed(options, afterRun)
  const orders = await ordersOf(programs, define, card)
  const ofOrders = [...new Set(orders.map(({ Order }) => Order))]
  const ofShipments = [Parcels, ...new Set(orders.flatMap(({ Shipment }) => Shipment ?? []))]
  // A definition warns once a minute, so one order would hide the warnings of the others.
  const limit = vi.spyOn(WarningLimit.prototype, 'allows').mockReturnValue(true)
  onTestFinished(() => limit.mockRestore())

  let started = 0
  const start = async (definitions: readonly Pick<Definition, 'serve'>[]): Promise<ClientProcess> => {
    const member = startProcess(`p${started++}`, { leaseMs: timeoutMs, logger: warningsTo(log) })
    network.attach(member.client)
    await clock.settle(Promise.all(definitions.map((one) => one.serve({ client: member.client }))))
    return member
  }
  const stop = ({ client }: ClientProcess) => clock.settle(gracefulShutdown({ client, signals: [] })())
  let bank = await start([Ledger])
  const [shipping, owner] = [await start(ofShipments), await start(ofOrders)]
  const kill = killerOf(owner)
  await clock.advance(1_000)

  const begin = ({ Order, way, name }: Placed): Promise<unknown> => {
    const { client } = bank
    if (way === 'call') return Order.connect({ client }).get(name).checkout(10, { id: name })
    const send = script((_, turn) => turn.send(Order.message(name).checkout(10)))
    return Ledger.connect({ client }).get('shop').run(send)
  }
  if (trouble !== 'late restart') await stop(shipping)
  const backAt = clock.monotonicNow() + (trouble === 'long outage' ? 5 : 1.5) * timeoutMs
  let rejections = orders.map((order) => hasRejected(begin(order)))

  if (trouble === 'deploy') await clock.advance(timeoutMs / 3).then(() => stop(owner))
  if (isKilled) await until(() => ended === orders.length, timeoutMs).then(kill)
  if (trouble === 'late restart') {
    await clock.settle(Promise.all(rejections))
    for (const member of [bank, shipping]) await stop(member)
    await clock.advance(1_200_000)
    bank = await start([Ledger, ...ofShipments])
    await start(ofOrders)
    rejections = orders.map(async (order) => order.way === 'call' && (await hasRejected(begin(order))))
  } else {
    if (trouble === 'crash' || trouble === 'deploy') await start(ofOrders)
    if (trouble !== 'deploy') await clock.advance(backAt - clock.monotonicNow())
    await start(ofShipments)
  }
  // It outlasts a dead owner's lease, and the last backoff.
  await clock.advance(2 * timeoutMs)

  const { client } = bank
  const [ledgers, parcels] = [Ledger.connect({ client }), Parcels.connect({ client })]
  const outcomes = orders.map(async ({ program, way, name, Shipment }, at): Promise<Outcome> => {
    const isRejected = (await rejections[at]) === true
    const credit = (await ledgers.get(`${name}-wallet`).balance()) + (await ledgers.get(`${name}-voucher`).balance())
    return {
      program,
      way,
      paid: card.centsOf(name) - credit,
      parcels: await (Shipment?.connect({ client }).get(name).parcels() ?? parcels.get(name).balance()),
      isRejected,
      warnings: log.filter((line) => line.includes(`'${name}'`)),
    }
  })
  return await clock.settle(Promise.all(outcomes))
}

interface Placed {
  readonly program: string
  readonly way: Way
  readonly name: string
  readonly Order: Definition
  readonly Shipment?: Definition
}

/** All bodies share one definition, because each further fleet slows the test. */
async function ordersOf(
  programs: Readonly<Record<string, Program>>,
  define: (options: Options) => Definition,
  card: Card,
): Promise<readonly Placed[]> {
  const bodies = new Map<string, Step>()
  const checkout: Method = async (_state, _cents, turn) => {
    const order = turn.name
    const add: Steps['add'] = (name, amount, id) => turn.of(Ledger).get(`${order}-${name}`).deposit(amount, { id })
    await bodies.get(order)?.({ add, book: () => turn.of(Parcels).get(order).deposit(1), card, order })
  }
  const Order = define({ name: 'checkouts', initial: () => ({}), methods: { checkout } })
  const definitionsIn = (code: string) =>
    run(`${code}\nreturn { Order, Shipment }`, undefined, { defineEntity: define, card }) as Promise<object>
  const orders: Placed[] = []
  for (const [program, body] of Object.entries(programs)) {
    const own = typeof body === 'string' ? await definitionsIn(body) : {}
    for (const way of ways) {
      const name = `order-${orders.length}-${way}`
      if (typeof body !== 'string') bodies.set(name, body)
      orders.push({ program, way, name, Order, ...own })
    }
  }
  return orders
}

/** Gives the definition one partition, the short timeout, and a read of the parcels. `checkout` ends with `afterRun`. */
function observed(options: Options, afterRun: () => unknown): Definition {
  const { checkout } = options.methods
  const watched: Method = (...given) => Promise.resolve(checkout?.(...given)).finally(afterRun)
  const methods = { ...options.methods, ...(checkout && { checkout: watched }) }
  const reads = { parcels: (state: { parcels: number }) => state.parcels }
  return Reflect.apply(defineEntity, undefined, [{ ...options, methods, reads, timeoutMs, partitions: 1 }])
}

/** The network in memory would still carry requests to a killed process, and its responses back. So this breaks them. */
function killerOf(member: ClientProcess): () => void {
  const { carry } = network
  const death = new AbortController()
  network.carry = async (request, respond) => {
    if (!request.path.endsWith(`/${member.process.name}`)) return await carry(request, respond)
    death.signal.throwIfAborted()
    return await withSignal(carry(request, respond), death.signal)
  }
  return () => {
    killProcess(member)
    death.abort(new Error('socket hang up'))
  }
}

const hasRejected = (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    () => false,
    () => true,
  )
