/** Builds and reports the dead letters of one feed in one process. */

import { failureText } from '../../base/thrown.js'
import { storedFailureOf } from '../../format/fleet/attempts.js'
import type { GuardedRecord } from '../../index.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import type { FedRecord } from './options.js'

export interface BadRecord {
  readonly record: FedRecord
  readonly error: unknown
}

/**
 * `keyed` is `whole`, with the origin as the key of a record that has none. `short` has only the origin and the error.
 */
export type LetterForm = 'whole' | 'keyed' | 'short'

/** With our headers, a record of this size still fits Kafka's default limit. */
const maxCopiedBytes = 1_000_000

export class DeadLetters {
  /** A compacted topic refuses a record without a key, and each refusal aborts a transaction. */
  usualForm: LetterForm = 'whole'
  readonly #topic: string
  readonly #feed: { readonly fleet: string; readonly topic: string }
  readonly #diagnostics: Diagnostics
  #count = 0

  constructor(topic: string, feed: { readonly fleet: string; readonly topic: string }, diagnostics: Diagnostics) {
    this.#topic = topic
    this.#feed = feed
    this.#diagnostics = diagnostics
    // An alert on the counter's increase sees the first letter only if it has seen 0.
    this.#measure(0)
  }

  letterOf({ record, error }: BadRecord, form: LetterForm = this.usualForm): GuardedRecord {
    const { topic, partition, offset, key, value, headers } = record
    const failure = storedFailureOf(error)
    // A letter that was fed again must not keep the reason of its earlier error.
    const { 'mandate-reason': _earlier, ...kept } = headers
    const origin = {
      'mandate-origin-topic': topic,
      'mandate-origin-partition': String(partition),
      'mandate-origin-offset': offset,
      'mandate-error': failure.error,
      ...(failure.reason && { 'mandate-reason': failure.reason }),
    }
    const ownKey = form === 'whole' ? null : `${topic}-${partition}@${offset}`
    const bytes = [key, value, ...Object.entries(headers).flat(2)].reduce((sum, part) => sum + (part?.length ?? 0), 0)
    const letter =
      form === 'short' || bytes > maxCopiedBytes
        ? { key: ownKey, value: '', headers: { ...origin, 'mandate-omitted-bytes': String(bytes) } }
        : { key: key ?? ownKey, value, headers: { ...kept, ...origin } }
    return { topic: this.#topic, messages: [letter] }
  }

  reportWritten({ record: { topic, partition, offset }, error }: BadRecord): void {
    this.#measure(1)
    if (!Number.isInteger(Math.log2(++this.#count))) return
    const message = `The record at offset ${offset} of ${topic}-${partition} went to '${this.#topic}', as dead letter ${this.#count} of this process: ${failureText(storedFailureOf(error))}. The feed continues; fix the cause, and send that record again`
    this.#diagnostics.alert({ fleet: this.#feed.fleet, err: error }, message)
  }

  #measure(count: number): void {
    for (const observer of this.#diagnostics.observers) observer.wroteDeadLetters?.(this.#feed, count)
  }
}
