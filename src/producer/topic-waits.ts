/**
 * Waits for topics that may have been made just now. They run beside the lane, so that they hold up no renewal.
 *
 * A missing topic is believed only after `metadataLagMs`, which can be longer than a lease.
 */
import { coordinationError, isCoordinationError } from '../base/errors.js'
import { withSignal } from '../base/linked-signal.js'
import { type Runtime, sleep } from '../base/runtime.js'
import { withinTime } from '../kafka/requests/deadline.js'
import { type Metadata, metadataLagMs } from '../kafka/requests/metadata.js'
import { askPartitionCount, missingTopicError, partitionCountOf } from '../kafka/requests/partition-count.js'

/** Thrown in place of a partition count that is not known yet. */
export class TopicWait extends Error {
  /** Never rejects. */
  readonly ended: Promise<void>
  isOver = false
  failure: { readonly error: unknown } | undefined

  constructor(topic: string, found: Promise<unknown>) {
    super(`Topic '${topic}' was not found in time`)
    this.ended = found
      .catch((error: unknown) => {
        this.failure = { error }
      })
      .then(() => {
        this.isOver = true
      })
  }
}

export interface TopicWaitsOptions {
  readonly metadata: Metadata
  readonly runtime: Runtime
  readonly requestTimeoutMs: number
  readonly notesTopic: string
  /** Makes the notes topic if it is missing. */
  openNotes(): Promise<unknown>
  /** Aborts when the term has ended. */
  readonly signal: AbortSignal
  /** Called after each wait. */
  ended(): void
}

const shortestPauseMs = 20

export class TopicWaits {
  readonly #options: TopicWaitsOptions
  readonly #pending = new Map<string, TopicWait>()
  #areNotesOpen = false

  constructor(options: TopicWaitsOptions) {
    this.#options = options
  }

  /** The topic's partition count, if it is known without a request or a wait. */
  knownPartitionCount(topic: string): number | undefined {
    const mustWait = this.#pending.has(topic) || (topic === this.#options.notesTopic && !this.#areNotesOpen)
    return mustWait ? undefined : this.#options.metadata.knownPartitionCount(topic, 0)
  }

  /**
   * The topic's partition count, by one request at most.
   *
   * @throws a `TopicWait`; `REFUSED`.
   */
  async partitionCount(topic: string, atLeast: number, expiresAt: number): Promise<number> {
    const pending = this.#pending.get(topic)
    if (pending !== undefined) throw pending
    if (topic === this.#options.notesTopic && !this.#areNotesOpen) throw this.#wait(topic, () => this.#openNotes())
    try {
      return await askPartitionCount(this.#options.metadata, topic, atLeast, { expiresAt })
    } catch (error) {
      throw isCoordinationError(error) ? error : this.#wait(topic, () => this.#find(topic, atLeast))
    }
  }

  /**
   * The outcome of `count` for a caller that cannot leave the lane. It waits until the monotonic instant `until`, and
   * then believes the last answer.
   */
  async within(topic: string, until: number, count: () => Promise<number>): Promise<number> {
    const { runtime, metadata, notesTopic } = this.#options
    try {
      return await count()
    } catch (wait) {
      if (!(wait instanceof TopicWait)) throw wait
      await withinTime(runtime, wait.ended, { expiresAt: until }).catch(() => {
        if (topic !== notesTopic && metadata.latestLookup(topic)?.found === 'absent') throw missingTopicError(topic)
        throw coordinationError('TRANSPORT', wait.message, { retriable: true })
      })
      if (wait.failure !== undefined) throw wait.failure.error
      return await this.within(topic, until, count)
    }
  }

  /**
   * The wait before a call runs again whose topic a coordinator does not know, because a coordinator may hear of a new
   * topic later than other brokers. Undefined when the refusal is believed. `since` is when the call was first refused.
   */
  afterRefusal(
    topic: string,
    since: number = this.#options.runtime.monotonicNow(),
  ): { wait: TopicWait; since: number } | undefined {
    const { runtime, metadata, requestTimeoutMs, signal } = this.#options
    const now = runtime.monotonicNow()
    const waitedMs = now - since
    if (waitedMs >= metadataLagMs) return undefined
    const wait = this.#wait(topic, async () => {
      // The answer replaces the known count of a topic that was deleted.
      await metadata.fetchMetadata(topic, { expiresAt: now + requestTimeoutMs }).catch(() => undefined)
      await this.#find(topic, 0)
      await sleep(runtime, Math.min(Math.max(shortestPauseMs, waitedMs), metadataLagMs - waitedMs), signal)
    })
    return { wait, since }
  }

  #wait(topic: string, find: () => Promise<unknown>): TopicWait {
    const pending = this.#pending.get(topic)
    if (pending !== undefined) return pending
    const found = withSignal(find(), this.#options.signal).finally(() => this.#pending.delete(topic))
    const wait = new TopicWait(topic, found)
    this.#pending.set(topic, wait)
    void wait.ended.then(() => this.#options.ended())
    return wait
  }

  #find(topic: string, atLeast: number): Promise<number> {
    const { runtime, requestTimeoutMs, signal } = this.#options
    const expiresAt = runtime.monotonicNow() + Math.max(requestTimeoutMs, 2 * metadataLagMs)
    return partitionCountOf(this.#options, topic, atLeast, { expiresAt, signal })
  }

  async #openNotes(): Promise<void> {
    await this.#options.openNotes()
    this.#areNotesOpen = true
  }
}
