/** Opens the reader of a topic at its first use, for all callers. Only writers make a missing topic. */

import { isCoordinationError } from '../base/errors.js'
import { withSignal } from '../base/linked-signal.js'
import type { ClusterAccess } from '../cluster/metadata.js'

export interface LazyTopicOptions<Reader> extends Omit<ClusterAccess, 'connection'> {
  topic(): string
  /** All callers share this call, so it must not depend on a caller's signal or deadline. */
  open(create: boolean): Promise<Reader>
}

export class LazyTopic<Reader> {
  readonly #options: LazyTopicOptions<Reader>
  #opening: { readonly create: boolean; readonly reader: Promise<Reader> } | undefined
  #reader: Reader | undefined

  constructor(options: LazyTopicOptions<Reader>) {
    this.#options = options
  }

  /** The reader, once it is open. */
  get current(): Reader | undefined {
    return this.#reader
  }

  /** Whether the reader is open or being opened. */
  get isUsed(): boolean {
    return this.#opening !== undefined
  }

  /** The reader for a writer. @throws the signal's reason, or as `open`. */
  async create(signal: AbortSignal | undefined): Promise<Reader> {
    // An observer's opening fails if the topic is missing.
    if (this.#opening?.create === false) await withSignal(Promise.allSettled([this.#opening.reader]), signal)
    return await withSignal(this.#open(true), signal)
  }

  /** The reader for an observer; undefined while the topic is missing. Throws as `create`. */
  async find(signal: AbortSignal | undefined): Promise<Reader | undefined> {
    try {
      if (!this.isUsed && (await withSignal(this.#isMissing(), signal))) return undefined
      return await withSignal(this.#open(false), signal)
    } catch (error) {
      if (isCoordinationError(error, 'TOPIC') && error.setting === 'existence') return undefined
      throw error
    }
  }

  /** Believes a single answer. Opening would wait for two seconds before it calls the topic missing. */
  async #isMissing(): Promise<boolean> {
    const { metadata, runtime, requestTimeoutMs, topic } = this.#options
    const expiresAt = runtime.monotonicNow() + requestTimeoutMs
    // After a failure the opening asks again, and reports a permanent error.
    const lookup = await metadata.fetchMetadata(topic(), { expiresAt }).catch(() => undefined)
    return lookup?.kind === 'absent'
  }

  #open(create: boolean): Promise<Reader> {
    this.#opening ??= {
      create,
      reader: this.#options.open(create).then(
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
