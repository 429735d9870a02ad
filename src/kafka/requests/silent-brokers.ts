/**
 * Finds a broker that the cluster still lists and that does not respond: it has crashed, and the controller has not
 * noticed yet. Until it does, markers wait for that broker, and a healthy transaction looks like a wedged one.
 */
import { askAnyBroker } from './any-broker.js'
import type { Node } from './api-table.js'
import type { Cluster } from './cluster.js'

/** The brokers are asked at most this often, and a broker that takes longer counts as silent. */
const intervalMs = 1_000

export class SilentBrokers {
  readonly #cluster: Cluster
  /** The ids of the brokers whose probe is in flight. */
  readonly #asked = new Set<number>()
  #probedAt = Number.NEGATIVE_INFINITY
  #last: { readonly node: Node; readonly at: number } | undefined

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** A listed broker that was silent at the monotonic `instant` or later. Starts a probe, which later calls see. */
  since(instant: number): Node | undefined {
    const now = this.#cluster.runtime.monotonicNow()
    if (now - this.#probedAt >= intervalMs) {
      this.#probedAt = now
      this.#probe().catch(() => undefined)
    }
    return this.#last !== undefined && this.#last.at >= instant ? this.#last.node : undefined
  }

  async #probe(): Promise<void> {
    const { connection, runtime } = this.#cluster
    const options = this.#cluster.deadline(1)
    const { brokers } = await askAnyBroker(connection, runtime, { api: 'Metadata', topics: [] }, options)
    const at = runtime.monotonicNow()
    for (const node of brokers) {
      if (this.#asked.has(node.id)) {
        this.#last = { node, at }
        continue
      }
      this.#asked.add(node.id)
      void connection
        .request(node, 'work', { api: 'ApiVersions' }, this.#cluster.deadline(1))
        .catch(() => {
          this.#last = { node, at: Math.max(at, this.#last?.at ?? at) }
        })
        .finally(() => this.#asked.delete(node.id))
    }
  }
}
