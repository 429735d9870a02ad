/**
 * Notices that Kafka does not respond to the Fetches of a partition that this member serves.
 *
 * Nothing else would: the lease is renewed, the index looks current, and new messages just do not appear in it.
 */
import type { Runtime } from '../../base/runtime.js'
import { longPollMs } from '../../client/internals.js'
import type { StateStore } from '../durable/state-store.js'

export class StateSilence {
  readonly #runtime: Runtime
  readonly #store: Pick<StateStore, 'topic' | 'lastAnswerAt'>
  readonly #longestMs: number
  /** Since when each partition is served, in monotonic ms. */
  readonly #servedSince = new Map<number, number>()
  #isReported = false

  constructor(runtime: Runtime, store: Pick<StateStore, 'topic' | 'lastAnswerAt'>, leaseMs: number) {
    this.#runtime = runtime
    this.#store = store
    // An idle partition responds only once in a long poll, and a poll begins anew when a partition is added to it.
    this.#longestMs = Math.max((2 * leaseMs) / 3, 2 * longPollMs)
  }

  get problem(): string | undefined {
    const now = this.#runtime.monotonicNow()
    for (const [partition, since] of this.#servedSince) {
      const silentMs = now - Math.max(since, this.#store.lastAnswerAt(partition) ?? since)
      if (silentMs <= this.#longestMs) continue
      return `No Fetch of ${this.#store.topic}-${partition} has succeeded for ${Math.round(silentMs)} ms, so this member sees no new messages there, and loads of state may fail; check the partition's leader and the network to it, or drain this member`
    }
    return undefined
  }

  watch(partition: number): void {
    this.#servedSince.set(partition, this.#runtime.monotonicNow())
  }

  unwatch(partition: number): void {
    this.#servedSince.delete(partition)
  }

  /** Returns the problem once for each silence. */
  takeNews(): string | undefined {
    const { problem } = this
    const isNews = !this.#isReported
    this.#isReported = problem !== undefined
    return isNews ? problem : undefined
  }
}
