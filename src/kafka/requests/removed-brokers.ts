/**
 * Gives up the requests to a broker that the cluster has removed.
 *
 * A frozen broker keeps its connections. Its partitions have new leaders once the controller has removed it, but a
 * request in flight would still wait for its timeout. So while a caller is held up, this asks which brokers are left.
 */
import type { Runtime, Timer } from '../../base/runtime.js'
import { askAnyBroker } from './any-broker.js'
import type { Node } from './api-table.js'
import type { Cluster } from './cluster.js'
import type { ChannelName } from './connection.js'

export interface RemovedBrokersOptions {
  readonly runtime: Runtime
  /** A function, because the connection of the cluster reports to this object and is made after it. */
  cluster(): Cluster
  /** Called before the broker's requests fail, so that their repetitions go elsewhere. */
  removed(node: Node): void
}

interface Used {
  node: Node
  readonly channels: Set<ChannelName>
  /**
   * Checks since its last response. A broker that responds is kept, because a list may come from one that lags behind.
   */
  quietChecks: number
}

/** A step that takes this long is held up. The response to a check is used for as long. */
const heldUpMs = 1_000
const intervalMs = 250
const checksUntilQuiet = 2

export class RemovedBrokers {
  readonly #options: RemovedBrokersOptions
  readonly #used = new Map<number, Used>()
  readonly #asking = new Set<number | 'seed'>()
  #responding: { readonly node: Node; readonly listed: number; readonly at: number } | undefined
  #steps = 0
  #checkedAt = Number.NEGATIVE_INFINITY
  #timer: Timer | undefined

  constructor(options: RemovedBrokersOptions) {
    this.#options = options
  }

  trackRequest(node: Node, channel: ChannelName): void {
    const used = this.#used.get(node.id)
    if (used === undefined) this.#used.set(node.id, { node, channels: new Set([channel]), quietChecks: 0 })
    else {
      used.node = node
      used.channels.add(channel)
    }
  }

  trackResponse({ id }: Node): void {
    const used = this.#used.get(id)
    if (used !== undefined) used.quietChecks = 0
  }

  /** Whether the broker has responded to a request since the last check but one. */
  hasJustResponded({ id }: Node): boolean {
    return (this.#used.get(id)?.quietChecks ?? checksUntilQuiet) < checksUntilQuiet
  }

  /**
   * A broker to ask in place of a seed, which may be the frozen one. Undefined unless one has just responded to a
   * check.
   */
  get responding(): Node | undefined {
    const found = this.#responding
    return found !== undefined && this.#options.runtime.monotonicNow() - found.at < heldUpMs ? found.node : undefined
  }

  /**
   * Watches the brokers from the time at which the caller has waited for a second until `step` settles. A caller that
   * repeats quick steps passes the monotonic time of the first as `since`.
   */
  async during<T>(step: Promise<T>, since?: number): Promise<T> {
    const now = this.#options.runtime.monotonicNow()
    const delayMs = Math.max(0, heldUpMs - (now - (since ?? now)), intervalMs - (now - this.#checkedAt))
    if (this.#steps++ === 0) this.#checkIn(delayMs)
    try {
      return await step
    } finally {
      if (--this.#steps === 0) {
        this.#timer?.cancel()
        // The broker may have been removed since the last check, with requests of others still waiting for it.
        if (this.responding !== undefined) void this.#ask(this.responding)
      }
    }
  }

  #checkIn(delayMs: number): void {
    this.#timer = this.#options.runtime.setTimer(delayMs, () => {
      this.#checkedAt = this.#options.runtime.monotonicNow()
      this.#checkIn(intervalMs)
      for (const used of this.#used.values()) {
        used.quietChecks += 1
        void this.#ask(used.node)
      }
      if (this.responding === undefined) void this.#ask('seed')
    })
  }

  async #ask(asked: Node | 'seed'): Promise<void> {
    const key = asked === 'seed' ? asked : asked.id
    if (this.#asking.has(key)) return
    this.#asking.add(key)
    const cluster = this.#options.cluster()
    const { connection, runtime } = cluster
    const request = { api: 'Metadata', topics: [] } as const
    const options = cluster.deadline(1)
    const response =
      asked === 'seed'
        ? askAnyBroker(connection, runtime, request, options)
        : connection.request(asked, 'probe', request, options)
    const { brokers } = await response.catch(() => ({ brokers: [] }))
    this.#asking.delete(key)
    // With ZooKeeper, a broker that has just started lists none.
    if (brokers.length === 0) return
    // A broker that is cut off from the others goes on listing all of them.
    const isBetter = this.responding === undefined || brokers.length <= (this.#responding?.listed ?? 0)
    if (asked !== 'seed' && isBetter)
      this.#responding = { node: asked, listed: brokers.length, at: runtime.monotonicNow() }
    this.#giveUpAllBut(brokers)
  }

  #giveUpAllBut(brokers: readonly Node[]): void {
    for (const [id, { node, channels }] of [...this.#used]) {
      if (this.hasJustResponded(node) || brokers.some((broker) => broker.id === id)) continue
      this.#used.delete(id)
      this.#options.removed(node)
      for (const channel of channels) this.#options.cluster().connection.reset(node, channel)
    }
  }
}
