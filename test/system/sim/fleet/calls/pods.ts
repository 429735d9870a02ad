/** The processes of a story on its own cluster, and the faults that such stories share. */
import { sleep } from '../../../../../src/base/runtime.js'
import type { ServeOptions } from '../../../../../src/entities/index.js'
import { gracefulShutdown } from '../../../../../src/index.js'
import type { FleetWorld, Host } from '../world.js'

export interface Pod extends Host {
  isStopping?: boolean
  killedAt?: number
}

type Servable = { serve(options: ServeOptions): Promise<unknown> }

export class Pods<Fleet extends string> {
  readonly #world: FleetWorld
  readonly #definitionsOf: (pod: Pod) => Readonly<Record<Fleet, Servable>>
  /** Also those that have ended. */
  readonly #all = new Map<Pod, readonly Fleet[]>()

  constructor(world: FleetWorld, definitionsOf: (pod: Pod) => Readonly<Record<Fleet, Servable>>) {
    this.#world = world
    this.#definitionsOf = definitionsOf
  }

  start(fleets: readonly Fleet[], memberId = `m${this.#all.size + 1}`): Pod {
    const world = this.#world
    const { secret } = world.setting
    const pod: Pod = world.host(memberId, this.#all.size)
    const options = { client: pod.client, secret, address: secret && `http://${memberId}.invalid:7070` }
    const definitions = this.#definitionsOf(pod)
    this.#all.set(pod, fleets)
    world.calling.network.attach(pod)
    world.tell(`${pod.process.name} is born, and serves [${fleets}]`)
    for (const fleet of fleets) this.expect(definitions[fleet].serve(options))
    return pod
  }

  /** A successor with a new member id must wait for the lease of a killed process. */
  succeed(pod: Pod, keepsId: boolean): Pod {
    return this.start(this.#all.get(pod) ?? [], keepsId ? pod.client.memberId : undefined)
  }

  kill(pod: Pod): void {
    pod.killedAt = this.#world.clock.monotonicNow()
    pod.process.kill()
    this.#world.tell(`${pod.process.name} is killed`)
  }

  async shutDown(pod: Pod): Promise<void> {
    // A signal comes from outside any method.
    await sleep(this.#world.clock, 0)
    pod.isStopping = true
    this.#world.tell(`${pod.process.name} shuts down`)
    await gracefulShutdown({ client: pod.client, signals: [] })()
    pod.process.kill()
  }

  /** Stops all brokers until `end` resolves. */
  async stopKafka(end: Promise<void>): Promise<void> {
    const { cluster } = this.#world
    const nodes = cluster.nodes.map(({ id }) => id)
    this.#world.tell('all brokers stop')
    for (const node of nodes) cluster.stopBroker(node)
    await end
    for (const node of nodes) cluster.startBroker(node)
  }

  /** A rejection is a violation. */
  expect(promise: Promise<unknown>): void {
    promise.catch((error: unknown) => this.#world.history.violations.push(`a step of the story failed with ${error}`))
  }

  close(): void {
    for (const { process } of this.#all.keys()) process.kill()
  }
}
