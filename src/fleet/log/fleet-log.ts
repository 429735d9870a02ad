/**
 * The log of one fleet as this process has read it: the view of its settled rows, the rows of open transactions, and waits until something was
 * read.
 *
 * It decides nothing. Rows come from the follower of the fleet's partition, and `fleet-view.ts` says what they mean.
 */

import type { CoordinationError } from '../../base/errors.js'
import type { Services } from '../../client/context/services.js'
import { fleetTopicWish } from '../../client/logs/topic-specs.js'
import type { Bound } from '../../cluster/deadline.js'
import type { EndReached, Follower, PartitionReader } from '../../cluster/read/follower.js'
import type { SettledRecord } from '../../cluster/read/markers.js'
import type { FleetKey } from '../../format/fleet/key.js'
import type { EntityName, FleetName } from '../../format/fleet/names.js'
import { fleetPartitions } from '../../format/fleet/topic.js'
import { rolePartition } from '../../format/partition.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import {
  type EntityOwner,
  emptyFleetFold,
  type FleetFold,
  type FleetView,
  forgetTombstones,
  newestOffsetOf,
  ownerOf,
  takeRecord,
} from './fleet-view.js'

/** A row whose transaction is neither committed nor aborted as far as this process has read. */
export interface OpenRow {
  readonly key: Uint8Array | null
  readonly offset: bigint
  readonly producerId: bigint
}

/** How far a process has read. Offsets of two topics cannot be compared, so it names the topic's id; empty where the broker tells none. */
export interface LogPosition {
  readonly topicId: string
  readonly offset: bigint
}

/** Each is called in the tick in which records were read. It must not throw and must not wait. */
export interface FleetListener {
  /** These rows changed; undefined = the log was read anew, and any may have. */
  changed(keys: readonly FleetKey[] | undefined): void
  /**
   * Somebody wrote records with these keys outside a transaction. They change nothing here, but compaction keeps them in place of the rows. So
   * whoever a row belongs to has to write it again.
   */
  hidden(keys: readonly FleetKey[]): void
  /** The topic is no longer the one that was read, and nothing more will be read; `error` is `TOPIC`. */
  ended(error: CoordinationError): void
}

/**
 * Reads the fleet's partition to its end, and follows it from then on. With `create`, a missing topic is made if the client's `createTopic` allows
 * it.
 *
 * @throws `TOPIC` where the topic is missing or does not fit; `UNAUTHORIZED`, `UNSUPPORTED`, `CLOSED`; `TRANSPORT` at the deadline.
 */
export async function openFleetLog(
  services: Services,
  fleet: FleetName,
  { create }: { readonly create: boolean },
  bound: Bound,
): Promise<FleetLog> {
  const { settings, diagnostics } = services
  const { follower } = await services.follow(fleetTopicWish(settings, create), `fleet ${fleet}`, bound)
  const log = new FleetLog(follower, fleet, diagnostics)
  try {
    await log.readToEnd(bound)
    return log
  } catch (error) {
    log.close()
    throw error
  }
}

export class FleetLog {
  readonly topic: string
  readonly partition: number
  readonly #fleet: FleetName
  readonly #follower: Follower
  readonly #diagnostics: Diagnostics
  readonly #listeners = new Set<FleetListener>()
  /** The view that is shown: while the log is read anew, that from before. */
  #shown: FleetFold
  /** The view that records are added to. */
  #fold: FleetFold
  #ended: CoordinationError | undefined

  /** Made by `openFleetLog`. */
  constructor(follower: Follower, fleet: FleetName, diagnostics: Diagnostics) {
    this.topic = follower.topic
    this.partition = rolePartition(fleet, fleetPartitions)
    this.#fleet = fleet
    this.#follower = follower
    this.#diagnostics = diagnostics
    this.#shown = emptyFleetFold(fleet)
    this.#fold = this.#shown
    follower.follow(this.partition, this.#reader())
  }

  /** What the settled rows say, as far as they were read. Another object after the log was read anew. */
  get view(): FleetView {
    return this.#shown
  }

  get position(): LogPosition {
    return { topicId: this.#follower.topicId ?? '', offset: this.#follower.positionOf(this.partition) ?? 0n }
  }

  /** Whether the position lies in this log, beyond what was read. */
  isBefore({ topicId, offset }: LogPosition): boolean {
    const own = this.position
    return own.topicId === topicId && own.offset < offset
  }

  /** @throws `TOPIC` once the topic is no longer the one that was read, because the view stands still then. */
  throwIfEnded(): void {
    if (this.#ended !== undefined) throw this.#ended
  }

  /** The owner of an entity by the settled rows; undefined = vacant. */
  ownerOf(entity: EntityName): EntityOwner | undefined {
    return ownerOf(this.#shown, entity)
  }

  /** The offset of the newest settled row of an entity, and of its tombstone while an older row may still settle. */
  newestOffsetOf(entity: EntityName): bigint | undefined {
    return newestOffsetOf(this.#shown, entity)
  }

  /** The rows of all fleets of the partition whose markers were not read yet. */
  *openRows(): Generator<OpenRow> {
    for (const [producerId, batches] of this.#follower.openTransactions(this.partition)) {
      for (const { records } of batches) for (const { key, offset } of records) yield { key, offset, producerId }
    }
  }

  /**
   * Asks for the end of the log now, and resolves when it has been read.
   *
   * @throws the signal's reason; `TOPIC`, `UNAUTHORIZED`, `CLOSED`; `TRANSPORT` at the deadline.
   */
  async readToEnd(bound: Bound): Promise<EndReached> {
    return await this.#follower.readToEnd(this.partition, bound)
  }

  /** Resolves when the log has been read up to `offset`, the rows of open transactions included. Throws as `readToEnd`. */
  async readTo(offset: bigint, bound: Bound): Promise<void> {
    await this.#follower.readTo(this.partition, offset, bound)
  }

  /**
   * Resolves when the marker has been read that decides about the rows of this producer up to `offset`. Only then does the view say what became
   * of them, whatever the broker answered. Throws as `readToEnd`.
   */
  async readMarker(producerId: bigint, offset: bigint, bound: Bound): Promise<void> {
    await this.#follower.readTo(this.partition, offset, bound, producerId)
  }

  /** Returns how to stop listening. */
  listen(listener: FleetListener): () => void {
    this.#listeners.add(listener)
    return () => {
      this.#listeners.delete(listener)
    }
  }

  /** Stops reading. Waits reject with `CLOSED`. */
  close(): void {
    this.#follower.close()
  }

  #reader(): PartitionReader {
    return {
      started: () => {
        this.#fold = emptyFleetFold(this.#fleet)
        this.#diagnostics.tell('reread', { fleet: this.#fleet, partition: this.partition, state: 'started' })
      },
      records: (records, settledBelow) => this.#take(records, settledBelow),
      caughtUp: () => {
        this.#shown = this.#fold
        this.#diagnostics.tell('reread', { fleet: this.#fleet, partition: this.partition, state: 'caught-up' })
        for (const listener of [...this.#listeners]) listener.changed(undefined)
      },
      topicChanged: (error) => {
        this.#ended = error
        for (const listener of [...this.#listeners]) listener.ended(error)
      },
      undecodable: (offset, reason) => this.#tell('unreadable-record', offset, reason),
    }
  }

  #take(records: readonly SettledRecord[], settledBelow: bigint): void {
    const changed: FleetKey[] = []
    const hidden: FleetKey[] = []
    for (const record of records) {
      const taken = takeRecord(this.#fold, record)
      if (taken.kind === 'skipped') continue
      if (taken.kind === 'unreadable') this.#tell('unreadable-record', record.offset, taken.reason)
      if (taken.kind === 'foreign') {
        const { key } = taken
        const row = `${key.kind} '${'member' in key ? key.member : key.entity}'`
        this.#tell('foreign-record', record.offset, `written outside a transaction, over the row of ${row}`)
        hidden.push(taken.key)
      } else if (taken.key !== undefined) changed.push(taken.key)
    }
    forgetTombstones(this.#fold, settledBelow)
    for (const listener of [...this.#listeners]) {
      if (changed.length > 0 && this.#fold === this.#shown) listener.changed(changed)
      if (hidden.length > 0) listener.hidden(hidden)
    }
  }

  #tell(name: 'unreadable-record' | 'foreign-record', offset: bigint, reason: string): void {
    this.#diagnostics.tell(name, {
      fleet: this.#fleet,
      partition: this.partition,
      offset: offset.toString(),
      reason,
    })
  }
}
