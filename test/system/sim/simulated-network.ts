/**
 * The network of the simulation, between one process and the brokers: latency, silence in one direction or both, breaks before and after a
 * request was applied, requests and responses that come very late.
 *
 * It keeps the order of a connection (the connection does), and draws everything from the seed.
 */
import type { ManualClock } from '../../../src/testing/clock.js'
import type { Network, Passage } from '../../../src/testing/memory/channel.js'
import type { MemoryCluster } from '../../../src/testing/memory/cluster.js'
import type { SimulatedProcess } from '../../support/simulated-process.js'
import type { Counts } from './counts.js'

export interface NetworkWeather {
  /** Least and greatest time of one way, in ms. */
  readonly latencyMs: readonly [number, number]
  /** Chance of each passage to break its connection. */
  breaks: number
  /** Chance of each passage to come later by up to `lateMs`. */
  late: number
  readonly lateMs: number
  /** How much later than all others the responses to long polls of the coordination topic come, in ms. */
  pollMs: number
  /** The same for the log of a fleet. */
  fleetPollMs: number
  /** What those of a state topic take besides. */
  statePollMs?: number
}

type Direction = Passage['direction']

export class SimulatedNetwork implements Network {
  readonly #clock: ManualClock
  readonly #cluster: MemoryCluster
  readonly #process: SimulatedProcess
  readonly #random: () => number
  readonly #counts: Counts
  readonly weather: NetworkWeather
  losesNotices = false
  /** Set when the process has ended in the midst of its own code. */
  carriesOnlyNotices = false
  readonly #silent = new Set<string>()
  #held: (() => void)[] = []
  /** Set while the responses of state topics are held back. */
  #unseen: Passage[] | undefined

  constructor(options: {
    readonly clock: ManualClock
    readonly cluster: MemoryCluster
    readonly process: SimulatedProcess
    readonly random: () => number
    readonly counts: Counts
    readonly weather: NetworkWeather
  }) {
    this.#clock = options.clock
    this.#cluster = options.cluster
    this.#process = options.process
    this.#random = options.random
    this.#counts = options.counts
    this.weather = options.weather
  }

  /** Nothing passes in this direction until it is lifted; what was sent meanwhile arrives then. */
  silence(direction: Direction, nodeId: number): void {
    this.#silent.add(`${direction} ${nodeId}`)
  }

  lift(): void {
    this.#silent.clear()
    const held = this.#held
    this.#held = []
    for (const go of held) go()
  }

  /** Holds back the responses of state topics until `unblind`. */
  blind(): void {
    this.#unseen ??= []
  }

  /** Also delivers what was held back, so that no request waits for its timeout after the fault. */
  unblind(): void {
    const unseen = this.#unseen ?? []
    this.#unseen = undefined
    for (const passage of unseen) this.carry(passage)
  }

  carry(passage: Passage): void {
    if (this.losesNotices && passage.channel === 'exit') return
    if (this.#unseen !== undefined && passage.direction === 'toClient' && passage.channel.startsWith('state ')) {
      this.#unseen.push(passage)
      return
    }
    const { weather } = this
    const key = `${passage.direction} ${passage.nodeId}`
    if (this.#isSilent(key, passage)) {
      this.#held.push(() => this.carry(passage))
      return
    }
    if (this.#random() < weather.breaks) {
      this.#counts.note(passage.direction === 'toBroker' ? 'fault: request lost' : 'fault: answer lost')
      this.#after(this.#latency(), () => passage.cut())
      return
    }
    let delayMs = this.#latency()
    if (passage.direction === 'toBroker') delayMs += this.#process.busyMs
    if (passage.direction === 'toClient') {
      if (passage.channel === 'poll') delayMs += weather.pollMs
      if (/^(fleet|state) /.test(passage.channel)) delayMs += weather.fleetPollMs
      if (passage.channel.startsWith('state ')) delayMs += weather.statePollMs ?? 0
    }
    if (this.#random() < weather.late) {
      delayMs += this.#random() * weather.lateMs
      this.#counts.note(passage.direction === 'toBroker' ? 'fault: request late' : 'fault: answer late')
    }
    this.#after(delayMs, () => {
      // What was on its way when the silence began is held up too.
      if (this.#isSilent(key, passage)) this.#held.push(() => passage.arrive())
      else passage.arrive()
    })
  }

  dial(nodeId: number, connected: () => void, refused: () => void): void {
    const isSilent = this.#silent.has(`toBroker ${nodeId}`) || this.#silent.has(`toClient ${nodeId}`)
    if (isSilent || this.carriesOnlyNotices) {
      this.#held.push(() => this.dial(nodeId, connected, refused))
      return
    }
    this.#after(this.#latency() * 2, () => (this.#cluster.accepts(nodeId) ? connected() : refused()))
  }

  enter(event: () => void): void {
    this.#process.enter(event)
  }

  #isSilent(key: string, { direction, channel }: Passage): boolean {
    return this.#silent.has(key) || (this.carriesOnlyNotices && direction === 'toBroker' && channel !== 'exit')
  }

  #latency(): number {
    const [least, greatest] = this.weather.latencyMs
    return least + this.#random() * (greatest - least)
  }

  #after(ms: number, step: () => void): void {
    this.#clock.setTimer(ms, step)
  }
}
