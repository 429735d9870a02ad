/**
 * Long-polls one broker with one Fetch request at a time, to fill the feeds (buffers) of the partitions that it leads.
 *
 * A feed that is added, or has room again, must wait until the Fetch in flight returns. To keep that wait short,
 * `maxWaitMs` is small just after a feed was added or became full. It grows while neither happens.
 */
import { type Deferred, deferred } from '../../base/deferred.js'
import { withSignal } from '../../base/linked-signal.js'
import type { Services } from '../../client/internals.js'
import type { ApiRequest, Channel, CommittedPartition, Node } from '../../cluster/connection.js'
import { dispositionOf } from '../../cluster/error-table.js'
import { checkAnswer } from '../../cluster/failures.js'
import type { Feed } from './feed.js'
import { oneRequest } from './source.js'

interface Polled {
  readonly feed: Feed
  readonly leaderEpoch: number
  readonly answered: (partition: CommittedPartition) => void
  readonly refusal: Deferred<CommittedPartition>
}

const sizes = { minBytes: 1, maxBytes: 8 * 1024 * 1024, partitionMaxBytes: 1024 * 1024 }
const shortestWaitMs = 2
const longestWaitMs = 500
/** If a new feed would wait longer than this for the Fetch in flight, the connection is reset to cancel it. */
const longestJoinMs = 30

export class BrokerPoll {
  readonly #services: Services
  readonly #node: Node
  readonly #channel: Channel
  // The feeds, in the order in which the next Fetch lists them. The broker fills its answer in that order until it
  // reaches `maxBytes`. A feed that got records moves to the end, so that a busy partition cannot starve the others.
  readonly #polled = new Set<Polled>()
  #changedAt = 0
  #inFlight: { readonly waitsUntil: number; isCancelled: boolean } | undefined
  #isRunning = false

  constructor(services: Services, node: Node, channel: Channel) {
    this.#services = services
    this.#node = node
    this.#channel = channel
  }

  /**
   * Keeps fetching into the feed until the broker reports an error or a truncated log for it. Resolves with that
   * answer.
   *
   * @throws the abort reason of `feed.source.signal`; the error of a failed Fetch request.
   */
  async fill(feed: Feed, leaderEpoch: number, answered: Polled['answered']): Promise<CommittedPartition> {
    const polled = { feed, leaderEpoch, answered, refusal: deferred<CommittedPartition>() }
    this.#polled.add(polled)
    this.#changedAt = this.#services.runtime.monotonicNow()
    if (this.#inFlight?.isCancelled === false && this.#inFlight.waitsUntil > this.#changedAt + longestJoinMs) {
      this.#inFlight.isCancelled = true
      this.#services.connection.reset(this.#node, this.#channel)
    }
    feed.onRoom = () => void this.#run()
    void this.#run()
    try {
      return await withSignal(polled.refusal.promise, feed.source.signal)
    } finally {
      this.#polled.delete(polled)
    }
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    // Yield, so that feeds added in the same tick share the first request.
    await Promise.resolve()
    for (let wanted = this.#wanted(); wanted.size > 0; wanted = this.#wanted()) await this.#fetch(wanted)
    this.#isRunning = false
  }

  /** Selects the feeds for the next Fetch. A Fetch names a partition once, so feeds of one partition take turns. */
  #wanted(): ReadonlyMap<string, Polled> {
    const wanted = new Map<string, Polled>()
    for (const polled of [...this.#polled]) {
      if (polled.feed.isFull) continue
      const key = keyOf(polled.feed.source.topic, polled.feed.source.partition)
      const twin = wanted.get(key)
      if (twin === undefined) wanted.set(key, polled)
      else this.#moveToEnd(twin)
    }
    return wanted
  }

  async #fetch(wanted: ReadonlyMap<string, Polled>): Promise<void> {
    const { connection, runtime } = this.#services
    const now = runtime.monotonicNow()
    const maxWaitMs = Math.min(Math.max(Math.round((now - this.#changedAt) / 2), shortestWaitMs), longestWaitMs)
    const inFlight = { waitsUntil: now + maxWaitMs, isCancelled: false }
    this.#inFlight = inFlight
    try {
      const request = { api: 'FetchCommitted', ...sizes, maxWaitMs, topics: topicsOf(wanted.values()) } as const
      const expiresAt = oneRequest(this.#services).expiresAt + maxWaitMs
      const { errorCode, topics } = await connection.request(this.#node, this.#channel, request, { expiresAt })
      checkAnswer('Fetch', errorCode, { operation: 'Read', resource: `broker ${this.#node.id}` })
      for (const { topic, partitions } of topics) {
        for (const answer of partitions) this.#deliver(wanted.get(keyOf(topic, answer.partition)), answer)
      }
    } catch (error) {
      if (inFlight.isCancelled) return
      for (const polled of wanted.values()) if (this.#polled.delete(polled)) polled.refusal.reject(error)
    } finally {
      this.#inFlight = undefined
    }
  }

  #deliver(polled: Polled | undefined, answer: CommittedPartition): void {
    if (polled === undefined || !this.#polled.has(polled)) return
    if (dispositionOf('Fetch', answer.errorCode) !== 'ok' || answer.divergingEpoch !== undefined) {
      this.#polled.delete(polled)
      polled.refusal.resolve(answer)
      return
    }
    polled.feed.add(answer)
    polled.answered(answer)
    if (answer.batches.length > 0) this.#moveToEnd(polled)
    if (polled.feed.isFull) this.#changedAt = this.#services.runtime.monotonicNow()
  }

  #moveToEnd(polled: Polled): void {
    this.#polled.delete(polled)
    this.#polled.add(polled)
  }
}

function keyOf(topic: string, partition: number): string {
  return `${topic} ${partition}`
}

/** Groups only adjacent feeds by topic. Merging all feeds of a topic would change the order that the broker serves. */
function topicsOf(wanted: Iterable<Polled>): ApiRequest<'FetchCommitted'>['topics'] {
  const topics: { topic: string; partitions: ApiRequest<'Fetch'>['partitions'][number][] }[] = []
  for (const { feed, leaderEpoch } of wanted) {
    const { topic, partition } = feed.source
    if (topics.at(-1)?.topic !== topic) topics.push({ topic, partitions: [] })
    topics.at(-1)?.partitions.push({ partition, currentLeaderEpoch: leaderEpoch, ...feed.fetchFrom })
  }
  return topics
}
