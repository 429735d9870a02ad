/** One life of a service in the world `retries`. It serves one release of the definition, and posts parcels. */
import { sleep } from '../../../../../src/base/runtime.js'
import { internalsOf } from '../../../../../src/client/internals.js'
import type { EntitiesOf, ServeOptions } from '../../../../../src/entities/index.js'
import { headerFactsOf, storedState } from '../../../../../src/fleet/observe/stored-state.js'
import { sendCommand } from '../../../../../src/fleet/operate/command.js'
import type { EntityName } from '../../../../../src/format/fleet/names.js'
import { stateDigest } from '../../../../../src/format/fleet/state.js'
import { ServingLife } from '../calls/life.js'
import { oneOf } from '../faults.js'
import { fleetName } from '../names.js'
import { type Customer, defineCustomer, type State } from './definition.js'
import type { Parcel, Release } from './history.js'

const ways = ['deliver', 'deliver', 'deliver', 'deliver', 'deliver', 'timer'] as const
const troubles = [
  'flaky',
  'flaky',
  'dead',
  'dead',
  'dead',
  'in an outage',
  'in an outage',
  'hanging',
  'throttled',
] as const

export class DispatcherLife extends ServingLife {
  readonly release: Release = this.world.deployed ?? oneOf(this.world, this.world.setting.releases ?? []) ?? 'old'
  customers: EntitiesOf<Customer> | undefined

  protected override async serve(options: ServeOptions): Promise<boolean> {
    this.world.tell(`${this.name} runs the ${this.release} release`)
    const customers = await this.call('serve', defineCustomer(this.world, this).serve(options))
    if (customers instanceof Error) return false
    this.fleet = customers.fleet as unknown as ServingLife['fleet']
    this.customers = customers
    void this.#keepPosting(customers)
    if (this.world.setting.seed % 2 === 0) void this.#keepControlling(customers)
    return true
  }

  /** Each entity gets its messages from one sender, so they have one order. */
  async #keepPosting(customers: EntitiesOf<Customer>): Promise<void> {
    const { entities, random, setting } = this.world
    while (!this.world.isWhole && !this.isRetired) {
      const index = Math.floor(random() * entities.length)
      const [sender = '', recipient = ''] = [entities[index], entities.at(index - 1)]
      const parcels = Array.from({ length: 1 + Math.floor(random() * 3) }, () => this.#parcel(sender, recipient))
      void this.call('post', customers.get(sender).post(parcels))
      await sleep(this.process, random() * setting.requestMs)
    }
  }

  async #keepControlling(customers: EntitiesOf<Customer>): Promise<void> {
    const { world } = this
    while (!world.isWhole && !this.isRetired) {
      const entity = oneOf(world, world.entities) ?? ''
      void this.call('repair', this.#repair(entity as EntityName))
      for (const gate of ['pause', 'resume'] as const) {
        void this.call(gate, customers.get(entity).turnGate(gate))
        await sleep(this.process, world.random() * 2_000)
      }
    }
  }

  /** Does what `fleet state --set` does, and leaves the comparison to the owner. */
  async #repair(entity: EntityName): Promise<void> {
    const { message, ...place } = await storedState(this.client, fleetName, entity)
    if (message === undefined) return
    const state: State = JSON.parse(String(message.value))
    const digest = stateDigest({ encoded: message.value, shape: headerFactsOf(message)?.shape ?? 0 }, 'hex')
    await sendCommand(
      internalsOf(this.client),
      { ...place, entity },
      { kind: 'set', digest, state: { ...state, repairs: (state.repairs ?? 0) + 1 } },
      {},
    )
  }

  #parcel(sender: string, recipient: string): Parcel {
    const { world } = this
    const by = world.random() < 0.04 ? 'greet' : (oneOf(world, ways) ?? 'deliver')
    return {
      number: world.history.events++,
      entity: by === 'timer' ? sender : recipient,
      by,
      endpoint: (world.random() < 0.3 && oneOf(world, troubles)) || 'sound',
      ...(world.random() < 0.7 && { callMs: Math.ceil(world.random() ** 3 * 200) }),
    }
  }
}
