/** One life of a service that serves a definition. The faults of the other worlds act on its `fleet`. */
import { sleep } from '../../../../../src/base/runtime.js'
import { FleetLife } from '../life.js'
import type { FleetWorld } from '../world.js'
import { defineTenant } from './definition.js'

export class ServingLife extends FleetLife {
  readonly #world: FleetWorld
  #serving: Promise<void> | undefined

  constructor(...given: ConstructorParameters<typeof FleetLife>) {
    super(...given)
    this.#world = given[0]
    this.#world.calling.network.attach(this)
  }

  override live(): Promise<void> {
    this.#serving = this.#serve()
    return this.#serving
  }

  override async join(): Promise<void> {
    await this.#serving
    await super.join()
  }

  override async leave(): Promise<void> {
    this.leaves += 1
    await this.#serving
    await this.call('leave', this.fleet.leave(this.process.random() < 0.2 ? { timeoutMs: 300 } : {}))
    this.leaves -= 1
  }

  async #serve(): Promise<void> {
    const { client, process } = this
    const { secret, idleMs } = this.#world.setting
    const address = secret && `http://${client.memberId}.invalid:7070`
    const tenant = defineTenant(this.#world, process)
    while (!this.isRetired) {
      const tenants = await this.call('serve', tenant.serve({ client, address, secret, idleMs }))
      if (!(tenants instanceof Error)) {
        this.fleet = tenants.fleet as FleetLife['fleet']
        return this.#world.calling.addUser(this, tenants)
      }
      await sleep(process, 200)
    }
  }
}
