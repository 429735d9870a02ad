/**
 * Checks that a topic is still the one that was read: that it exists, was not made again, and has no more partitions
 * than before.
 *
 * Offsets, and so terms, are comparable only while that holds. Each Metadata response counts, whoever asked for it;
 * without one, the check asks every 10 s. A change is reported once responses have shown it for 2 s.
 */
import { isCoordinationError } from '../../base/errors.js'
import type { Timer } from '../../base/runtime.js'
import type { MetadataTopic } from '../../kafka/requests/api-table.js'
import { atLeader, readingOf } from '../../kafka/requests/at-leader.js'
import type { Cluster } from '../../kafka/requests/cluster.js'
import { RequestFailure } from '../../kafka/requests/connection.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import { OperatingFailure } from '../../kafka/requests/failures.js'
import { metadataLagMs, type TopicIdentity } from '../../kafka/requests/metadata.js'
import { retryRequest } from '../../kafka/requests/retry.js'

/** A fact of the topic that is not what it was. */
export interface TopicChange {
  readonly setting: string
  readonly found: string
  readonly wanted: string
}

export interface TopicIdentityOptions {
  readonly topic: string
  /** What the topic was when it was first checked. */
  readonly identity: TopicIdentity
  /** Gets the topic from each of the periodic checks that finds it. */
  readonly checked?: (found: MetadataTopic) => void
}

/** How often the topic is asked for. */
const checkMs = 10_000

export class TopicIdentityCheck {
  readonly #cluster: Cluster
  readonly #options: TopicIdentityOptions
  readonly #changed: (change: TopicChange) => void
  #timer: Timer | undefined
  #isStopped = false
  /** When the first of the responses that show the change without a break was asked for, in monotonic ms. */
  #changedSince: number | undefined

  /** `changed` is called at most once, and ends the watch. */
  constructor(cluster: Cluster, options: TopicIdentityOptions, changed: (change: TopicChange) => void) {
    this.#cluster = cluster
    this.#options = options
    this.#changed = changed
  }

  /** Starts the checks; a second call does nothing. */
  start(): void {
    if (!this.#isStopped) this.#timer ??= this.#checkIn(checkMs)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Whether the newest response shows the same topic. Reports a change that has lasted. */
  isSame(): boolean {
    const { metadata } = this.#cluster
    const { topic, identity } = this.#options
    const lookup = metadata.latestLookup(topic)
    const change = lookup === undefined ? undefined : changeOf(identity, lookup.found)
    if (lookup === undefined || change === undefined) {
      this.#changedSince = undefined
      return true
    }
    this.#changedSince ??= lookup.askedAt
    // Measured between responses, not by the clock: a stale response proves no more when no other follows it.
    if (lookup.askedAt - this.#changedSince >= metadataLagMs && !this.#isStopped) {
      this.stop()
      this.#changed(change)
    }
    return false
  }

  /**
   * Resolves when the partition's leader, asked after this call, shows the topic's id. Requests name a topic without
   * its id, so nothing else proves that they reached the log that was read. Without topic ids it proves nothing.
   *
   * @throws the reason of `stopped` or of the deadline's signal; `TRANSPORT` at the deadline.
   */
  async confirm(partition: number, deadline: Deadline, stopped: AbortSignal): Promise<void> {
    const { connection, metadata, runtime } = this.#cluster
    const { topic, identity } = this.#options
    if (identity.topicId === undefined) return
    await retryRequest(runtime, readingOf({ topic }), deadline, async () => {
      // The responses of earlier attempts count towards the report of a change, which aborts `stopped`.
      this.isSame()
      stopped.throwIfAborted()
      const { topics } = await atLeader(this.#cluster, { topic, partition }, deadline, ({ node }, options) =>
        connection.request(node, 'work', { api: 'Metadata', topics: [topic] }, options),
      )
      if (topics.some(({ errorCode, topicId = identity.topicId }) => errorCode === 0 && topicId === identity.topicId))
        return
      metadata.forget(topic, partition)
      throw new OperatingFailure(`the leader of partition ${partition} does not show the topic id ${identity.topicId}`)
    })
  }

  #checkIn(delayMs: number): Timer {
    return this.#cluster.runtime.setTimer(delayMs, () => void this.#check())
  }

  async #check(): Promise<void> {
    try {
      const lookup = await this.#cluster.metadata.fetchMetadata(this.#options.topic, this.#cluster.deadline(1))
      if (lookup.kind === 'found' && !this.#isStopped) this.#options.checked?.(lookup.topic)
    } catch (error) {
      // A failed lookup does not count as a change. The tailer reports errors of the cluster.
      if (!(error instanceof RequestFailure) && !isCoordinationError(error)) throw error
    }
    const isSame = this.isSame()
    if (!this.#isStopped) this.#timer = this.#checkIn(isSame ? checkMs : metadataLagMs)
  }
}

/** Fewer partitions than before, or no topic id, come from a broker that lags behind: no change. */
function changeOf(known: TopicIdentity, found: TopicIdentity | 'absent'): TopicChange | undefined {
  if (found === 'absent') return { setting: 'existence', found: 'missing', wanted: 'present' }
  const { topicId, partitionCount } = found
  if (known.topicId !== undefined && topicId !== undefined && topicId !== known.topicId) {
    return { setting: 'topic id', found: topicId, wanted: known.topicId }
  }
  if (partitionCount > known.partitionCount) {
    return { setting: 'partitions', found: String(partitionCount), wanted: String(known.partitionCount) }
  }
  return undefined
}
