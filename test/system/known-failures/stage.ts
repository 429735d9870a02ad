/** Whole clients on a cluster in memory, each with a network and clocks of its own, for one test. */

import type { Leadership } from '../../../src/index.js'
import { CoordinationClient } from '../../../src/index.js'
import type { ClientOptions } from '../../../src/options/settings.js'
import { ManualClock } from '../../../src/testing/clock.js'
import type { MemoryClusterOptions } from '../../../src/testing/memory/cluster.js'
import { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import type { MemoryLink } from '../../../src/testing/memory/connection.js'
import { SimulatedProcess } from '../sim/simulated-process.js'

export interface Member {
  readonly client: CoordinationClient
  /** Its network, which the test can cut or silence. */
  readonly link: MemoryLink
  /** Its process, whose clock the test can set. */
  readonly process: SimulatedProcess
}

const silent = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }

export class Stage {
  readonly clock: ManualClock = new ManualClock()
  readonly cluster: MemoryCluster
  readonly #members: Member[] = []

  constructor(options: Omit<MemoryClusterOptions, 'runtime'> = {}) {
    this.cluster = new MemoryCluster({ runtime: this.clock, ...options })
  }

  member(memberId: string, options: Partial<ClientOptions> & { readonly wallOffsetMs?: number } = {}): Member {
    const { wallOffsetMs = 0, ...clientOptions } = options
    const process = new SimulatedProcess(memberId, this.clock, { seed: this.#members.length + 1, wallOffsetMs })
    const link = this.cluster.link()
    link.enter = (event) => process.enter(event)
    const client = new CoordinationClient({ kafka: link, runtime: process, memberId, logger: silent, ...clientOptions })
    const member = { client, link, process }
    this.#members.push(member)
    return member
  }

  /** Resolves as `task` does, with the clock moved as far as it takes. */
  async settle<T>(task: Promise<T>): Promise<T> {
    return await this.clock.settle(task)
  }

  /** How long the task takes, in ms of the clock. */
  async msOf(task: Promise<unknown>): Promise<number> {
    const startedAt = this.clock.monotonicNow()
    await this.clock.settle(task)
    return this.clock.monotonicNow() - startedAt
  }

  /** The process ends without a word, as by `kill -9`. */
  kill({ process, link }: Member): void {
    process.kill()
    link.cut()
  }

  /** Sends one guarded record to the topic `commands`. */
  async send(leadership: Leadership, value: string): Promise<void> {
    await this.clock.settle(leadership.send({ topic: 'commands', messages: [{ value }] }))
  }

  /** The values of the topic `commands` that committed readers see. */
  written(): readonly string[] {
    return this.cluster.committed('commands').map(({ value }) => String(value))
  }

  /** Closes every client whose process runs. */
  async close(): Promise<void> {
    for (const { link } of this.#members) link.heal()
    const running = this.#members.filter(({ process }) => process.isRunning)
    await this.clock.settle(Promise.all(running.map(({ client }) => client.close())))
  }
}
