/**
 * The iterator of `Fleet.watch`. It yields each entity's current status, and again when its owner, state or term
 * changes. Only the names of changed entities are queued, so a slow reader skips intermediate statuses and no backlog
 * grows.
 */
import { linkedSignal, whenAborted, withSignal } from '../../base/linked-signal.js'
import { entryOf } from '../../base/maps.js'
import { Notifier } from '../../base/notifier.js'
import { sleep } from '../../base/runtime.js'
import type { ClientInternals } from '../../client/internals.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { FleetLog } from '../log/fleet-log.js'
import { type LogSource, pollIntervalMs } from '../log/log-source.js'
import { rowNameOf } from '../log/partitions.js'
import { datedPeersOf, peersOf } from './peers.js'
import { type EntityStatus, entityStatus, vacantStatus } from './status.js'

/** Watches the entities in `named`, or all owned ones if that is undefined. Reading begins at the first `next`. */
export class EntityWatch implements AsyncIterableIterator<EntityStatus> {
  readonly #client: ClientInternals
  readonly #named: ReadonlySet<EntityName> | undefined
  readonly #returned = new AbortController()
  readonly #statuses: AsyncGenerator<EntityStatus, undefined>
  readonly #changed = new Set<EntityName>()
  readonly #reported = new Map<EntityName, EntityStatus>()
  readonly #news = new Notifier()
  /** For the partition count `count`: the named entities that belong to partitions, by the partition's row. */
  #partitioned: { readonly count: number | undefined; readonly names: Map<EntityName, EntityName[]> } | undefined

  constructor(
    client: ClientInternals,
    source: LogSource,
    named: ReadonlySet<EntityName> | undefined,
    signal: AbortSignal | undefined,
  ) {
    this.#client = client
    this.#named = named
    this.#statuses = this.#run(source, signal)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<IteratorResult<EntityStatus, undefined>> {
    return this.#statuses.next()
  }

  /** Ends the watch. The abort ends a pending `next`, behind which the generator's `return` could wait for ever. */
  return(): Promise<IteratorResult<EntityStatus, undefined>> {
    this.#returned.abort()
    return this.#statuses.return(undefined)
  }

  async *#run(source: LogSource, callers: AbortSignal | undefined): AsyncGenerator<EntityStatus, undefined> {
    const { signal, unlink } = linkedSignal([callers, this.#client.closing, this.#returned.signal])
    try {
      let log = await source.find(signal)
      if (log === undefined) for (const entity of this.#named ?? []) yield* this.#report(entity, vacantStatus(entity))
      while (log === undefined) {
        await sleep(this.#client.services.runtime, pollIntervalMs, signal)
        log = await source.find(signal)
      }
      await log.readToEnd({ expiresAt: Number.POSITIVE_INFINITY, signal })
      yield* this.#tail(log, signal)
    } catch (error) {
      if (!this.#returned.signal.aborted) throw error
    } finally {
      this.#returned.abort()
      unlink()
    }
  }

  async *#tail(log: FleetLog, signal: AbortSignal): AsyncGenerator<EntityStatus, never> {
    signal.throwIfAborted()
    // A watching process reports orphans in `health`, which reads the undated leases.
    peersOf(this.#client, log)
    const peers = datedPeersOf(this.#client, log)
    const all = (): EntityName[] => [...(this.#named ?? log.view.entities.newest.keys()), ...this.#reported.keys()]
    const members = new Set<MemberId | undefined>()
    const unlistenLog = log.listen({
      changed: (keys) => {
        const rows = this.#regroup(log) ? undefined : keys?.flatMap((key) => (key.kind === 'entity' ? key.entity : []))
        const within = rows?.flatMap((row) => this.#partitioned?.names.get(row) ?? []) ?? []
        this.#markChanged(log, rows?.concat(within) ?? all())
      },
      ended: () => this.#news.notify(),
    })
    const unlistenPeers = peers.listen((member) => {
      members.add(member)
      this.#news.notify()
    })
    for (const unlisten of [unlistenLog, unlistenPeers]) whenAborted(signal, unlisten)
    this.#regroup(log)
    this.#markChanged(log, all())
    for (;;) {
      // Taken before the yields, so that a change during them is not missed.
      const news = this.#news.wait()
      log.throwIfEnded()
      // `members` holds those whose lease or session has changed. That changes the status of their entities without
      // changing the entities' rows, so the log's listener does not report them. Mark them as changed here.
      const isConcerned = (entity: EntityName) =>
        members.has(log.view.entities.newest.get(this.#rowOf(log, entity))?.row?.owner?.member)
      if (members.size > 0) this.#markChanged(log, all().filter(isConcerned))
      members.clear()
      for (const entity of [...this.#changed]) {
        signal.throwIfAborted()
        this.#changed.delete(entity)
        const row = this.#rowOf(log, entity)
        const member = log.ownerOf(row)?.member
        const lease = member === undefined ? 'unknown' : peers.stateOf(member)
        if (lease !== undefined) yield* this.#report(entity, entityStatus(log.view, row, lease, entity))
      }
      await withSignal(news, signal)
    }
  }

  /** A watch of all reports each row as it is, also an entity's own row in a fleet that is owned by partition. */
  #rowOf(log: FleetLog, entity: EntityName): EntityName {
    return this.#named === undefined ? entity : rowNameOf(log.view, entity)
  }

  /** Returns whether the partition count has changed. That happens when the first member joins or the last leaves. */
  #regroup({ view }: FleetLog): boolean {
    if (this.#partitioned !== undefined && this.#partitioned.count === view.partitions) return false
    const names = new Map<EntityName, EntityName[]>()
    for (const entity of this.#named ?? []) {
      const row = rowNameOf(view, entity)
      if (row !== entity) entryOf(names, row, () => []).push(entity)
    }
    this.#partitioned = { count: view.partitions, names }
    return true
  }

  #markChanged(log: FleetLog, entities: readonly EntityName[]): void {
    for (const entity of entities) {
      const isWatched = this.#named?.has(entity) ?? (this.#reported.has(entity) || log.ownerOf(entity) !== undefined)
      if (isWatched) this.#changed.add(entity)
      else this.#changed.delete(entity)
    }
    this.#news.notify()
  }

  *#report(entity: EntityName, status: EntityStatus): Generator<EntityStatus> {
    const last = this.#reported.get(entity)
    if (last?.state === status.state && last.term === status.term) return
    if (this.#named !== undefined || status.state !== 'vacant') this.#reported.set(entity, status)
    else if (!this.#reported.delete(entity)) return
    yield status
  }
}
