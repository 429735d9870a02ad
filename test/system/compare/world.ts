/** A cluster in memory and the processes around it, in virtual time. */
import { type Runtime, sleep } from '../../../src/base/runtime.js'
import type { CoordinationClient } from '../../../src/index.js'
import type { ManualClock, MemoryCluster } from '../../../src/testing/index.js'
import type { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { seededRandom } from '../../../src/testing/seeded-random.js'
import { SimulatedProcess } from '../../support/simulated-process.js'
import { Counts } from '../sim/counts.js'
import { SimulatedNetwork } from '../sim/simulated-network.js'
import type { Build } from './builds.js'
import type { Draw } from './draw.js'

/** The replicas start and settle in this time. The load then begins at 03:00, when a nightly job is due. */
export const warmUpMs = 30_000

export interface Pod {
  readonly process: SimulatedProcess
  readonly network: SimulatedNetwork
  readonly client: CoordinationClient
  /** The client and the program's fleets. */
  readonly reporters: { health(): { readonly isHealthy: boolean } }[]
  /** Resolves early if `signal` aborts, and never in a process that has ended. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>
}

export class World {
  readonly clock: ManualClock
  readonly cluster: MemoryCluster
  /** Every process that has ever started. */
  readonly #pods: Pod[] = []
  readonly #build: Build
  readonly #draw: Draw
  readonly #random: () => number
  readonly #calls: MemoryNetwork
  readonly #print: ((line: string) => void) | undefined

  constructor(build: Build, draw: Draw, noiseSeed: number, print?: (line: string) => void) {
    this.#build = build
    this.#draw = draw
    this.#print = print
    this.#random = seededRandom(noiseSeed)
    this.clock = new build.testing.ManualClock({ seed: noiseSeed, wallMs: Date.parse('2026-03-02T03:00Z') - warmUpMs })
    const timings = { stateWriteMs: draw.roundTripMs / 2, markerMs: draw.roundTripMs / 2 }
    this.cluster = new build.testing.MemoryCluster({ runtime: this.clock, timings, internalPartitions: 2 })
    this.#calls = new build.callNetwork.MemoryNetwork()
    this.#calls.carry = (request, respond) =>
      new Promise((resolve, reject) => {
        const target = this.#pods.find(({ process }) => request.path.endsWith(`/${process.name}`))?.process
        void target?.ended.then(() => reject(new Error('the connection was reset')))
        this.clock.setTimer(draw.roundTripMs, () => target?.enter(() => void respond(request).then(resolve)))
      })
  }

  /** The time since the load has begun. */
  get nowMs(): number {
    return this.clock.monotonicNow() - warmUpMs
  }

  tell(text: string): void {
    this.#print?.(`${(this.nowMs / 1_000).toFixed(1).padStart(7)} ${text}`)
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.clock, ms)
  }

  startPod(options: object): Pod {
    const { clock, cluster } = this
    const seed = Math.floor(this.#random() * 2 ** 32)
    // The name has the noise too, because placement depends on it.
    const name = `pod${this.#pods.length + 1}-${seed.toString(36)}`
    const process = new SimulatedProcess(name, clock, { seed, wallOffsetMs: 0 })
    const latencyMs = [0.4 * this.#draw.roundTripMs, 0.6 * this.#draw.roundTripMs] as const
    const weather = { latencyMs, breaks: 0, late: 0, lateMs: 0, pollMs: 0, fleetPollMs: 0 }
    const network = new SimulatedNetwork({
      clock,
      cluster,
      process,
      random: this.#random,
      counts: new Counts(),
      weather,
    })
    const warn = ({ err }: { err?: unknown }, text: string) => this.tell(`${name}: ${text}${err ? ` (${err})` : ''}`)
    const client = new this.#build.mandate.CoordinationClient({
      kafka: {
        connectCluster: (runtime: Runtime) =>
          new this.#build.kafkaNetwork.MemoryConnection({ cluster, network, runtime }),
      },
      runtime: process,
      logger: { debug() {}, info() {}, warn, error: warn },
      ...options,
    })
    this.#calls.attach(client)
    const pod: Pod = {
      process,
      network,
      client,
      reporters: [client],
      sleep: (ms, signal) => sleep(process, ms, signal).catch(() => new Promise((resolve) => process.enter(resolve))),
    }
    this.#pods.push(pod)
    this.tell(`${name} starts`)
    return pod
  }

  /** Stops the process, as SIGSTOP does. Responses to its calls still arrive, so its network stops too. */
  freeze({ process, network }: Pod): void {
    process.stop()
    network.silence('toBroker', 1)
  }

  thaw({ process, network }: Pod): void {
    if (process.isDead) return
    network.lift()
    process.continue()
  }

  kill(pod: Pod): void {
    this.freeze(pod)
    pod.process.kill()
    this.tell(`${pod.process.name} ends`)
  }
}
