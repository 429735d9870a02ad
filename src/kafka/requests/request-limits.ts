/**
 * Finds out by trial whether a broker takes no request of a certain size, and remembers that for a while.
 *
 * A broker closes the connection for a request above `socket.request.max.bytes`, and a proxy may swallow one. An outage
 * looks the same. So a size is blamed only if padding of that size repeatedly gets no response, while the small
 * requests before and after it get one. A trial names a partition that no topic has, so it appends nothing, and depends
 * on no disk or replica.
 */
import type { Runtime } from '../../base/runtime.js'
import type { Node } from './api-table.js'
import { type ClusterConnection, RequestFailure, type RequestFailureKind } from './connection.js'

/** A Produce that was written and got no response. */
export interface LostRequest {
  readonly topic: string
  readonly bytes: number
  /** The size of a request with only its largest batch. */
  readonly largestBytes: number
  /** How long a response to it may take. */
  readonly timeoutMs: number
}

interface Limit {
  readonly lost: LostRequest
  /** A request of this size got no response. */
  readonly bytes: number
  readonly triedAt: number
}

/** No working broker has a lower limit. */
const leastLimitBytes = 16 * 1024
/** A limit that is still in use is tried again after this time, because an operator may have raised it. */
const freshMs = 15_000
/**
 * Longer than the pauses of a message that is retried, so that its limit is confirmed and never has to be found again.
 */
const memoryMs = 60_000
/** A trial writes to this partition, which no topic has. */
export const missingPartition: number = 2 ** 31 - 1
/** Stands for the transactional id, which a trial lacks. */
const headerBytes = 256

export class RequestLimits {
  readonly #connection: ClusterConnection
  readonly #runtime: Runtime
  /** By the id of the broker. */
  readonly #limits = new Map<number, Limit>()
  readonly #onTrial = new Set<number>()

  constructor(connection: ClusterConnection, runtime: Runtime) {
    this.#connection = connection
    this.#runtime = runtime
  }

  /** The size from which the broker is known to take no request. */
  of(node: Node): number | undefined {
    const limit = this.#limits.get(node.id)
    if (limit === undefined) return undefined
    if (this.#runtime.monotonicNow() - limit.triedAt < memoryMs || this.#onTrial.has(node.id)) return limit.bytes
    this.#limits.delete(node.id)
    return undefined
  }

  /** Called when the limit has changed or prevented a request. */
  trackUse(node: Node): void {
    const limit = this.#limits.get(node.id)
    if (limit === undefined || this.#runtime.monotonicNow() - limit.triedAt < freshMs) return
    this.#inBackground(node, async () => {
      const isTooLarge = await this.#isTooLarge(node, limit.bytes, limit.lost)
      if (isTooLarge === true) this.#limits.set(node.id, { ...limit, triedAt: this.#runtime.monotonicNow() })
      else this.#limits.delete(node.id)
    })
  }

  /** Begins a trial. The caller does not wait for it, because after an outage a retry must not be late. */
  suspect(node: Node, lost: LostRequest): void {
    if (lost.bytes < leastLimitBytes) return
    // A write that is retried may be a little smaller the next time, and must not cost a term again.
    const belowLargest = Math.floor((lost.largestBytes * 15) / 16)
    const sizes = belowLargest > lost.bytes / 2 ? [belowLargest, lost.bytes] : [lost.bytes]
    this.#inBackground(node, async () => {
      for (const bytes of sizes) {
        if (bytes >= (this.of(node) ?? Number.POSITIVE_INFINITY)) return
        const isTooLarge = await this.#isTooLarge(node, bytes, lost)
        if (isTooLarge === true) this.#limits.set(node.id, { lost, bytes, triedAt: this.#runtime.monotonicNow() })
        if (isTooLarge !== false) return
      }
    })
  }

  /** One trial for each broker at a time, because a trial closes the connection that the other would use. */
  #inBackground({ id }: Node, trial: () => Promise<void>): void {
    if (this.#onTrial.has(id)) return
    this.#onTrial.add(id)
    // A trial rejects only when the client has closed.
    void trial()
      .catch(() => undefined)
      .finally(() => this.#onTrial.delete(id))
  }

  /** Undefined if the trial proves nothing, as in an outage. */
  async #isTooLarge(node: Node, bytes: number, lost: LostRequest): Promise<boolean | undefined> {
    // A closed connection is seen at once, so more of them can be afforded than of timeouts.
    for (let evidence = 0; ; ) {
      if ((await this.#send(node, 0, lost)) !== 'responded') return undefined
      if (evidence >= 4) return true
      const outcome = await this.#send(node, bytes + headerBytes, lost)
      if (outcome === 'responded') return false
      if (outcome !== 'closed' && outcome !== 'timeout') return undefined
      evidence += outcome === 'closed' ? 1 : 2
    }
  }

  async #send(
    node: Node,
    bytes: number,
    { topic, timeoutMs }: LostRequest,
  ): Promise<'responded' | 'unsent' | RequestFailureKind> {
    const records = [{ key: null, value: new Uint8Array(bytes), headers: [], timestamp: 0n }]
    const batch = { producerId: -1n, producerEpoch: -1, baseSequence: -1, transactional: false, records }
    const topics = [{ topic, partitions: [{ partition: missingPartition, batch }] }]
    const request = { api: 'Produce', transactionalId: null, timeoutMs: Math.ceil(timeoutMs), topics } as const
    try {
      await this.#connection.request(node, 'trial', request, { expiresAt: this.#runtime.monotonicNow() + timeoutMs })
      return 'responded'
    } catch (error) {
      if (!(error instanceof RequestFailure)) throw error
      return error.written ? error.kind : 'unsent'
    }
  }
}
