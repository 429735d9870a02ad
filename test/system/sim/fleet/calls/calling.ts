/** The part of a world that only the world `calls` uses: its network, its callers and their calls. */
import { connect, type EntitiesOf } from '../../../../../src/entities/index.js'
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

  addUser(host: Host, tenants: EntitiesOf<Tenant>): void {
    const user = new User(this.#world, host, tenants)
    this.#users.push(user)
    void user.live()
  }

  /** Some know only the type of the definition, and so have to learn how long a call may take. */
  addOutsider(): void {
    const world = this.#world
    const host = world.host('caller', firstOutsider + this.outsiders.length, false)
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
