/** The processes of `programs/shop.ts` in one test, their customers, and the shipping server that they call. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, type TestContext } from 'vitest'
import { connect, type EntitiesOf } from '../../../src/entities/index.js'
import { Fleet } from '../../../src/fleet/index.js'
import { CoordinationClient } from '../../../src/index.js'
import { Child } from '../../support/child.js'
import { eventually } from '../../support/eventually.js'
import { freshName } from '../../support/kafka-suites.js'
import type { AccountState, Order, OrderState, Orders, Parcel, ShopSetup } from './programs/shop.js'
import { type Build, expectLibrary, pathIn } from './service.js'

export const shopProgram = 'test/system/interop/programs/shop.js'
export const price = 10
const partitions = 8

/** Ten orders share an account. Every second charge has an `id`, and every fifth order postpones itself. */
export function ordersOf(stem: string, count: number): readonly Order[] {
  return Array.from({ length: count }, (_, index) => ({
    name: `${stem}-${index}`,
    account: `${stem}-account-${index % (count / 10)}`,
    price,
    hasId: Math.floor(index / (count / 10)) % 2 === 0,
    postpones: index % 5 === 0,
  }))
}

/** A line of the shipping server's log. */
export interface Request extends Parcel {
  readonly at: number
  /** A stalled request never gets a response. */
  readonly outcome: 'shipped' | 'refused' | 'stalled'
}

export class Shop {
  /** By order, in the order of their arrival. */
  readonly log: Map<string, Request[]> = new Map()
  /** Also those that have ended. */
  readonly replicas: Child[] = []
  isShippingUp = false
  /** The shipping server stalls each order's first request if it comes from this process. */
  stalls: Child | undefined
  readonly #context: TestContext
  readonly #setup: Omit<ShopSetup, 'shippingUrl'>
  readonly #client: CoordinationClient
  readonly #orders: EntitiesOf<Orders>
  readonly #server = createServer((request, response) => void this.#respond(request, response))

  private constructor(brokers: string, leaseMs: number, context: TestContext, workers: number | undefined) {
    this.#context = context
    // `serve` accepts no shorter `idMs`.
    this.#setup = { brokers, name: freshName('shop'), leaseMs, idMs: 4 * leaseMs, partitions, workers }
    this.#client = new CoordinationClient({ kafka: { brokers } })
    this.#orders = connect<Orders>({ client: this.#client, name: `${this.#setup.name}-orders` })
  }

  /** Shipping is down at first. Everything is closed at the end of the test. */
  static async open(
    brokers: readonly string[],
    leaseMs: number,
    context: TestContext,
    workers?: number,
  ): Promise<Shop> {
    const shop = new Shop(brokers.join(), leaseMs, context, workers)
    await once(shop.#server.listen(0, '127.0.0.1'), 'listening')
    context.onTestFinished(async () => {
      shop.#server.close().closeAllConnections()
      await shop.#client.close()
    })
    return shop
  }

  async start(build: Build): Promise<Child> {
    const shippingUrl = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
    const setup: ShopSetup = { ...this.#setup, shippingUrl }
    const child = Child.start(pathIn(build, shopProgram), { arguments: [JSON.stringify(setup)] })
    this.#context.onTestFinished(async () => void (await child.kill()))
    this.replicas.push(child)
    await expectLibrary(child, build)
    await child.next('serving')
    return child
  }

  async stop(replica: Child): Promise<void> {
    expect(await replica.kill('SIGTERM'), replica.stderr).toEqual({ code: 0, signal: null })
  }

  /** Each order is placed once, although a call that meets a dead owner may have to be retried. */
  async place(orders: readonly Order[]): Promise<void> {
    const place = (order: Order) => this.#orders.get(order.name).place(order, { id: 'place' })
    await Promise.all(orders.map((order) => eventually(() => place(order))))
  }

  requestsOf({ name }: Order): readonly Request[] {
    return this.log.get(name) ?? []
  }

  /** Those whose first attempt has charged, and waits for the shipping server. */
  stalled(orders: readonly Order[]): readonly Order[] {
    return orders.filter((order) => this.requestsOf(order)[0]?.outcome === 'stalled')
  }

  /** Resolves when the shipping server has got at least so many requests for each order. */
  async untilTried(orders: readonly Order[], times: number): Promise<void> {
    await eventually(() => expect(orders.filter((order) => this.requestsOf(order).length < times).length).toBe(0))
  }

  /** Resolves when no account remembers the id of a first charge. */
  untilIdsExpired(): Promise<void> {
    return this.outlastIds(Math.max(...[...this.log.values()].map(([first]) => first?.at ?? 0)))
  }

  /** Waits for `idMs`, and for the two leases that an id can last longer after a move. */
  async outlastIds(since: number = performance.now()): Promise<void> {
    await delay(Math.max(0, since + this.#setup.idMs + 2 * this.#setup.leaseMs - performance.now()))
  }

  /** Resolves when the shipping server has shipped each order, and each order has committed that. */
  async untilShipped(orders: readonly Order[]): Promise<void> {
    const isShipped = (order: Order): boolean => this.requestsOf(order).some(({ outcome }) => outcome === 'shipped')
    await eventually(() => expect(orders.filter((order) => !isShipped(order)).length, 'not shipped').toBe(0))
    await eventually(async () => {
      const states = await this.#stored<OrderState>('orders')
      return orders.every(({ name }) => states.get(name)?.isShipped)
    })
  }

  /** Sums the payments. An order is wrong if it was not charged once, or was shipped on a later charge. */
  async audit(orders: readonly Order[]): Promise<{ readonly paid: number; readonly wrong: readonly Order[] }> {
    const accounts = await this.#stored<AccountState>('accounts')
    const chargesOf = ({ account, name }: Order): number => accounts.get(account)?.charges[name] ?? 0
    const names = [...new Set(orders.map(({ account }) => account))]
    const paid = names.reduce((sum, name) => sum - (accounts.get(name)?.balance ?? 0), 0)
    const wrong = orders.filter(
      (one) => chargesOf(one) !== 1 || this.requestsOf(one).some(({ receipt }) => receipt !== 1),
    )
    return { paid, wrong }
  }

  warnings(pattern: RegExp): readonly string[] {
    const all = this.replicas.flatMap(({ events }) => events.filter(({ event }) => event === 'warned'))
    return all.map(({ message }) => String(message)).filter((message) => pattern.test(message))
  }

  async #stored<State>(fleet: string): Promise<ReadonlyMap<string, State>> {
    const states = new Map<string, State>()
    for await (const stored of new Fleet({ client: this.#client, name: `${this.#setup.name}-${fleet}` }).stored())
      states.set(stored.name, stored.state as State)
    return states
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const parcel = await json(request).catch(() => undefined)
    const outcome = parcel && this.#receive(parcel as Parcel)
    if (outcome !== 'stalled') response.writeHead(outcome === 'shipped' ? 204 : 503, { 'content-length': 0 }).end()
  }

  #receive(parcel: Parcel): Request['outcome'] {
    const earlier = this.log.get(parcel.order) ?? []
    const isStalled = earlier.length === 0 && parcel.pid === this.stalls?.pid
    const outcome = isStalled ? 'stalled' : this.isShippingUp ? 'shipped' : 'refused'
    this.log.set(parcel.order, [...earlier, { ...parcel, at: performance.now(), outcome }])
    return outcome
  }
}
