/**
 * The tables that all lease stores of a client share, each opened at first use. They share one writer too: a client has
 * one transactional id for its stores, so separate writers would fence each other.
 */
import { coordinationError } from '../../base/errors.js'
import { fleetTopicSpec, type Services } from '../../client/internals.js'
import { fleetPartitions } from '../../format/fleet/topic.js'
import { rolePartition } from '../../format/partition.js'
import type { Deadline } from '../../kafka/requests/deadline.js'
import type { TopicSpec } from '../../kafka/requests/topic-creation.js'
import type { Tailer } from '../../topics/read/tailer.js'
import { LazyTopic } from '../../topics/table/lazy-topic.js'
import { type RowListener, StoreLog } from './log.js'
import { Swaps } from './swaps.js'
import { StoreTable } from './table.js'
import { StoreWriter } from './writer.js'

const tablesOfClients = new WeakMap<Services, Tables>()

export class Tables {
  readonly #services: Services
  readonly #writer: StoreWriter
  readonly #swaps: Swaps
  readonly #users = new Set<RowListener>()
  readonly #tables = new Map<number, StoreTable>()
  readonly #closed = new AbortController()
  readonly #topic: LazyTopic<Tailer>

  private constructor(services: Services) {
    this.#services = services
    this.#writer = new StoreWriter(services, this.#closed.signal)
    this.#swaps = new Swaps(services, this.#writer)
    const spec = (): TopicSpec => fleetTopicSpec(services.settings, true)
    const open = async (): Promise<Tailer> => {
      const tailer = await services.tail(spec(), 'fleet /leases', this.#writer.deadline())
      // If the last store closed during the `await`, it could not close this log reader yet, so close it here.
      if (this.#closed.signal.aborted) tailer.close()
      return tailer
    }
    this.#topic = new LazyTopic({ cluster: services.cluster, topic: () => spec().topic, open })
  }

  /** Registers a lease store and returns its client's shared tables, which stay open until every store has detached. */
  static attach(services: Services, user: RowListener): Tables {
    const tables = tablesOfClients.get(services) ?? new Tables(services)
    tablesOfClients.set(services, tables)
    tables.#users.add(user)
    return tables
  }

  detach(user: RowListener): void {
    if (!this.#users.delete(user) || this.#users.size > 0) return
    tablesOfClients.delete(this.#services)
    this.#closed.abort(coordinationError('CLOSED', 'The lease store is closed; create a new one', {}))
    this.#topic.current?.close()
  }

  async read(scope: string, deadline: Deadline): Promise<StoreTable> {
    deadline.signal?.throwIfAborted()
    const tailer = await this.#topic.create(deadline.signal)
    const partition = rolePartition(scope, fleetPartitions)
    const table = this.#tables.get(partition) ?? this.#open(tailer, partition)
    await table.read(deadline)
    return table
  }

  async removeRowsOf(user: RowListener, deadline: Deadline): Promise<void> {
    await Promise.all([...this.#tables.values()].map((table) => table.removeRowsOf(user, deadline)))
  }

  #open(tailer: Tailer, partition: number): StoreTable {
    const log = new StoreLog(this.#services, tailer, partition)
    log.listen({
      changed: (names = []) => {
        for (const name of names) {
          const entry = log.view.rows.newest.get(name)?.row
          for (const user of this.#users) user.changed(name, entry)
        }
      },
      ended: (error) => {
        for (const user of this.#users) user.ended(error)
      },
    })
    const table = new StoreTable(this.#services, log, this.#writer, this.#swaps)
    this.#tables.set(partition, table)
    return table
  }
}
