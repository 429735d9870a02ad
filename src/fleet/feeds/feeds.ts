/**
 * Runs the feeds of one member. Each is a set of shards that has the name of its topic, and a shard for each partition.
 *
 * The name of a shard does not depend on their number. So a partition has one reader, also while members disagree on that.
 */
import { isCoordinationError } from '../../base/errors.js'
import { linkedSignal, withSignal } from '../../base/linked-signal.js'
import { sleep } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import { partitionCountOf } from '../../kafka/requests/partition-count.js'
import { leftError } from '../member/member.js'
import type { Membership } from '../member/membership.js'
import type { Shard } from '../shards/shard.js'
import { defineSet } from '../shards/shard-set.js'
import type { Shards } from '../shards/shards.js'
import { Backpressure } from './backpressure.js'
import type { FeedPlan } from './options.js'
import { PartitionFeed } from './partition-feed.js'

const recountEveryMs = 10_000
const retryMs = 1_000

export class Feeds {
  readonly longestWait: undefined
  readonly #member: Membership
  readonly #services: Services
  readonly #shards: Shards
  readonly #backpressure: Backpressure
  readonly #running = new Set<PartitionFeed>()
  readonly #closed = new AbortController()

  constructor(member: Membership, services: Services, shards: Shards, maxDue: number) {
    this.#member = member
    this.#services = services
    this.#shards = shards
    this.#backpressure = new Backpressure(member, services, maxDue)
  }

  get problem(): string | undefined {
    return [...this.#running].find(({ problem }) => problem !== undefined)?.problem ?? this.#backpressure.problem
  }

  get notice(): string | undefined {
    return this.#backpressure.notice
  }

  /** Never resolves. @throws as `Shards.lead`; `REFUSED` if a topic does not exist at the start */
  async run(plan: FeedPlan, stopped: AbortSignal | undefined): Promise<void> {
    const { topic, deadLetters, read } = plan
    const { signal, unlink } = linkedSignal([stopped, this.#closed.signal])
    try {
      if (deadLetters !== undefined) await this.#count(deadLetters, signal, 'Write')
      const first = await this.#count(topic, signal)
      const ofAdded: FeedPlan = { ...plan, read: { ...read, from: 'earliest' } }
      const work = (shard: Shard): Promise<void> => this.#work(shard.number < first ? plan : ofAdded, shard)
      for (let count = first; ; ) count = await this.#lead(topic, count, work, signal)
    } finally {
      unlink()
    }
  }

  /** `Shards` hands the partitions over. */
  endAll(): Promise<void> {
    return Promise.resolve()
  }

  close(): void {
    this.#closed.abort(leftError(this.#member.fleet))
  }

  /** Leads the set until the topic has another number of partitions, and resolves with that. */
  async #lead(
    topic: string,
    count: number,
    work: (shard: Shard) => Promise<void>,
    stopped: AbortSignal,
  ): Promise<number> {
    stopped.throwIfAborted()
    const set = defineSet(this.#member.fleet, topic, count, work, true)
    const outdated = new AbortController()
    const { signal, unlink } = linkedSignal([stopped, outdated.signal])
    const next = this.#nextCount(topic, count, signal)
    next.then(() => outdated.abort()).catch(() => undefined)
    try {
      await this.#shards.lead(set, signal).catch((error: unknown) => {
        if (!outdated.signal.aborted || error !== outdated.signal.reason) throw error
      })
      return await next
    } catch (error) {
      if (!isCoordinationError(error, 'CONFIG') || error.option !== 'partitions') throw error
      // A shard has found no partition of its number: a broker is behind, or the topic was created anew.
      await sleep(this.#services.runtime, retryMs, stopped)
      return await this.#count(topic, stopped).catch(() => count)
    } finally {
      outdated.abort()
      unlink()
    }
  }

  /** @throws the signal's reason */
  async #nextCount(topic: string, known: number, signal: AbortSignal): Promise<number> {
    for (;;) {
      await sleep(this.#services.runtime, recountEveryMs, signal)
      // The first batch after a quiet time must not meet old figures.
      this.#backpressure.refresh()
      // The shards report a topic that cannot be read.
      const count = await this.#count(topic, signal).catch(() => known)
      if (count !== known) return count
    }
  }

  /** Waits through an outage. */
  async #count(topic: string, signal: AbortSignal, operation: 'Read' | 'Write' = 'Read'): Promise<number> {
    const services = this.#services
    for (; ; await sleep(services.runtime, retryMs, signal)) {
      const deadline = services.cluster.deadline(1, signal)
      try {
        return await withSignal(
          partitionCountOf(services, topic, Number.POSITIVE_INFINITY, deadline, operation),
          signal,
        )
      } catch (error) {
        if (!isCoordinationError(error, 'TRANSPORT') || !error.retriable) throw error
      }
    }
  }

  async #work(plan: FeedPlan, shard: Shard): Promise<void> {
    const context = { ...plan, services: this.#services, fleet: this.#member.fleet, backpressure: this.#backpressure }
    const feed = new PartitionFeed(context, shard)
    this.#running.add(feed)
    await feed.run().finally(() => this.#running.delete(feed))
  }
}
