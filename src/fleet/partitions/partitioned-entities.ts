/**
 * The entities of a fleet with `placement: 'partition'`. Each belongs to the owner of its partition, and has no row.
 */
import { noOptions } from '../../base/option-checks.js'
import { waitAtMost } from '../../base/runtime.js'
import { WarningLimit } from '../../base/warning-limit.js'
import type { Services } from '../../client/internals.js'
import type { ForgetRequest } from '../../format/fleet/erasure.js'
import { type EntityName, isShard, parseEntityName, partitionShard } from '../../format/fleet/names.js'
import type { Sendable } from '../../index.js'
import { type Deadline, waitWithin } from '../../kafka/requests/deadline.js'
import type { Diagnostics } from '../../telemetry/diagnostics.js'
import type { Durables } from '../durable/durables.js'
import type { TimerRemoval } from '../durable/member-storage.js'
import type { EntityTurn } from '../durable/options.js'
import { partitionOf } from '../log/partitions.js'
import { Scheduler } from '../messages/scheduler.js'
import { searchOf } from '../messages/search.js'
import { joinedIn } from '../placement/placement.js'
import { EntityHost, type EntityHostOptions, type Openable } from '../serving/entity-host.js'
import { EntityTerms } from '../serving/entity-terms.js'
import type { Handle } from '../serving/handle.js'
import { type EntityHooks, type HandleKind, ServedEntity } from '../serving/served-entity.js'
import { Partitions } from './partitions.js'
import type { ServedPartition } from './served-partition.js'

export interface PartitionedOptions<State> extends EntityHostOptions<State> {
  readonly durables: Durables
  readonly diagnostics: Diagnostics
  readonly firstReads: Services['firstReads']
  /** The fleet has neither `start` nor `finish`. */
  readonly isBare: boolean
  maxDue(): number
}

const endingMs = 2_000

export class PartitionedEntities<State> extends EntityHost<State> {
  readonly partitions: Partitions<State>
  /** Releases the rows that a member without `durable` hands to this one. They would keep a drain from ending. */
  readonly #strays: EntityTerms<void>
  readonly #scheduler: Scheduler
  readonly #unlisten: readonly (() => void)[]
  #isLeaving = false

  constructor(options: PartitionedOptions<State>) {
    super({ ...options, hooks: withoutNotes(options) }, { includes: () => false })
    const { membership, runtime, durables, isBare, warn, diagnostics, firstReads } = options
    const { store, settings } = durables
    const scheduler = new Scheduler({
      ...{ membership, runtime, store, diagnostics, receive: settings.receive, retry: settings.retry },
      budget: durables.budget,
      stall: durables.stall,
      settings,
      maxDue: options.maxDue,
      search: searchOf(durables.processRuntime),
      open: (entity) => this.openAs(entity, 'mailbox') as Handle<State> | Promise<Handle<State>>,
      commit: (entity, records) => this.#inTerm(entity, (served) => durables.commit(served, records)),
      removeTimer: (entity, removal) => this.#removeTimer(durables, entity, removal),
      repair: (entity, change) => this.#repair(entity, change),
    })
    const alert = (message: string): void => diagnostics.alert({ fleet: membership.fleet }, message)
    const terms = this.served
    const partitions = new Partitions({ membership, runtime, store, firstReads, terms, scheduler, isBare, warn, alert })
    const hooks = { start: () => undefined, finish: () => undefined }
    this.partitions = partitions
    this.#scheduler = scheduler
    this.#strays = new EntityTerms<void>({
      membership,
      runtime,
      stall: options.stall,
      warn,
      hooks,
      idleMs: 0,
      includes: (name) => !isShard(name),
    })
    const notify = (): void => partitions.changes.notify()
    this.#unlisten = [
      membership.log.listen({ changed: notify }),
      membership.listen({ running: () => undefined, lost: notify }),
    ]
    this.sweepIds({
      // Only the owner of a partition writes to it, so no entity counts as vacant.
      mayBeVacant: false,
      owns: (entity) => this.servedPartitionOf(entity) !== undefined,
      deleteOwn: (entity) => this.#deleteExpiredIds(entity),
    })
  }

  override get problem(): string | undefined {
    const ofStore = this.options.durables?.store.problem
    return ofStore ?? this.partitions.problem ?? this.#scheduler.problem ?? super.problem
  }

  get notice(): string | undefined {
    return this.#scheduler.health.notice
  }

  override get stats(): EntityHost<State>['stats'] {
    return { ...super.stats, messages: this.#scheduler.health.stats }
  }

  get mailboxes(): Scheduler['mailboxes'] {
    return this.#scheduler.mailboxes
  }

  get servesAll(): boolean {
    return this.mailboxes.length === this.options.durables?.store.partitionCount
  }

  get messageReport(): Scheduler['health']['report'] {
    return this.#scheduler.health.report
  }

  protected get isLeaving(): boolean {
    return this.#isLeaving
  }

  serves(entity: EntityName): boolean {
    return this.served.get(entity)?.phase === 'serving' || this.servedPartitionOf(entity) !== undefined
  }

  isInTurn(entity: EntityName): boolean {
    return this.served.get(entity)?.isInTurn === true
  }

  /** Undefined unless this member serves the entity's partition now. */
  servedPartitionOf(entity: EntityName): ServedPartition<State> | undefined {
    return this.partitions.open(this.#partitionOf(entity))
  }

  async forget(text: string, signal: AbortSignal): Promise<void> {
    const entity = parseEntityName(this.options.membership.fleet, text)
    for (;;) {
      signal.throwIfAborted()
      this.throwIfEnded()
      const term = this.served.get(entity) ?? this.#add(entity)
      if (!(term instanceof ServedEntity))
        await term.changed({ expiresAt: Number.POSITIVE_INFINITY, signal }, () => undefined)
      else if (await super.erase(entity, signal)) return
    }
  }

  /** The entities end with their partitions, which the member's shards give away. */
  async endAll(): Promise<void> {
    this.#isLeaving = true
    this.stopSweep()
  }

  override close(): Promise<void> {
    this.#scheduler.close()
    void this.#strays.close()
    for (const unlisten of this.#unlisten) unlisten()
    this.partitions.changes.notify()
    return super.close()
  }

  protected mayForget(entity: EntityName): boolean {
    return this.servedPartitionOf(entity) !== undefined
  }

  protected override async erase(entity: EntityName, signal: AbortSignal, request?: ForgetRequest): Promise<boolean> {
    if (this.served.get(entity) === undefined) this.#add(entity)
    const isErased = await super.erase(entity, signal, request)
    if (isErased) this.servedPartitionOf(entity)?.mailboxes?.resume(entity)
    return isErased
  }

  protected termFor(entity: EntityName, kind: HandleKind): Openable<State> {
    const known = this.served.get(entity)
    // A lost term may take long to end, and another member may own the partition by now.
    if (known?.isLost === true && this.servedPartitionOf(entity) === undefined) return this.#add(entity)
    if (this.isFullFor(known, kind) && (known !== undefined || this.servedPartitionOf(entity))) {
      throw this.fullError(entity)
    }
    const term = known ?? this.#add(entity)
    if (term instanceof ServedEntity && term.phase === 'dormant') void term.wake()
    return term
  }

  /** Adds the entity to its partition, or returns the wait for that partition. @throws `NOT_OWNER` */
  #add(entity: EntityName): Openable<State> {
    const { membership } = this.options
    const partition = this.#partitionOf(entity)
    const served = this.partitions.open(partition)
    if (served !== undefined) return served.add(entity)
    const shard = partitionShard(partition)
    const owner = membership.log.ownerOf(shard)
    if (owner !== undefined && membership.termOf(shard) === undefined) throw this.ownedElsewhere(entity, owner)
    if (owner === undefined && joinedIn(membership.log.view, { isOut: () => false }).length === 0) {
      throw this.notOwner(entity, 'full')
    }
    if (membership.ended !== undefined) throw this.notOwner(entity, 'moving')
    return {
      isEnding: this.#isLeaving || !this.partitions.isWanted(partition),
      open: () => undefined,
      changed: (deadline, late) => this.#changed(deadline, late),
    }
  }

  async #changed(deadline: Deadline, late: () => unknown): Promise<void> {
    const wait = waitWithin<void>(this.options.runtime, deadline, late)
    void this.partitions.changes.wait().then(wait.resolve)
    await wait.ended
  }

  #removeTimer(durables: Durables, entity: EntityName, removal: TimerRemoval): Promise<boolean> {
    return this.#inTerm(entity, (served) => {
      const recordsOf = (wasSet: boolean): Sendable => {
        if (served.isEnding) throw this.notOwner(entity, 'moving')
        return removal.recordsOf(wasSet)
      }
      return served.whileUnloaded(() => durables.removeTimer(served, { ...removal, recordsOf }))
    })
  }

  #repair(entity: EntityName, change: (turn: EntityTurn) => unknown): Promise<unknown> {
    const moving = (): Error => this.notOwner(entity, 'moving')
    return this.#inTerm(entity, (served) =>
      served.update((_, turn) => change(turn), noOptions, {
        ignoresState: true,
        get endError() {
          return served.isEnding ? moving() : undefined
        },
      }),
    )
  }

  /** Calls `write` in a term of the entity, which it does not start. */
  async #inTerm<T>(entity: EntityName, write: (served: ServedEntity<State>) => Promise<T>): Promise<T> {
    const ending = this.served.get(entity)
    // A `start` that has failed ends the term just before the failure is recorded.
    if (ending?.isEnding === true) await waitAtMost(this.options.runtime, endingMs, ending.over)
    const served = this.served.get(entity) ?? this.servedPartitionOf(entity)?.add(entity)
    // The end of a term awaits only the writes that have begun before it.
    if (served === undefined || served.isEnding) throw this.notOwner(entity, 'moving')
    return await write(served).finally(() => served.beIdle())
  }

  async #deleteExpiredIds(entity: EntityName): Promise<void> {
    const known = this.served.get(entity)
    const served = known ?? this.servedPartitionOf(entity)?.add(entity)
    try {
      await served?.deleteExpiredIds()
    } finally {
      // With a short `idleMs`, a term that was idle from the start would end during its load.
      if (known === undefined) served?.beIdle()
    }
  }

  #partitionOf(entity: EntityName): number {
    return partitionOf(entity, this.partitions.shards.length)
  }
}

function withoutNotes<State>({ hooks, warn }: PartitionedOptions<State>): EntityHooks<State> {
  const limit = new WarningLimit()
  return {
    start: hooks.start,
    async finish(entity) {
      const note = await hooks.finish(entity)
      if (typeof note !== 'string' || !limit.allows()) return
      const message =
        "The checkpoint (note) that `finish` returned is dropped, because placement: 'partition' stores none; store it with update()"
      warn(entity.name as EntityName, undefined, message, 'dropped')
    },
  }
}
