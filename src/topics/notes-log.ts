/**
 * Tails the partitions of the notes topic that a client has asked for. It writes nothing, and sends no request before
 * its first use.
 */
import type { CoordinationError } from '../base/errors.js'
import type { Runtime } from '../base/runtime.js'
import type { Role } from '../format/names.js'
import { notesPartitions } from '../format/notes/topic.js'
import { rolePartition } from '../format/partition.js'
import type { Cluster } from '../kafka/requests/cluster.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import type { TopicSpec } from '../kafka/requests/topic-creation.js'
import type { Settings } from '../options/settings.js'
import type { Diagnostics } from '../telemetry/diagnostics.js'
import { type NotesView, noRows, notesRules, type RoleRows } from './notes-view.js'
import type { Tailer } from './read/tailer.js'
import { LazyTopic } from './table/lazy-topic.js'
import { TableView } from './table/table-view.js'
import { notesTopicSpec } from './topic-specs.js'

interface NotesDependencies {
  readonly settings: Settings
  readonly cluster: Cluster
  readonly diagnostics: Diagnostics
  tail(spec: TopicSpec, channel: 'notes', deadline: Deadline): Promise<Tailer>
}

export interface NotesListener {
  changed?(role: Role): void
  topicChanged?(error: CoordinationError): void
  /** Called for each tailed partition at each periodic check of the topic. */
  replicasChecked?(partition: number): void
}

export type NotesTable = TableView<NotesView, Role>

export class NotesLog {
  readonly #runtime: Runtime
  readonly #diagnostics: Diagnostics
  readonly #topic: LazyTopic<Tailer>
  /** By partition. */
  readonly #tables = new Map<number, NotesTable>()
  readonly #listeners = new Set<NotesListener>()

  constructor({ settings, cluster, diagnostics, tail }: NotesDependencies) {
    const open = async (create: boolean): Promise<Tailer> =>
      await tail(notesTopicSpec(settings, create), 'notes', cluster.growingDeadline(2))
    const topic = (): string => notesTopicSpec(settings, false).topic
    this.#runtime = cluster.runtime
    this.#diagnostics = diagnostics
    this.#topic = new LazyTopic({ cluster, topic, open })
  }

  /** The rows as far as they were read. */
  rowsOf(role: Role): RoleRows {
    return this.#tables.get(partitionOf(role))?.view.roles.get(role) ?? noRows
  }

  /** The roles that have or had rows, as far as they were read. */
  roles(): readonly Role[] {
    return [...this.#tables.values()].flatMap(({ view }) => [...view.roles.keys()])
  }

  listen(listener: NotesListener): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** Tails the role's partition. Makes the topic if it is missing and `createTopic` allows that. */
  open(role: Role, signal: AbortSignal): Promise<NotesTable> {
    return this.openPartition(partitionOf(role), signal)
  }

  /** As `open`, for any partition. */
  async openPartition(partition: number, signal: AbortSignal): Promise<NotesTable> {
    return this.#tableOf(await this.#topic.create(signal), partition)
  }

  /** Reads the partitions of the roles, or all, to their ends. False if there is no topic: observers make none. */
  async readIfPresent(roles: Iterable<Role> | undefined, deadline: Deadline): Promise<boolean> {
    const tailer = await this.#topic.find(deadline.signal)
    if (tailer === undefined) return false
    const partitions = roles === undefined ? Array(notesPartitions).keys() : new Set([...roles].map(partitionOf))
    await Promise.all(
      [...partitions].map((partition) => this.#tableOf(tailer, partition).readCommits(this.#runtime, deadline)),
    )
    return true
  }

  #tableOf(tailer: Tailer, partition: number): NotesTable {
    const known = this.#tables.get(partition)
    if (known !== undefined) return known
    const table = new TableView({ tailer, partition, diagnostics: this.#diagnostics }, notesRules)
    table.listen({
      changed: (roles = []) => {
        for (const role of roles) for (const listener of this.#listeners) listener.changed?.(role)
      },
      ended: (error) => {
        for (const listener of this.#listeners) listener.topicChanged?.(error)
      },
      replicasChecked: () => {
        for (const listener of this.#listeners) listener.replicasChecked?.(partition)
      },
    })
    this.#tables.set(partition, table)
    return table
  }
}

function partitionOf(role: Role): number {
  return rolePartition(role, notesPartitions)
}
