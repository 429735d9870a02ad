/**
 * Runs the feeds of one member. Each is a set of shards that has the name of its topic, and a shard for each partition.
 *
 * The name of a shard does not depend on their number. So a partition has one reader, also while members disagree on
 * that.
 */
import { isCoordinationError, isPermanent, isRetriableTransport } from '../../base/errors.js'
import { linkedSignal, withSignal } from '../../base/linked-signal.js'
import { sleep } from '../../base/runtime.js'
import { thrownText } from '../../base/thrown.js'
import { type Services, Stalls, warnOnce } from '../../client/internals.js'
import { partitionCountOf } from '../../kafka/requests/partition-count.js'
import { LoopBudget, shortSliceMs } from '../durable/turns/loop-budget.js'
import { leftError } from '../member/member.js'
import type { Membership } from '../member/membership.js'
import type { Shard } from '../shards/shard.js'
import { defineSet } from '../shards/shard-set.js'
import type { Shards } from '../shards/shards.js'
import type { Backpressure } from './backpressure.js'
import { DeadLetters } from './dead-letters.js'
import type { FeedPlan } from './options.js'
import { type FeedContext, PartitionFeed } from './partition-feed.js'
import { preparePosition, type StartStep } from './position.js'

const recountEveryMs = 10_000
const retryMs = 1_000
/** Outlasts the pause before a failed shard starts again. */
const failureMs = 30_000

export class Feeds {
  readonly longestWait: undefined
  readonly #member: Membership
  readonly #services: Services
  readonly #shards: Shards
  readonly #backpressure: Backpressure
  readonly #running = new Set<PartitionFeed>()
  readonly #closed = new AbortController()
  readonly #budget: LoopBudget
  readonly #stalls: Stalls
  /** By shard, the last error that a restart is unlikely to cure. It is forgotten when the shard commits a batch. */
  readonly #failures = new Map<string, { readonly text: string; readonly until: number }>()

  constructor(member: Membership, services: Services, shards: Shards, backpressure: Backpressure) {
    this.#member = member
    this.#services = services
    this.#shards = shards
    this.#backpressure = backpressure
    this.#budget = new LoopBudget(services.runtime, member.leaseMs, shortSliceMs)
    this.#stalls = new Stalls({ fleet: member.fleet }, services.runtime, services.diagnostics)
  }

  get problem(): string | undefined {
    const now = this.#services.runtime.monotonicNow()
    for (const { text, until } of this.#failures.values()) if (now < until) return text
    return [...this.#running, this.#stalls, this.#backpressure].find(({ problem }) => problem !== undefined)?.problem
  }

  get notice(): string | undefined {
    return this.#backpressure.notice
  }

  /**
   * Never resolves.
   * @throws as `Shards.lead`; `REFUSED` if a topic does not exist at the start; as `preparePosition`
   */
  async run(plan: FeedPlan, stopped: AbortSignal | undefined): Promise<void> {
    const { topic, deadLetters, read } = plan
    const { signal, unlink } = linkedSignal([stopped, this.#closed.signal])
    try {
      if (deadLetters !== undefined) await this.#count(deadLetters, signal, 'Write')
      const first = await this.#count(topic, signal)
      const context = this.#contextOf(plan)
      const position = {
        ...context,
        groupId: read.groupId,
        count: first,
        stalls: this.#stalls,
        warn: warnOnce(this.#services, { fleet: context.fleet }),
      }
      const adopt = await this.#persist(() => preparePosition(position, signal), signal)
      const ofAdded: FeedContext = { ...context, read: { ...read, from: 'earliest' } }
      const work = (shard: Shard): Promise<void> => this.#work(shard.number < first ? context : ofAdded, shard, adopt)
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
      if (isCoordinationError(error, 'UNAUTHORIZED')) this.#warnOfStop(topic, error)
      if (!isCoordinationError(error, 'CONFIG') || error.option !== 'partitions') throw error
      // A shard has found no partition of its number: a broker is behind, or the topic was created anew.
      await sleep(this.#services.runtime, retryMs, stopped)
      return await this.#count(topic, stopped).catch(() => count)
    } finally {
      outdated.abort()
      unlink()
    }
  }

  /** The member recovers, so the log would not show that a program which ignores the rejection lacks its feed. */
  #warnOfStop(topic: string, error: Error): void {
    const { fleet } = this.#member
    const message = `The feed of '${topic}' into '${fleet}' has stopped for good in this process; call feed() again, or restart the process. ${error.message}`
    this.#services.diagnostics.alert({ fleet, topic, err: error }, message)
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

  #count(topic: string, signal: AbortSignal, operation: 'Read' | 'Write' = 'Read'): Promise<number> {
    const services = this.#services
    return this.#persist(
      () =>
        partitionCountOf(services, topic, Number.POSITIVE_INFINITY, services.cluster.deadline(1, signal), operation),
      signal,
    )
  }

  /** Waits through an outage. */
  async #persist<T>(step: () => Promise<T>, signal: AbortSignal): Promise<T> {
    for (; ; await sleep(this.#services.runtime, retryMs, signal)) {
      try {
        return await withSignal(step(), signal)
      } catch (error) {
        if (!isRetriableTransport(error)) throw error
      }
    }
  }

  #contextOf({ deadLetters, ...plan }: FeedPlan): FeedContext {
    const [services, { fleet }] = [this.#services, this.#member]
    const letters =
      deadLetters === undefined
        ? undefined
        : new DeadLetters(deadLetters, { fleet, topic: plan.topic }, services.diagnostics)
    return { ...plan, services, fleet, letters, backpressure: this.#backpressure, budget: this.#budget }
  }

  async #work(context: FeedContext, shard: Shard, adopt: StartStep): Promise<void> {
    const feed = new PartitionFeed(context, shard)
    const place = `${context.topic}-${shard.number}`
    this.#running.add(feed)
    try {
      await feed.run(await adopt(shard), () => this.#failures.delete(place))
    } catch (error) {
      if (isPermanent(error) && !shard.signal.aborted) {
        const text = `The feed has stopped in ${place}: ${thrownText(error)}`
        this.#failures.set(place, { text, until: this.#services.runtime.monotonicNow() + failureMs })
      }
      throw error
    } finally {
      this.#running.delete(feed)
    }
  }
}
