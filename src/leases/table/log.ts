/** Follows one partition of the fleets' topic, and keeps the view of its leases and nodes. It writes nothing. */

import type { CoordinationError } from '../../base/errors.js'
import { instantOf } from '../../base/runtime.js'
import type { Services } from '../../client/context/services.js'
import type { Follower } from '../../cluster/read/follower.js'
import type { SettledRecord } from '../../cluster/read/markers.js'
import { decoded, forgetBelow } from '../../fleet/log/fleet-view.js'
import { decodeStoreKey } from '../../format/fleet/store-key.js'
import { dateBy, type Entry, emptyStoreView, finishRead, rowName, type StoreView, takeStoreRecord } from './view.js'

/** Each is called in the tick in which records were read. */
export interface RowListener {
  /** The row may have changed. Undefined: it is gone, or cannot be read. */
  changed(name: string, entry: Entry | undefined): void
  /** The topic is no longer the one that was read; `error` is `TOPIC`. */
  ended(error: CoordinationError): void
}

/** A row of this process whose transaction is being committed. */
export interface OwnRow {
  readonly author: object | undefined
  /** Set when the row was read as committed. A later row may replace it in the same tick. */
  committedAt: bigint | undefined
}

export class StoreLog {
  readonly follower: Follower
  readonly partition: number
  /** By offset. The writer of a row adds and removes it. */
  readonly ownRows: Map<bigint, OwnRow> = new Map()
  readonly #services: Services
  readonly #listener: RowListener
  /** While the partition is read anew, the view from before. */
  #shown = emptyStoreView()
  #fold = this.#shown
  #last: SettledRecord | undefined

  constructor(services: Services, follower: Follower, partition: number, listener: RowListener) {
    this.follower = follower
    this.partition = partition
    this.#services = services
    this.#listener = listener
    follower.follow(partition, {
      started: () => {
        this.#fold = emptyStoreView()
      },
      records: (records, settledBelow) => {
        for (const record of records) this.#take(record)
        forgetBelow(this.#fold.rows.tombstones, settledBelow)
      },
      caughtUp: () => this.#show(),
      topicChanged: (error) => listener.ended(error),
      undecodable: (offset, reason) => this.#tell('unreadable-record', offset, reason),
    })
  }

  get view(): StoreView {
    return this.#shown
  }

  /** The records whose markers were not read yet. */
  *openRows(): Generator<SettledRecord> {
    for (const batches of this.follower.openTransactions(this.partition).values()) {
      for (const { records } of batches) yield* records
    }
  }

  /** Dates the rows from before this reader began for good, by the last record that was read. */
  settleAges(): void {
    if (this.#last !== undefined) dateBy(this.#shown, this.#last)
    this.#shown.undated.clear()
  }

  #take(record: SettledRecord): void {
    const { offset } = record
    if (offset > (this.#last?.offset ?? -1n)) this.#last = record
    const { value: key, reason } = decoded(record.key ?? new Uint8Array(0), decodeStoreKey)
    if (key === undefined) this.#tell('unreadable-record', offset, reason)
    if (key === undefined || key.kind === 'unknown') return
    const name = rowName(key)
    if (!record.transactional) {
      this.#tell('foreign-record', offset, `written outside a transaction, over the row of ${name}`)
      return
    }
    const own = this.ownRows.get(offset)
    if (own !== undefined) own.committedAt = offset
    const fault = takeStoreRecord(this.#fold, key, record, own?.author)
    if (fault !== undefined) this.#tell('unreadable-record', offset, `${name}: ${fault}`)
    if (this.#fold === this.#shown) this.#tellChanged(name)
  }

  #show(): void {
    const earlier = this.#shown
    this.#shown = this.#fold
    finishRead(this.#shown, earlier, instantOf(this.#services.runtime))
    if (this.#last !== undefined) dateBy(this.#shown, this.#last)
    for (const name of earlier.rows.newest.keys()) this.#tellChanged(name)
  }

  #tellChanged(name: string): void {
    this.#listener.changed(name, this.#shown.rows.newest.get(name)?.row)
  }

  #tell(event: 'unreadable-record' | 'foreign-record', offset: bigint, reason: string): void {
    const place = { partition: this.partition, offset: String(offset) }
    this.#services.diagnostics.tell(event, { fleet: '/leases', ...place, reason })
  }
}
