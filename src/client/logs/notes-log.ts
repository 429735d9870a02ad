/** Follows the partitions of the topic of notes that a client has asked for. It writes nothing, and sends no request before its first use. */

import { type CoordinationError, coordinationError, isCoordinationError } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import { RequestFailure } from '../../cluster/connection.js'
import { type Bound, isPast, pause, requestDeadline } from '../../cluster/deadline.js'
import { throwIfPermanent } from '../../cluster/failures.js'
import type { Metadata } from '../../cluster/metadata.js'
import type { Follower } from '../../cluster/read/follower.js'
import type { SettledRecord } from '../../cluster/read/markers.js'
import { backoffMs } from '../../cluster/retry.js'
import type { TopicWish } from '../../cluster/topic.js'
import type { Role } from '../../format/names.js'
import { decodeNotesKey } from '../../format/notes/key.js'
import { notesPartitions } from '../../format/notes/topic.js'
import { rolePartition } from '../../format/partition.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import type { Settings } from '../options.js'
import { noRows, type RoleRows, withRecord } from './notes-view.js'
import { notesTopicWish } from './topic-specs.js'

interface NotesDependencies {
  readonly settings: Settings
  readonly metadata: Metadata
  readonly diagnostics: Diagnostics
  follow(wish: TopicWish, channel: 'notes', bound: Bound): Promise<{ follower: Follower }>
}

export interface NotesListener {
  changed(role: Role): void
  topicChanged(error: CoordinationError): void
}

export class NotesLog {
  readonly #dependencies: NotesDependencies
  /** By partition. While a partition is read anew, its view from before. */
  readonly #views = new Map<number, ReadonlyMap<Role, RoleRows>>()
  readonly #listeners = new Set<NotesListener>()
  #opening: Promise<{ follower: Follower }> | undefined

  constructor(dependencies: NotesDependencies) {
    this.#dependencies = dependencies
  }

  /** The rows as far as they were read. */
  rowsOf(role: Role): RoleRows {
    return this.#views.get(rolePartition(role, notesPartitions))?.get(role) ?? noRows
  }

  listen(listener: NotesListener): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** Follows the partition. Makes the topic if it is missing and `createTopic` allows that. */
  async open(partition: number, bound: Bound): Promise<Follower> {
    const { settings } = this.#dependencies
    // Shared by every caller, so one caller's signal must not end it for the others.
    const deadline = settings.runtime.monotonicNow() + 2 * settings.requestTimeoutMs
    this.#opening ??= this.#dependencies
      .follow(notesTopicWish(settings), 'notes', { deadline })
      .catch((error: unknown) => {
        this.#opening = undefined
        throw error
      })
    const { follower } = await withSignal(this.#opening, bound.signal)
    if (!this.#views.has(partition) && !follower.isClosed) this.#follow(follower, partition)
    return follower
  }

  /** Reads the partitions of the roles, or all, to their ends. False if there is no topic: observers make none. */
  async readIfPresent(roles: Iterable<Role> | undefined, bound: Bound): Promise<boolean> {
    if (this.#opening === undefined && (await this.#isAbsent(bound))) return false
    const partitions =
      roles === undefined
        ? Array(notesPartitions).keys()
        : new Set([...roles].map((role) => rolePartition(role, notesPartitions)))
    await Promise.all(
      [...partitions].map(async (partition) => (await this.open(partition, bound)).readToEnd(partition, bound)),
    )
    return true
  }

  async #isAbsent(bound: Bound): Promise<boolean> {
    const { settings, metadata } = this.#dependencies
    const { runtime, requestTimeoutMs } = settings
    const { topic } = notesTopicWish(settings)
    for (let attempt = 0; ; attempt++) {
      try {
        const look = await metadata.look(topic, { deadline: requestDeadline(runtime, requestTimeoutMs, bound) })
        return look.kind === 'absent'
      } catch (cause) {
        if (!(cause instanceof RequestFailure)) throw cause
        throwIfPermanent(cause, { operation: 'Describe', resource: `topic '${topic}'` })
        await pause(runtime, backoffMs(runtime, attempt), bound)
        const message = `Describe on topic '${topic}' failed: ${cause.message}`
        if (isPast(runtime, bound)) throw coordinationError('TRANSPORT', message, { retriable: true }, { cause })
      }
    }
  }

  #follow(follower: Follower, partition: number): void {
    let fold = new Map<Role, RoleRows>()
    const tellSkipped = (event: 'foreign-record' | 'unreadable-record', offset: bigint, why: string): void =>
      this.#dependencies.diagnostics.tell(event, {
        partition,
        offset: String(offset),
        reason: `in '${follower.topic}': ${why}`,
      })
    const take = (record: SettledRecord): void => {
      try {
        const key = decodeNotesKey(record.key ?? new Uint8Array(0))
        if (key === undefined) return
        fold.set(key.role, withRecord(fold.get(key.role) ?? noRows, key, record))
        if (key.kind === 'note' && fold === this.#views.get(partition)) this.#tellChanged(key.role)
      } catch (error) {
        if (!isCoordinationError(error, 'FORMAT')) throw error
        tellSkipped('unreadable-record', record.offset, error.message)
      }
    }
    this.#views.set(partition, new Map())
    follower.follow(partition, {
      started: () => {
        fold = new Map()
      },
      records: (records) => {
        for (const record of records) {
          if (record.transactional) take(record)
          else tellSkipped('foreign-record', record.offset, 'written outside a transaction')
        }
      },
      caughtUp: () => {
        const earlier = this.#views.get(partition)?.keys() ?? []
        this.#views.set(partition, fold)
        for (const role of new Set([...earlier, ...fold.keys()])) this.#tellChanged(role)
      },
      topicChanged: (error) => {
        for (const listener of this.#listeners) listener.topicChanged(error)
      },
      undecodable: (offset, reason) => tellSkipped('unreadable-record', offset, reason),
    })
  }

  #tellChanged(role: Role): void {
    for (const listener of this.#listeners) listener.changed(role)
  }
}
