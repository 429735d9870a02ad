/** The public `LeaseStore`. Each call computes a new row, which `table/` writes to the log by compare-and-swap. */
import { coordinationError, retriableError } from '../base/errors.js'
import { FailingCalls, isCallersDoing } from '../base/failing-calls.js'
import { checkValue, optionChecker } from '../base/option-checks.js'
import { aClient } from '../base/option-rules.js'
import { longestTimeoutMs, wallNow } from '../base/runtime.js'
import { type ClientInternals, internalsOf } from '../client/internals.js'
import type { LeaseKey } from '../format/fleet/store-key.js'
import { encodeLeaseRow, encodeNodeRow } from '../format/fleet/store-rows.js'
import type { CoordinationClient } from '../index.js'
import type { Deadline } from '../kafka/requests/deadline.js'
import { aPartition, aTtl, checkHeartbeat, checkIdentifiers, distinctPartitions } from './arguments.js'
import { HeldLeases } from './held-leases.js'
import { type HeldLease, type PartitionLease, partitionLease, type ServiceMember, serviceMember } from './results.js'
import type { RowListener } from './table/log.js'
import { type StoreTable, tombstone } from './table/table.js'
import { Tables } from './table/tables.js'
import { rowName, type StoreLeaseEntry } from './table/view.js'

/** Options of a `LeaseStore`. */
export interface LeaseStoreOptions {
  /** Gives the store its connection, its topic and its timeouts. Closing the client closes the store. */
  readonly client: CoordinationClient
}

const checkOptions = optionChecker<LeaseStoreOptions>('LeaseStore', { client: aClient })

/** The result of `LeaseStore.health`. */
export interface LeaseStoreHealth {
  /**
   * False if calls have failed for the client's `leaseMs`, or if the store is closed. Use it for an alert, not for a
   * probe.
   */
  readonly isHealthy: boolean
  /** Why the store is unhealthy, as a message for people. Absent if it is healthy. */
  readonly problem?: string
}

/**
 * Stores leases on numbered partitions, and lists of live nodes, for frameworks that schedule their own tasks.
 *
 * A lease does not fence writes, so an old and a new owner may both act for a moment.
 *
 * While Kafka is unreachable, calls reject with `TRANSPORT`. Such a call may still have taken effect, and is safe to
 * retry. Calls can also reject with `CONFIG`, `UNAUTHORIZED`, `TOPIC`, `UNSUPPORTED` and `CLOSED`.
 */
export class LeaseStore implements AsyncDisposable {
  readonly #client: ClientInternals
  readonly #held: HeldLeases
  /** Listens to row changes. This store also tags the rows it writes with this object, so `close` can remove them. */
  readonly #user: RowListener
  readonly #tables: Tables
  readonly #calls = new Set<Promise<unknown>>()
  readonly #failing: FailingCalls
  readonly #closing = new AbortController()
  readonly #unregister: () => void
  #closed: Promise<void> | undefined

  /**
   * Creates the store without contacting Kafka.
   *
   * @example
   * ```ts
   * import { LeaseStore } from 'mandate/leases'
   *
   * const store = new LeaseStore({ client })
   * console.log(await store.owners('billing'))
   * await store.close()
   * ```
   * @throws `CONFIG` for a bad option
   */
  constructor(options: LeaseStoreOptions) {
    checkOptions(options)
    this.#client = internalsOf(options.client)
    this.#held = new HeldLeases(this.#client.services.runtime)
    this.#failing = new FailingCalls(this.#client.services.runtime, this.#client.services.settings.policy.leaseMs)
    this.#user = {
      changed: (name, entry) => this.#held.applyRow(name, entry),
      ended: (error) => this.#held.endAll(error),
    }
    this.#tables = Tables.attach(this.#client.services, this.#user)
    this.#unregister = this.#client.onClose(this.#closeWithin)
  }

  /**
   * Leases a free or expired partition to `owner` for `ttlMs`. If `owner` already holds it, the lease is extended and
   * keeps its epoch. Resolves with undefined if another owner holds it.
   *
   * @example
   * ```ts
   * import { LeaseStore } from 'mandate/leases'
   *
   * const store = new LeaseStore({ client })
   * const lease = await store.acquire('billing', 7, 'node-1', 30_000)
   * if (lease !== undefined) console.log(`Holding partition 7 with epoch ${lease.epoch}`)
   * ```
   */
  async acquire(group: string, partition: number, owner: string, ttlMs: number): Promise<HeldLease | undefined> {
    checkIdentifiers({ group, owner })
    checkValue('partition', partition, aPartition)
    checkValue('ttlMs', ttlMs, aTtl)
    const key: LeaseKey = { kind: 'lease', group, partition }
    return await this.#call('acquire', group, async (table, deadline) => {
      // Try twice, because the lease may expire during the first attempt if the process is paused.
      for (let attempt = 0; attempt < 2; attempt++) {
        const outcome = await this.#writeLease(table, key, { owner, ttlMs, mayTake: true }, deadline)
        if (outcome !== 'over') return outcome
      }
      const message = `The lease on ${rowName(key)} expired before Kafka had confirmed it; try again, or use a ttlMs above ${ttlMs}`
      throw retriableError(message)
    })
  }

  /**
   * Extends the leases that `owner` still holds, and resolves with those leases, sorted by partition. One transaction
   * extends up to 2,500 leases.
   */
  async renew(
    group: string,
    partitions: Iterable<number>,
    owner: string,
    ttlMs: number,
  ): Promise<readonly HeldLease[]> {
    checkIdentifiers({ group, owner })
    checkValue('ttlMs', ttlMs, aTtl)
    const keys = distinctPartitions(partitions).map((partition): LeaseKey => ({ kind: 'lease', group, partition }))
    return await this.#call('renew', group, async (table, deadline) => {
      const spec = { owner, ttlMs, mayTake: false }
      const writes = keys.map((key) => this.#writeLease(table, key, spec, deadline))
      // Wait for every write, even if one fails early. `close` waits only for this call, and would miss a later write.
      await Promise.allSettled(writes)
      const outcomes = await Promise.all(writes)
      return outcomes.filter((outcome) => typeof outcome === 'object').filter(({ signal }) => !signal.aborted)
    })
  }

  /**
   * Aborts the lease's signal, and then frees the partition for others at once. Resolves with false if `owner` did not
   * hold the lease.
   */
  async release(group: string, partition: number, owner: string): Promise<boolean> {
    checkIdentifiers({ group, owner })
    checkValue('partition', partition, aPartition)
    const key: LeaseKey = { kind: 'lease', group, partition }
    this.#held.release(key, owner)
    return await this.#call('release', group, async (table, deadline) => {
      const offset = await table.change(key, this.#user, deadline, (live) => {
        if (live?.kind !== 'lease' || live.owner !== owner) return undefined
        return () => {
          // Abort the signal again: an `acquire` that was queued before this `release` may have completed meanwhile.
          this.#held.release(key, owner)
          return null
        }
      })
      return offset !== undefined
    })
  }

  /** Lists the group's leases that have not expired, sorted by partition. */
  async owners(group: string): Promise<readonly PartitionLease[]> {
    checkIdentifiers({ group })
    const entries = await this.#call('owners', group, async (table) => table.liveIn(group))
    const leases = entries.filter((entry) => entry.kind === 'lease').map(partitionLease)
    return leases.sort((a, b) => a.partition - b.partition)
  }

  /** Registers a node of the service as alive for `ttlMs`. A later call replaces its address and groups. */
  async heartbeat(
    service: string,
    node: string,
    address: string,
    ttlMs: number,
    groups: Iterable<string> = [],
  ): Promise<ServiceMember> {
    checkIdentifiers({ service, node })
    const member = { node, address, groups: checkHeartbeat(address, ttlMs, groups) }
    const value = (): Uint8Array =>
      encodeNodeRow({ ...member, ttlMs, writtenAt: wallNow(this.#client.services.runtime) })
    await this.#call('heartbeat', service, (table, deadline) =>
      table.change({ kind: 'node', service, node }, this.#user, deadline, () => value),
    )
    return member
  }

  /** Removes the node from the service's members at once. Its leases stay until they are released or expire. */
  async leave(service: string, node: string): Promise<void> {
    checkIdentifiers({ service, node })
    await this.#call('leave', service, (table, deadline) =>
      table.change({ kind: 'node', service, node }, this.#user, deadline, (live) => live && tombstone),
    )
  }

  /** Lists the service's nodes whose last heartbeat has not expired, sorted by node name. */
  async members(service: string): Promise<readonly ServiceMember[]> {
    checkIdentifiers({ service })
    const entries = await this.#call('members', service, async (table) => table.liveIn(service))
    const members = entries.filter((entry) => entry.kind === 'node').map(serviceMember)
    return members.sort((a, b) => (a.node < b.node ? -1 : 1))
  }

  /** Reports calls that keep failing. It sends no request. */
  health(): LeaseStoreHealth {
    const problem = this.#closing.signal.aborted ? 'The lease store is closed' : this.#failing.problem
    return problem === undefined ? { isHealthy: true } : { isHealthy: false, problem }
  }

  /**
   * Releases the leases and removes the nodes that this store was the last to write. The client stays open. The call
   * never rejects: if Kafka does not respond within the client's `requestTimeoutMs`, the leases and nodes expire
   * instead.
   */
  close(): Promise<void> {
    return this.#closeWithin(undefined)
  }

  /** Closes the store. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /** Reads the log partition that stores the group or service `scope` to its end, then calls `work` with its rows. */
  async #call<T>(name: string, scope: string, work: (table: StoreTable, deadline: Deadline) => Promise<T>): Promise<T> {
    const what = `${name} of '${scope}'`
    const beganAt = this.#client.services.runtime.monotonicNow()
    try {
      const result = await this.#client.ask({ signal: this.#closing.signal }, what, (deadline) => {
        const call = this.#tables.read(scope, deadline).then((table) => work(table, deadline))
        this.#calls.add(call)
        return call.finally(() => this.#calls.delete(call))
      })
      this.#failing.succeeded(() => `calls of ${what}`)
      return result
    } catch (error) {
      if (!isCallersDoing(error)) this.#failing.failed(`calls of ${what}`, error, beganAt)
      throw error
    }
  }

  // Writes the lease for `owner`. Only with `mayTake` may it take a free partition. Returns undefined if nothing was
  // written, and `over` if the lease was written but had expired or been replaced by the time that was confirmed.
  async #writeLease(
    table: StoreTable,
    key: LeaseKey,
    { owner, ttlMs, mayTake }: { readonly owner: string; readonly ttlMs: number; readonly mayTake: boolean },
    deadline: Deadline,
  ): Promise<HeldLease | 'over' | undefined> {
    const { runtime } = this.#client.services
    let sentAt = 0
    let epoch: bigint | undefined
    // `renew` must not extend a lease whose signal has aborted, because the user has stopped working on its partition.
    // Only `acquire` (`mayTake`) may, since its caller gets a new signal and starts again.
    const mayHold = (entry: StoreLeaseEntry): boolean =>
      entry.owner === owner && (mayTake || !this.#held.isStopped(entry))
    const offset = await table.change(key, this.#user, deadline, (live) => {
      const isOwn = live?.kind === 'lease' && mayHold(live)
      if (live === undefined ? !mayTake : !isOwn) return undefined
      epoch = isOwn ? live.epoch : undefined
      return () => {
        sentAt = runtime.monotonicNow()
        // If the new ttl ends the lease sooner, shorten the local deadline before writing. Other processes go by the
        // new ttl once it is committed, even if this process never learns that the commit succeeded.
        this.#held.limit(rowName(key), sentAt + ttlMs)
        return encodeLeaseRow({ owner, epoch, ttlMs, writtenAt: wallNow(runtime) })
      }
    })
    this.#closing.signal.throwIfAborted()
    if (offset === undefined) return undefined
    const live = table.live(key)
    if (live?.kind !== 'lease' || live.epoch !== (epoch ?? offset) || !mayHold(live)) return 'over'
    return this.#held.hold(live, sentAt) ?? 'over'
  }

  readonly #closeWithin = (timeoutMs: number | undefined): Promise<void> => {
    this.#closed ??= this.#close(timeoutMs ?? this.#client.services.settings.requestTimeoutMs)
    return this.#closed
  }

  async #close(timeoutMs: number): Promise<void> {
    this.#closing.abort(coordinationError('CLOSED', 'The lease store is closed; create a new one', {}))
    this.#held.endAll(this.#closing.signal.reason)
    try {
      // Clamp the timeout: the client's `close` accepts 0 and Infinity, but `ask` accepts neither.
      const options = { timeoutMs: Math.min(Math.max(timeoutMs, 1), longestTimeoutMs) }
      await this.#client.ask(options, 'close', async (deadline) => {
        // Await running calls first, because their commits may still add rows that must be removed.
        await Promise.allSettled(this.#calls)
        await this.#tables.removeRowsOf(this.#user, deadline)
      })
    } catch (err) {
      const message = 'The lease store closed without releasing all its leases; the rest expire by themselves'
      this.#client.services.diagnostics.warn({ err }, message)
    }
    this.#tables.detach(this.#user)
    this.#unregister()
  }
}
