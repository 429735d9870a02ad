/** Opens the reader of a topic at its first use, for all callers. Only writers make a missing topic. */

import { isCoordinationError } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import { inNoCallersContext } from '../../base/reentrancy.js'
import type { Cluster } from '../../kafka/requests/cluster.js'

export interface LazyTopicOptions<Reader> {
  readonly cluster: Cluster
  topic(): string
  /** Opens the reader. All callers share one call, so it must not depend on one caller's signal or deadline. */
  open(create: boolean): Promise<Reader>
}

export class LazyTopic<Reader> {
  readonly #options: LazyTopicOptions<Reader>
  #opening: { readonly create: boolean; readonly reader: Promise<Reader> } | undefined
  #reader: Reader | undefined

  constructor(options: LazyTopicOptions<Reader>) {
    this.#options = options
  }

  get current(): Reader | undefined {
    return this.#reader
  }

  get isUsed(): boolean {
    return this.#opening !== undefined
  }

  /** Returns the reader, creating the topic if it is missing. @throws the signal's reason, or as `open`. */
  async create(signal: AbortSignal | undefined): Promise<Reader> {
    // An open that `find` began fails if the topic is missing, so let it settle instead of sharing it.
    if (this.#opening?.create === false) await withSignal(Promise.allSettled([this.#opening.reader]), signal)
    return await withSignal(this.#open(true), signal)
  }

  /** Returns the reader, or undefined while the topic is missing. Throws as `create`. */
  async find(signal: AbortSignal | undefined): Promise<Reader | undefined> {
    try {
      if (!this.isUsed && (await withSignal(this.#isMissing(), signal))) return undefined
      return await withSignal(this.#open(false), signal)
    } catch (error) {
      if (isCoordinationError(error, 'TOPIC') && error.setting === 'existence') return undefined
      throw error
    }
  }

  /** A quick check with one metadata request. `open` would retry for two seconds before it reports a missing topic. */
  async #isMissing(): Promise<boolean> {
    const { cluster, topic } = this.#options
    const { metadata } = cluster
    // Ignore a failure here: `open` asks again, and reports any permanent error.
    const lookup = await metadata.fetchMetadata(topic(), cluster.deadline(1)).catch(() => undefined)
    // Metadata does not remember the response of a broker that may not have heard of any topic yet.
    return lookup?.kind === 'absent' && metadata.latestLookup(topic())?.found === 'absent'
  }

  #open(create: boolean): Promise<Reader> {
    this.#opening ??= {
      create,
      // The reader outlives the call that opens it, so it must not inherit that call's trace.
      reader: inNoCallersContext(() => this.#options.open(create)).then(
        (reader) => {
          this.#reader = reader
          return reader
        },
        (error: unknown) => {
          this.#opening = undefined
          throw error
        },
      ),
    }
    return this.#opening.reader
  }
}
