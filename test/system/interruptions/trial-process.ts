/** A simulated process with its own client and network, as both harnesses start them. */
import type { ClientOptions, CoordinationClient } from '../../../src/index.js'
import { MemoryLink } from '../../../src/testing/memory/connection.js'
import type { ServedName, ServedOutcome, ServedRequest, ServingCluster } from '../../../src/testing/memory/served.js'
import { silentLogger } from '../../support/logger.js'
import { clock, cluster, newClient } from '../../support/memory.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import type { Actor, Row } from './row.js'

/** Readers see a commit only when its markers have arrived. */
export const markersMs = 50

export type Sender = Parameters<ServingCluster['serve']>[2]

export interface Launch {
  readonly memberId: string
  readonly seed: number
  readonly options: Partial<ClientOptions>
  readonly isFirst: boolean
}

/** Gives each process of a trial the row's options, and a seed of its own. */
export function launcherOf(row: Row): (memberId: string, options?: Partial<ClientOptions>) => Launch {
  let seed = 0
  return (memberId, options) => ({ memberId, seed: ++seed, options: { ...row.options, ...options }, isFirst: false })
}

export class TrialProcess implements Actor {
  readonly memberId: string
  readonly isFirst: boolean
  readonly link: MemoryLink
  readonly process: SimulatedProcess
  readonly #options: Partial<ClientOptions>
  readonly #cluster = cluster
  #client: CoordinationClient | undefined
  #preparations = 0

  constructor({ memberId, seed, options, isFirst }: Launch) {
    this.memberId = memberId
    this.isFirst = isFirst
    this.#options = options
    this.process = new SimulatedProcess(memberId, clock, { seed, wallOffsetMs: 0 })
    this.link = new MemoryLink({
      nodes: this.#cluster.nodes,
      accepts: (nodeId) => this.accepts(nodeId),
      onBrokers: (listener) => this.#cluster.onBrokers(listener),
      serve: async (nodeId, request, from) =>
        this.process.isDead ? { kind: 'silence' } : await this.serve(nodeId, request, from),
    })
    this.link.enter = (event) => this.process.enter(event)
  }

  get client(): CoordinationClient {
    const { link: kafka, process: runtime, memberId } = this
    this.#client ??= newClient({ kafka, runtime, memberId, logger: silentLogger, ...this.#options })
    return this.#client
  }

  async uncut<T>(work: () => Promise<T>): Promise<T> {
    this.#preparations += 1
    try {
      return await work()
    } finally {
      this.#preparations -= 1
    }
  }

  kill(): void {
    this.process.kill()
    this.link.cut()
  }

  /** Closes the client, without a cut, and ends the process. */
  async end(): Promise<void> {
    if (!this.process.isDead) await clock.settle(this.uncut(async () => await this.#client?.close()))
    this.kill()
  }

  protected get isPreparing(): boolean {
    return this.#preparations > 0
  }

  protected accepts(nodeId: number): boolean {
    return this.#cluster.accepts(nodeId)
  }

  protected serve<A extends ServedName>(
    nodeId: number,
    request: ServedRequest<A>,
    from: Sender,
  ): Promise<ServedOutcome<A>> {
    return this.#cluster.serve(nodeId, request, from)
  }
}
