/** One life of a service that serves a definition. The faults of the other worlds act on its `fleet`. */
import { sleep } from '../../../../../src/base/runtime.js'
import type { ServeOptions } from '../../../../../src/entities/index.js'
import { FleetLife } from '../life.js'
import type { FleetWorld } from '../world.js'
import { defineTenant } from './definition.js'

export class ServingLife extends FleetLife {
  protected readonly world: FleetWorld
  #serving: Promise<void> | undefined

  constructor(...given: ConstructorParameters<typeof FleetLife>) {
    super(...given)
    this.world = given[0]
    this.world.calling.network.attach(this)
  }

  override live(): Promise<void> {
    this.#serving = this.#keepTrying()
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

  async #keepTrying(): Promise<void> {
    const { client, process } = this
    const { secret, idleMs, hasExits: exitNotice } = this.world.setting
    const address = secret && `http://${client.memberId}.invalid:7070`
    while (!this.isRetired) {
      if (await this.serve({ client, address, secret, idleMs, exitNotice })) return
      await sleep(process, 200)
    }
  }

  /** Makes one try, and resolves with whether it has succeeded. */
  protected async serve(options: ServeOptions): Promise<boolean> {
    const tenants = await this.call(
      'serve',
      defineTenant(this.world, this.process, this.process.random() < 0.25).serve(options),
    )
    if (tenants instanceof Error) return false
    this.fleet = tenants.fleet as FleetLife['fleet']
    this.world.calling.addUser(this, tenants)
    return true
  }
}
