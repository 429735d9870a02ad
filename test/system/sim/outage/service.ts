/** A simulated process with a lease of 2 s, which leads a role and keeps one entity in use. */
import { sleep } from '../../../../src/base/runtime.js'
import { Fleet } from '../../../../src/fleet/index.js'
import { CoordinationClient, type Leadership } from '../../../../src/index.js'
import type { ManualClock } from '../../../../src/testing/clock.js'
import type { MemoryCluster } from '../../../../src/testing/memory/cluster.js'
import { MemoryConnection } from '../../../../src/testing/memory/connection.js'
import { SimulatedProcess } from '../../../support/simulated-process.js'
import type { Counts } from '../counts.js'
import { SimulatedNetwork } from '../simulated-network.js'

export const outputTopic = 'output'
export const leaseMs = 2_000

export interface Seen {
  readonly commits: { readonly member: string; readonly term: bigint; readonly at: number }[]
  /** Everybody who has started the entity. */
  readonly owners: Map<string, Set<string>>
  tell(line: string): void
}

interface Surroundings {
  readonly seed: number
  readonly clock: ManualClock
  readonly cluster: MemoryCluster
  readonly random: () => number
  readonly counts: Counts
  readonly seen: Seen
}

const ignore = (): void => undefined

export class Service {
  readonly name: string
  readonly process: SimulatedProcess
  readonly #world: Surroundings

  constructor(name: string, world: Surroundings) {
    const { seed, clock, cluster, random, counts, seen } = world
    const process = new SimulatedProcess(name, clock, { seed, wallOffsetMs: 0 })
    this.name = name
    this.process = process
    this.#world = world
    const weather = { latencyMs: [0.1, 1.5] as const, breaks: 0, late: 0, lateMs: 0, pollMs: 0, fleetPollMs: 0 }
    const network = new SimulatedNetwork({ clock, cluster, process, random, counts, weather })
    const tell = (fields: object, message: string): void => {
      const { role = '', outcome = '', reason = '', code = '' }: Record<string, unknown> = { ...fields }
      if (!/transaction|renewed/.test(message)) seen.tell(`${name}: ${message} ${role} ${outcome} ${reason} ${code}`)
    }
    const client = new CoordinationClient({
      kafka: { connectCluster: () => new MemoryConnection({ cluster, network, runtime: process }) },
      runtime: process,
      logger: { debug: tell, info: tell, warn: tell, error: tell },
      memberId: name,
      leaseMs,
    })
    void client.lead('dispatcher', (leadership) => this.#write(leadership))
    void this.#serve(client)
  }

  async #write(leadership: Leadership): Promise<void> {
    const { clock, seen } = this.#world
    const note = (): unknown =>
      seen.commits.push({ member: this.name, term: leadership.term, at: clock.monotonicNow() })
    while (!leadership.signal.aborted) {
      await leadership.send({ topic: outputTopic, messages: [{ value: this.name }] }).then(note, ignore)
      await sleep(this.process, this.process.random() * 200)
    }
  }

  async #serve(client: CoordinationClient): Promise<void> {
    const { owners } = this.#world.seen
    const start = ({ name }: { readonly name: string }): undefined => {
      owners.set(name, (owners.get(name) ?? new Set<string>()).add(this.name))
    }
    const fleet = new Fleet({ client, name: 'tenants', placement: 'here', start })
    await fleet.join()
    await fleet.open(`of ${this.name}`)
    for (;;) {
      await sleep(this.process, 200)
      for (const entity of owners.keys()) fleet.open(entity).then((handle) => handle.close(), ignore)
    }
  }
}
