/**
 * One replica of a shop, whose orders charge an account by an inner call and then ship over HTTP. It imports public
 * entries alone, so the same compiled file runs on the build of a release. It shuts down at SIGTERM.
 */
import { defineEntity, type EntityDefinition, type MethodTurn } from '../../../../src/entities/index.js'
import { CoordinationClient, gracefulShutdown } from '../../../../src/index.js'

export interface ShopSetup {
  readonly brokers: string
  /** Begins the names of the two fleets. */
  readonly name: string
  readonly shippingUrl: string
  readonly leaseMs: number
  /** That of the accounts. */
  readonly idMs: number
  readonly partitions: number
  /** If set, the charges of all orders wait in one queue for so many workers. */
  readonly workers: number | undefined
}

export interface Order {
  readonly name: string
  readonly account: string
  readonly price: number
  /** The charge has the order's name as its `id`. */
  readonly hasId: boolean
  /** If shipping fails, the message postpones itself and does not throw. */
  readonly postpones: boolean
}

export interface AccountState {
  balance: number
  /** By order, how often it was charged. */
  readonly charges: Record<string, number>
}

/** The body of a request to the shipping server. */
export interface Parcel {
  readonly order: string
  /** The result of the charge: 1 for an order's first charge, 2 for its second, and so on. */
  readonly receipt: number
  readonly pid: number
}

export interface OrderState {
  isShipped: boolean
}

export type Orders = EntityDefinition<
  OrderState,
  Record<'place' | 'checkout', (state: OrderState, order: Order, turn: MethodTurn) => void | Promise<void>>,
  Record<never, never>
>

const { brokers, name, shippingUrl, leaseMs, idMs, partitions, workers }: ShopSetup = JSON.parse(process.argv[2] ?? '')

function say(event: string, fields: object): void {
  process.stdout.write(`${JSON.stringify({ event, ...fields })}\n`)
}

const queue: (() => Promise<void>)[] = []
let busyWorkers = 0

/** A worker goes on with the next task, which therefore runs in the async context of another order. */
function inPool<T>(task: () => Promise<T>): Promise<T> {
  if (workers === undefined) return task()
  const work = async (): Promise<void> => {
    busyWorkers += 1
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) await next()
    busyWorkers -= 1
  }
  return new Promise((resolve, reject) => {
    queue.push(() => Promise.resolve().then(task).then(resolve, reject))
    if (busyWorkers < workers) void work()
  })
}

const Account = defineEntity({
  name: `${name}-accounts`,
  initial: (): AccountState => ({ balance: 0, charges: {} }),
  idMs,
  partitions,
  methods: {
    charge(state, order: Order) {
      const receipt = (state.charges[order.name] ?? 0) + 1
      state.balance -= order.price
      state.charges[order.name] = receipt
      return receipt
    },
  },
})

const Orders: Orders = defineEntity({
  name: `${name}-orders`,
  initial: (): OrderState => ({ isShipped: false }),
  partitions,
  methods: {
    place(_state: OrderState, order: Order, turn: MethodTurn): void {
      turn.send(Orders.message(turn.name).checkout(order))
    },
    async checkout(state: OrderState, order: Order, turn: MethodTurn): Promise<void> {
      const options = order.hasId ? { id: order.name } : {}
      const receipt = await inPool(() => turn.of(Account).get(order.account).charge(order, options))
      const body = JSON.stringify({ order: order.name, receipt, pid: process.pid } satisfies Parcel)
      const { ok, status } = await fetch(shippingUrl, { method: 'POST', body, signal: turn.signal })
      if (!ok && order.postpones) return turn.postpone({ afterMs: 10_000 })
      if (!ok) throw new Error(`shipping responded with ${status}`)
      state.isShipped = true
    },
  },
})

const ignore = (): void => undefined
const warn = (_fields: object, message: string): void => {
  if (/idMs|is held/.test(message)) say('warned', { message })
}
const logger = { debug: ignore, info: ignore, warn, error: warn }
const client = new CoordinationClient({ kafka: { brokers }, leaseMs, logger })
// On a busy machine, the default can end before the handover does.
gracefulShutdown({ client, timeoutMs: 120_000 })
say('ready', { library: import.meta.resolve('../../../../src/index.js') })
await Account.serve({ client })
await Orders.serve({ client })
say('serving', {})
