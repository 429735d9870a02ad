/**
 * The cluster's controller: it starts, stops, kills and pauses brokers, and elects a new leader for the partitions of a
 * broker that is gone.
 */
import { type Deferred, deferred } from '../../base/deferred.js'
import type { Runtime, Timer } from '../../base/runtime.js'
import { noLeader, type Partition, type TakeOver } from './partition.js'
import type { ClusterTimings } from './timings.js'
import type { MemoryTopics } from './topics.js'

interface Broker {
  readonly nodeId: number
  /** Whether the broker's process runs, so that clients can connect. */
  isUp: boolean
  /** Whether the controller considers the broker alive. It notices a crash only when the session times out. */
  isAlive: boolean
  /** Set while the process is stopped: clients can connect and send, and get no response until it resumes. */
  paused: Deferred<void> | undefined
  sessionTimer: Timer | undefined
}

export interface BrokersOptions {
  readonly runtime: Runtime
  readonly timings: ClusterTimings
  readonly topics: MemoryTopics
  readonly nodeIds: readonly number[]
  /** Called when a partition has a new leader, or lost its leader. */
  readonly onLeader: (partition: Partition) => void
}

export class Brokers {
  readonly #options: BrokersOptions
  readonly #brokers: ReadonlyMap<number, Broker>
  readonly #listeners = new Set<(nodeId: number, isUp: boolean) => void>()

  constructor(options: BrokersOptions) {
    this.#options = options
    this.#brokers = new Map(
      options.nodeIds.map((nodeId) => [
        nodeId,
        { nodeId, isUp: true, isAlive: true, paused: undefined, sessionTimer: undefined },
      ]),
    )
  }

  isUp(nodeId: number): boolean {
    return this.#brokers.get(nodeId)?.isUp === true
  }

  get alive(): readonly number[] {
    return [...this.#brokers.values()].filter(({ isAlive }) => isAlive).map(({ nodeId }) => nodeId)
  }

  /** Resolves when a paused broker is resumed; undefined when the broker is not paused. */
  paused(nodeId: number): Promise<void> | undefined {
    return this.#brokers.get(nodeId)?.paused?.promise
  }

  onChange(listener: (nodeId: number, isUp: boolean) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** A clean stop: other brokers lead its partitions before it goes. */
  stop(nodeId: number): void {
    const broker = this.#broker(nodeId)
    if (!broker.isUp) return
    this.#declareDead(broker)
    this.#goDown(broker)
  }

  /** A crash: the controller notices it after the session timeout. */
  kill(nodeId: number): void {
    const broker = this.#broker(nodeId)
    if (!broker.isUp) return
    this.#goDown(broker)
    this.#watchSession(broker)
  }

  start(nodeId: number): void {
    const broker = this.#broker(nodeId)
    if (broker.isUp) return
    // A broker that restarts within the session timeout has lost its session too, so its partitions move first.
    if (broker.isAlive) this.#declareDead(broker)
    broker.isUp = true
    this.#rejoin(broker)
    this.#notify(nodeId, true)
  }

  pause(nodeId: number): void {
    const broker = this.#broker(nodeId)
    if (!broker.isUp || broker.paused !== undefined) return
    broker.paused = deferred()
    this.#watchSession(broker)
  }

  resume(nodeId: number): void {
    const broker = this.#broker(nodeId)
    const { paused } = broker
    if (paused === undefined) return
    broker.paused = undefined
    broker.sessionTimer?.cancel()
    if (!broker.isAlive) this.#rejoin(broker)
    paused.resolve()
  }

  /** Gives new partitions of a topic a leader that is alive. */
  place(topic: string): void {
    const { alive } = this
    for (const partition of this.#options.topics.find(topic)?.partitions ?? []) {
      if (alive.includes(partition.leaderId)) continue
      const inSync = partition.replicas.filter((nodeId) => alive.includes(nodeId))
      if (inSync.length > 0) partition.setInSyncReplicas(inSync)
      partition.lead(inSync[0] ?? noLeader)
    }
  }

  /** Another replica leads the partition from now on. */
  moveLeader(partition: Partition, to: number, takeOver: TakeOver = {}): void {
    if (!partition.replicas.includes(to)) {
      const replicas = partition.replicas.join(', ')
      throw new Error(
        `Broker ${to} is no replica of ${partition.topic} ${partition.partition}: choose one of ${replicas}`,
      )
    }
    if (!this.#broker(to).isAlive) throw new Error(`Broker ${to} is down and cannot lead: start it first`)
    partition.lead(to, takeOver)
    this.#options.onLeader(partition)
  }

  #broker(nodeId: number): Broker {
    const broker = this.#brokers.get(nodeId)
    if (broker === undefined) {
      throw new Error(`There is no broker ${nodeId}: the cluster has ${[...this.#brokers.keys()].join(', ')}`)
    }
    return broker
  }

  #goDown(broker: Broker): void {
    broker.isUp = false
    const { paused } = broker
    broker.paused = undefined
    paused?.resolve()
    this.#notify(broker.nodeId, false)
  }

  #watchSession(broker: Broker): void {
    const { runtime, timings } = this.#options
    broker.sessionTimer?.cancel()
    broker.sessionTimer = runtime.setTimer(timings.sessionTimeoutMs(), () => this.#declareDead(broker))
  }

  #declareDead(broker: Broker): void {
    broker.sessionTimer?.cancel()
    broker.isAlive = false
    for (const partition of this.#options.topics.partitions()) {
      const others = partition.inSyncReplicas.filter((nodeId) => nodeId !== broker.nodeId)
      // The last in-sync replica stays listed when it dies: no other one has every committed record.
      if (others.length > 0) partition.setInSyncReplicas(others)
      if (partition.leaderId !== broker.nodeId) {
        // Records that only the dead replica had yet to copy count as replicated now.
        if (partition.leaderId !== noLeader) partition.replicate()
        continue
      }
      const next = partition.inSyncReplicas.find((nodeId) => this.#brokers.get(nodeId)?.isAlive === true)
      partition.lead(next ?? noLeader)
      this.#options.onLeader(partition)
    }
  }

  #rejoin(broker: Broker): void {
    broker.sessionTimer?.cancel()
    broker.isAlive = true
    for (const partition of this.#options.topics.partitions()) {
      if (partition.leaderId === noLeader) {
        if (!partition.inSyncReplicas.includes(broker.nodeId)) continue
        partition.lead(broker.nodeId)
        this.#options.onLeader(partition)
      }
      // Live replicas rejoin the ISR once the partition has a leader.
      partition.setInSyncReplicas(
        partition.replicas.filter(
          (nodeId) => partition.inSyncReplicas.includes(nodeId) || this.#brokers.get(nodeId)?.isAlive === true,
        ),
      )
    }
  }

  #notify(nodeId: number, isUp: boolean): void {
    for (const listener of [...this.#listeners]) listener(nodeId, isUp)
  }
}
