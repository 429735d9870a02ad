/** The part of a world that only the world `calls` uses: its network, its callers and their calls. */
import { connect, type EntitiesOf } from '../../../../../src/entities/index.js'
import type { SimulatedProcess } from '../../../../support/simulated-process.js'
import { oneOf } from '../faults.js'
import { fleetName } from '../names.js'
import type { FleetWorld, Host } from '../world.js'
import { defineTenant, type Tenant } from './definition.js'
import type { Call, Order } from './history.js'
import { CallNetwork } from './network.js'
import { User } from './user.js'

/** Keeps the random streams of outsiders apart from those of members. */
const firstOutsider = 500

export class Calling {
  readonly network: CallNetwork
  readonly calls: Call[] = []
  /** The processes that only `connect`. */
  readonly outsiders: Host[] = []
  /** By the number of an order without an id, the process whose call of it has ended without an outcome. */
  readonly left: Map<number, SimulatedProcess> = new Map()
  readonly #users: User[] = []
  readonly #world: FleetWorld
  #orders = 0

  constructor(world: FleetWorld) {
    this.#world = world
    this.network = new CallNetwork(world)
  }

  /** The users whose process is running. */
  get users(): readonly User[] {
    return this.#users.filter(({ host }) => host.process.isRunning)
  }

  get someUser(): User | undefined {
    return oneOf(this.#world, this.users)
  }

  order(entity: string): Order {
    return { number: this.#orders++, entity }
  }

  /** A remote owner may not have heard yet that the caller has left, but its own process has. */
  trackBegun({ number }: Order, process: SimulatedProcess): void {
    if (this.left.get(number) === process)
      this.#world.history.violations.push(`order ${number} began after its caller had left`)
  }

  /** A failed inner call counts as unknown, because a repeated run makes it again. */
  async callWithin(tenants: EntitiesOf<Tenant>, order: Order): Promise<void> {
    const { history, counts } = this.#world
    const isRepeat = this.calls.some((call) => call.order?.number === order.number)
    const call: Call = {
      kind: 'method',
      entity: order.entity,
      order,
      name: `the inner call of order ${order.number}`,
      began: history.events++,
      ended: Number.POSITIVE_INFINITY,
      outcome: 'unknown',
    }
    this.calls.push(call)
    const saw = await tenants
      .get(order.entity)
      .take(order)
      .catch(() => undefined)
    if (saw === undefined) return
    Object.assign(call, { outcome: 'returned', saw: saw.trimEnd(), ended: history.events++ })
    counts.note(isRepeat ? 'inner call: repeated' : 'inner call: returned')
  }

  addUser(host: Host, tenants: EntitiesOf<Tenant>): void {
    const user = new User(this.#world, host, tenants)
    this.#users.push(user)
    void user.live()
  }

  /** Some know only the type of the definition, and so have to learn how long a call may take. */
  addOutsider(): void {
    const world = this.#world
    const host = world.host('caller', firstOutsider + this.outsiders.length)
    const options = { client: host.client, secret: world.setting.secret }
    this.outsiders.push(host)
    this.network.attach(host)
    const tenants =
      world.random() < 0.3
        ? connect<Tenant>({ ...options, name: fleetName })
        : defineTenant(world, host.process).connect(options)
    this.addUser(host, tenants)
  }
}
