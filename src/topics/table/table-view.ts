/**
 * The view of one partition of a compacted topic, as this process has read it. Notes, fleets and the lease store use
 * it.
 *
 * When the tailer reads the partition again from its start, the records go into a new view. Readers keep the old one
 * until the new one has reached the end, so they never see a part of the log as the whole.
 */
import type { CoordinationError } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import type { Runtime } from '../../base/runtime.js'
import { foreignAdvice } from '../../format/bytes.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import type { SettledRecord } from '../read/markers.js'
import type { EndReached, PartitionReader } from '../read/partition-reader.js'
import type { Tailer } from '../read/tailer.js'
import type { TakenRecord } from './rows.js'

/** Defines how a table's records are applied to its view. */
export interface TableRules<View, Key> {
  empty(): View
  /** `next` is the record that is taken right after this one, if it has been read already. */
  take(view: View, record: SettledRecord, next?: SettledRecord): TakenRecord<Key>
  /** Called with each record whose transaction was aborted. It can come before the records of earlier markers. */
  aborted?(view: View, record: SettledRecord): void
  /** Called when every transaction below `offset` has been committed or aborted. */
  settled?(view: View, offset: bigint): void
  /** Called when a view read from the start replaces `earlier`. Returns the keys that may differ; default: all. */
  rebuilt?(view: View, earlier: View): readonly Key[]
}

/** The methods are called synchronously when records are read, and must not throw or block. */
export interface TableListener<Key> extends Pick<PartitionReader, 'aborted' | 'replicasChecked'> {
  /** Called with the keys of changed rows, or with undefined after a full reread, when any row may have changed. */
  changed?(keys: readonly Key[] | undefined): void
  /** Called with keys written outside a transaction. Compaction will keep those records and drop the true rows. */
  hidden?(keys: readonly Key[]): void
  /** Called with a `TOPIC` error when the topic was deleted or recreated. Reading has stopped. */
  ended?(error: CoordinationError): void
}

export interface TablePlace {
  readonly tailer: Tailer
  readonly partition: number
  readonly diagnostics: Diagnostics
  /** The `fleet` field of the diagnostic events that this view emits. */
  readonly fleet?: string
}

/**
 * The marker of a commit follows within milliseconds. A transaction that is open for longer has a dead or a slow
 * writer.
 */
const markerWaitMs = 1_000

export class TableView<View, Key> {
  readonly topic: string
  readonly partition: number
  readonly #place: TablePlace
  readonly #rules: TableRules<View, Key>
  readonly #listeners = new Set<TableListener<Key>>()
  #shown: View
  /** The view to which new records are applied. It differs from `#shown` only during a read from the start. */
  #growing: View
  #ended: CoordinationError | undefined

  constructor(place: TablePlace, rules: TableRules<View, Key>) {
    this.topic = place.tailer.topic
    this.partition = place.partition
    this.#place = place
    this.#rules = rules
    this.#shown = rules.empty()
    this.#growing = this.#shown
    place.tailer.tail(place.partition, {
      started: () => {
        this.#growing = rules.empty()
        place.diagnostics.emit('reread', { ...this.#fields, state: 'started' })
      },
      records: (records, settledBelow) => this.#take(records, settledBelow),
      aborted: (records) => {
        for (const record of records) rules.aborted?.(this.#growing, record)
        for (const listener of [...this.#listeners]) listener.aborted?.(records)
      },
      replicasChecked: (areInSync) => {
        for (const listener of [...this.#listeners]) listener.replicasChecked?.(areInSync)
      },
      caughtUp: () => {
        const earlier = this.#shown
        this.#shown = this.#growing
        const keys = rules.rebuilt?.(this.#shown, earlier)
        place.diagnostics.emit('reread', { ...this.#fields, state: 'caught-up' })
        for (const listener of [...this.#listeners]) listener.changed?.(keys)
      },
      topicChanged: (error) => {
        this.#ended = error
        for (const listener of [...this.#listeners]) listener.ended?.(error)
      },
      undecodable: (offset, reason) => this.#report('unreadable', offset, reason),
    })
  }

  /** The committed rows read so far. A full reread replaces the object, so do not keep it. */
  get view(): View {
    return this.#shown
  }

  /** The `TOPIC` error, once the topic was deleted or recreated. */
  get ended(): CoordinationError | undefined {
    return this.#ended
  }

  /** @throws `TOPIC` once the topic was deleted or recreated, because the view is no longer updated then. */
  throwIfEnded(): void {
    if (this.#ended !== undefined) throw this.#ended
  }

  /** The records of the partition whose markers were not read yet. */
  *openRows(): Generator<SettledRecord> {
    for (const batches of this.#place.tailer.openTransactions(this.partition).values()) {
      for (const { records } of batches) yield* records
    }
  }

  /**
   * Asks for the end of the log now, and resolves when it has been read.
   *
   * @throws the signal's reason; `TOPIC`, `UNAUTHORIZED`, `CLOSED`; `TRANSPORT` at the deadline.
   */
  readToEnd(deadline: Deadline): Promise<EndReached> {
    return this.#place.tailer.readToEnd(this.partition, deadline)
  }

  /**
   * As `readToEnd`, and waits briefly for the open transactions, because Kafka acknowledges a commit before its marker.
   */
  async readCommits(runtime: Runtime, deadline: Deadline): Promise<void> {
    await this.readToEnd(deadline)
    const halfTime = (runtime.monotonicNow() + deadline.expiresAt) / 2
    const lastRows = new Map([...this.openRows()].map((row) => [row.producerId, row]))
    for (const { producerId, offset, receivedAt } of lastRows.values()) {
      const expiresAt = Math.min(receivedAt + markerWaitMs, halfTime)
      if (expiresAt <= runtime.monotonicNow()) continue
      await withSignal(
        this.readMarker(producerId, offset, { expiresAt }).catch(() => undefined),
        deadline.signal,
      )
    }
    this.throwIfEnded()
  }

  /** Resolves when the log has been read up to the caller's own uncommitted row at `offset`. Throws as `readToEnd`. */
  async readTo(offset: bigint, deadline: Deadline): Promise<void> {
    const { tailer } = this.#place
    await tailer.readTo(this.partition, offset, deadline)
    // A row that was not read back may lie in a new topic of this name, where this view must not justify a commit.
    const isReadBack = [...this.openRows()].some((row) => row.offset === offset)
    if (!isReadBack || tailer.isTopicInDoubt) await this.confirmTopic(deadline)
  }

  /** Resolves when Kafka has shown that the topic was not deleted before this call. Throws as `readToEnd`. */
  confirmTopic(deadline: Deadline): Promise<void> {
    return this.#place.tailer.confirmTopic(this.partition, deadline)
  }

  /**
   * Resolves when the marker of this producer's rows up to `offset` has been read. Only then does the view show whether
   * they were committed, whatever the broker responded. Throws as `readToEnd`.
   */
  readMarker(producerId: bigint, offset: bigint, deadline: Deadline): Promise<void> {
    return this.#place.tailer.readTo(this.partition, offset, deadline, producerId)
  }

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
    for (const [index, record] of records.entries()) {
      const taken = this.#rules.take(this.#growing, record, records[index + 1])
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

  #report(kind: 'unreadable' | 'foreign', offset: bigint, why: string): void {
    const reason = kind === 'foreign' ? `${why}; ${foreignAdvice}` : why
    this.#place.diagnostics.emit(`${kind}-record`, { ...this.#fields, offset: offset.toString(), reason })
  }
}
