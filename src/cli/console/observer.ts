/**
 * Observes the cluster for the console, and keeps the `RoleRegistry` up to date.
 *
 * It watches all roles for as long as the console runs, which shows each change at once. It also lists all roles every
 * two seconds while a page is open, and for each request. The list adds what a watch does not report: renewals, the
 * queue, each token's state at its coordinator, the members of fleets, and whether the cluster responds at all.
 */

import { isCoordinationError, thrownMessage } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import { Notifier } from '../../base/notifier.js'
import { type Runtime, sleep } from '../../base/runtime.js'
import type { CoordinationClient } from '../../index.js'
import type { FleetRegistry } from './fleet-registry.js'
import { problemText } from './problem-text.js'
import type { RoleRegistry } from './role-registry.js'

export type ConsoleClient = Pick<CoordinationClient, 'watch' | 'roles' | 'describe' | 'history' | 'health'>

/**
 * Whether the cluster responds; `starting` until the first response, and again after a time without viewers. With
 * `no-topic` it responds, but lacks the coordination topic.
 */
export interface ClusterView {
  readonly state: 'starting' | 'reachable' | 'away' | 'no-topic'
  /**
   * When the cluster last responded to a list, in ms since 1970. Before the first response, when the console started.
   */
  readonly heardAt: number
  /** Why it is away, or which topic it lacks. */
  readonly problem?: string
}

const listIntervalMs = 2_000
const longestListMs = 10_000
/** A healthy cluster returns a list of a thousand roles in much less time. */
const silenceMs = 4_000
const watchAgainMs = 5_000

function isMissingTopic(error: unknown): error is { readonly topic: string } {
  return isCoordinationError(error, 'TOPIC') && error.setting === 'existence'
}

export class ConsoleObserver {
  readonly #client: ConsoleClient
  readonly #registry: RoleRegistry
  readonly #fleets: FleetRegistry
  readonly #runtime: Runtime
  readonly #signal: AbortSignal
  readonly #clusterChanged: () => void
  #cluster: ClusterView
  #watchProblem: string | undefined
  #listing: Promise<void> | undefined
  #listedAt = Number.NEGATIVE_INFINITY
  #openPages = 0
  readonly #pageOpened = new Notifier()

  constructor(
    client: ConsoleClient,
    registry: RoleRegistry,
    fleets: FleetRegistry,
    options: { readonly runtime: Runtime; readonly signal: AbortSignal; readonly clusterChanged: () => void },
  ) {
    this.#client = client
    this.#registry = registry
    this.#fleets = fleets
    this.#runtime = options.runtime
    this.#signal = options.signal
    this.#clusterChanged = options.clusterChanged
    this.#cluster = { state: 'starting', heardAt: this.#runtime.wallNow() }
  }

  get cluster(): ClusterView {
    return this.#cluster
  }

  /** Observes until the signal aborts or the client is closed. Calls `polled` after each list for an open page. */
  async run(polled: () => void): Promise<void> {
    await Promise.race([this.#watchForEver(), this.#listForEver(polled)])
  }

  /** A page is open until the returned function is called. */
  pageOpened(): () => void {
    this.#openPages += 1
    const isOld = this.#runtime.monotonicNow() - this.#listedAt > silenceMs
    if (isOld && this.#cluster.state === 'reachable') {
      this.#setCluster({ state: 'starting', heardAt: this.#cluster.heardAt })
      this.#registry.outdateExpired()
    }
    this.#pageOpened.notify()
    return () => {
      this.#openPages -= 1
    }
  }

  /** Resolves when the newest list is at most two seconds old, or when listing failed. */
  async refreshed(): Promise<void> {
    if (this.#listing === undefined && this.#runtime.monotonicNow() - this.#listedAt < listIntervalMs) return
    this.#listing ??= this.#list().finally(() => {
      this.#listing = undefined
    })
    await this.#listing
  }

  async #watchForEver(): Promise<void> {
    while (!this.#signal.aborted) {
      try {
        for await (const status of this.#client.watch(undefined, { signal: this.#signal })) {
          this.#watchProblem = undefined
          this.#registry.putWatched(status)
        }
        return
      } catch (error) {
        if (this.#signal.aborted || isCoordinationError(error, 'CLOSED')) return
        // A new topic may stay empty, and then only a list shows that it is there.
        this.#watchProblem = isMissingTopic(error) ? undefined : thrownMessage(error)
        this.#failed(error)
        await this.#pause(watchAgainMs)
      }
    }
  }

  async #listForEver(polled: () => void): Promise<void> {
    while (!this.#signal.aborted) {
      if (this.#openPages === 0) await withSignal(this.#pageOpened.wait(), this.#signal).catch(() => undefined)
      else {
        await this.refreshed()
        polled()
        await this.#pause(listIntervalMs)
      }
    }
  }

  async #list(): Promise<void> {
    const askedAt = this.#runtime.monotonicNow()
    const silence = this.#runtime.setTimer(silenceMs, () => {
      // The cause of an outage that is known already says more.
      if (this.#cluster.state === 'away') this.#registry.outdateExpired()
      else this.#setAway(`no answer for ${silenceMs / 1_000} s`)
    })
    try {
      const statuses = await this.#client.roles({ signal: this.#signal, timeoutMs: longestListMs })
      this.#registry.putListed(statuses, askedAt)
      this.#listedAt = this.#runtime.monotonicNow()
      if (this.#watchProblem === undefined) this.#setCluster({ state: 'reachable', heardAt: this.#runtime.wallNow() })
      silence.cancel()
      await this.#fleets.refresh(this.#registry.statuses(), { signal: this.#signal, timeoutMs: silenceMs })
    } catch (error) {
      if (!this.#signal.aborted) this.#failed(error)
    } finally {
      silence.cancel()
    }
  }

  #failed(error: unknown): void {
    if (!isMissingTopic(error)) this.#setAway(thrownMessage(error))
    else {
      this.#registry.outdateExpired()
      const problem = `there is no topic '${error.topic}'`
      this.#setCluster({ state: 'no-topic', heardAt: this.#cluster.heardAt, problem })
    }
  }

  #setAway(problem: string): void {
    this.#registry.outdateExpired()
    this.#setCluster({ state: 'away', heardAt: this.#cluster.heardAt, problem: problemText(problem) })
  }

  #setCluster(cluster: ClusterView): void {
    this.#cluster = cluster
    this.#clusterChanged()
  }

  async #pause(ms: number): Promise<void> {
    await sleep(this.#runtime, ms, this.#signal).catch(() => undefined)
  }
}
