/**
 * The view of one partition of a compacted topic, as this process has read it. Notes, fleets and the lease store use it.
 *
 * When the follower reads the partition again from its start, the records go into a new view. Readers keep the old one
 * until the new one has reached the end, so they never see a part of the log as the whole.
 */

import type { CoordinationError } from '../base/errors.js'
import type { Deadline } from '../cluster/deadline.js'
import type { EndReached, Follower } from '../cluster/read/follower.js'
import type { SettledRecord } from '../cluster/read/markers.js'
import type { Diagnostics } from '../telemetry/diagnostics.js'
import type { TakenRecord } from './rows.js'

/** What the records of a table mean. */
export interface TableRules<View, Key> {
  empty(): View
  take(view: View, record: SettledRecord): TakenRecord<Key>
  /** No record below `offset` can still settle. */
  settled?(view: View, offset: bigint): void
  /** The view was read from the start, and now replaces `earlier`. Returns the keys that may differ; default: any. */
  rebuilt?(view: View, earlier: View): readonly Key[]
}

/** Each is called in the tick in which records were read. It must not throw and must not wait. */
export interface TableListener<Key> {
  /** These rows changed. Undefined: the log was read again, and any row may have. */
  changed?(keys: readonly Key[] | undefined): void
  /** Records with these keys were written outside a transaction. Compaction will drop the true rows for them. */
  hidden?(keys: readonly Key[]): void
  /** The topic is no longer the one that was read, and reading has stopped. `error` is `TOPIC`. */
  ended(error: CoordinationError): void
}

export interface TablePlace {
  readonly follower: Follower
  readonly partition: number
  readonly diagnostics: Diagnostics
  /** Names the reader in events. */
  readonly fleet?: string
}

export class TableView<View, Key> {
  readonly topic: string
  readonly partition: number
  readonly #place: TablePlace
  readonly #rules: TableRules<View, Key>
  readonly #listeners = new Set<TableListener<Key>>()
  #shown: View
  /** Takes the records. It differs from `#shown` only while the partition is read from its start. */
  #growing: View
  #ended: CoordinationError | undefined

  constructor(place: TablePlace, rules: TableRules<View, Key>) {
    this.topic = place.follower.topic
    this.partition = place.partition
    this.#place = place
    this.#rules = rules
    this.#shown = rules.empty()
    this.#growing = this.#shown
    place.follower.follow(place.partition, {
      started: () => {
        this.#growing = rules.empty()
        place.diagnostics.emit('reread', { ...this.#fields, state: 'started' })
      },
      records: (records, settledBelow) => this.#take(records, settledBelow),
      caughtUp: () => {
        const earlier = this.#shown
        this.#shown = this.#growing
        const keys = rules.rebuilt?.(this.#shown, earlier)
        place.diagnostics.emit('reread', { ...this.#fields, state: 'caught-up' })
        for (const listener of [...this.#listeners]) listener.changed?.(keys)
      },
      topicChanged: (error) => {
        this.#ended = error
        for (const listener of [...this.#listeners]) listener.ended(error)
      },
      undecodable: (offset, reason) => this.#report('unreadable', offset, reason),
    })
  }

  /** The committed rows, as far as they were read. It is another object after the log was read again. */
  get view(): View {
    return this.#shown
  }

  /** @throws `TOPIC` once the topic is no longer the one that was read, because the view stands still then. */
  throwIfEnded(): void {
    if (this.#ended !== undefined) throw this.#ended
  }

  /** The records of the partition whose markers were not read yet. */
  *openRows(): Generator<SettledRecord> {
    for (const batches of this.#place.follower.openTransactions(this.partition).values()) {
      for (const { records } of batches) yield* records
    }
  }

  /**
   * Asks for the end of the log now, and resolves when it has been read.
   *
   * @throws the signal's reason; `TOPIC`, `UNAUTHORIZED`, `CLOSED`; `TRANSPORT` at the deadline.
   */
  readToEnd(deadline: Deadline): Promise<EndReached> {
    return this.#place.follower.readToEnd(this.partition, deadline)
  }

  /** Resolves when the log has been read up to `offset`, the rows of open transactions included. Throws as `readToEnd`. */
  readTo(offset: bigint, deadline: Deadline): Promise<void> {
    return this.#place.follower.readTo(this.partition, offset, deadline)
  }

  /**
   * Resolves when the marker of this producer's rows up to `offset` has been read. Only then does the view show whether
   * they were committed, whatever the broker answered. Throws as `readToEnd`.
   */
  readMarker(producerId: bigint, offset: bigint, deadline: Deadline): Promise<void> {
    return this.#place.follower.readTo(this.partition, offset, deadline, producerId)
  }

  /** Returns how to stop listening. */
  listen(listener: TableListener<Key>): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  get #fields(): { readonly topic: string; readonly partition: number; readonly fleet?: string } {
    const { fleet } = this.#place
    return { topic: this.topic, partition: this.partition, ...(fleet !== undefined && { fleet }) }
  }

  #take(records: readonly SettledRecord[], settledBelow: bigint): void {
    const changed: Key[] = []
    const hidden: Key[] = []
    for (const record of records) {
      const taken = this.#rules.take(this.#growing, record)
      if (taken.kind === 'skipped') continue
      if (taken.kind !== 'taken') this.#report(taken.kind, record.offset, taken.reason)
      if (taken.key !== undefined) (taken.kind === 'foreign' ? hidden : changed).push(taken.key)
    }
    this.#rules.settled?.(this.#growing, settledBelow)
    for (const listener of [...this.#listeners]) {
      if (changed.length > 0 && this.#growing === this.#shown) listener.changed?.(changed)
      if (hidden.length > 0) listener.hidden?.(hidden)
    }
  }

  #report(kind: 'unreadable' | 'foreign', offset: bigint, reason: string): void {
    this.#place.diagnostics.emit(`${kind}-record`, { ...this.#fields, offset: offset.toString(), reason })
  }
}
