/** Implements `Fleet.open`: looks up the owner in the log, then serves the entity, claims it, or names its owner. */

import { type CoordinationError, coordinationError } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import { workTimeoutMs } from '../../base/work-timeout.js'
import { type EntityName, isShard, parseEntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { IdSweeper } from '../durable/id-sweeper.js'
import type { EntityOwner } from '../log/fleet-view.js'
import { isTurnedDown } from '../log/last-term.js'
import { type Placement, type PlacementCandidate, type PlacementContext, placed } from '../placement/placement.js'
import type { OwnedEntity } from './handle.js'
import { IdleList } from './idle-list.js'
import { type HandoffOptions, type LastDeadlines, type Move, ServedEntities } from './served-entities.js'
import type { EntityContext, HandleKind, ServedEntity, TermControl } from './served-entity.js'

/** Options of `open`. */
export interface OpenOptions {
  /** Aborts the wait for the entity. Without a signal, `open` waits 2 s for a moving entity, then rejects. */
  readonly signal?: AbortSignal | undefined
  /**
   * If true, ends the handle of any earlier exclusive `open` of this entity. The entity is then released as soon as its
   * last handle closes, instead of after `idleMs`. Default false.
   */
  readonly exclusive?: boolean | undefined
}

export interface EntitiesOptions<State> extends EntityContext<State> {
  readonly placement: Placement
  readonly idleMs: number
  readonly maxHandles?: number
  /** By entity, a `start` or `finish` still running after a leave or forced move. The next `start` waits for it. */
  readonly lingering: Map<string, Promise<unknown>>
}

type OpenRefusal = 'served' | 'moving' | 'expired' | 'full'

const movingMs = 2_000
const retryAfterMs = 1_000
// If `start` throws for an entity that was handed to this member, it would probably throw here again. For this long the
// member therefore claims that entity only if no other member can take it.
const leftOutMs = 30_000

export class Entities<State> {
  readonly #options: EntitiesOptions<State>
  readonly #terms: ServedEntities<State>
  readonly #turnedDown: IdleList<EntityName>
  readonly #sweeper: IdSweeper | undefined

  constructor(options: EntitiesOptions<State>) {
    const { hooks, lingering } = options
    this.#options = options
    this.#turnedDown = new IdleList(options.runtime, leftOutMs, () => undefined)
    this.#terms = new ServedEntities({
      ...options,
      hooks: {
        ...hooks,
        start: async (entity, last) => {
          const earlier = lingering.get(entity.name)
          if (earlier !== undefined) await withSignal(earlier, entity.signal)
          return await hooks.start(entity, last)
        },
      },
      abandoned: (name, call) => this.#linger(name, call),
      includes: (name) => !isShard(name),
      ended: (served) => {
        if (served.isTurnedDown && !served.isLost) this.#turnedDown.add(served.name)
      },
    })
    this.#sweeper = options.durables?.sweepIds({
      deleteOwn: (entity) => this.#terms.get(entity)?.deleteExpiredIds(),
      warn: options.warn,
    })
  }

  get longestWait(): ServedEntities<State>['longestWait'] {
    return this.#terms.longestWait
  }

  get problem(): string | undefined {
    return this.#options.durables?.problem
  }

  get indexedKeys(): number | undefined {
    return this.#options.durables?.indexedKeys
  }

  serving(): readonly Pick<ServedEntity<State>, 'name' | 'phase' | 'isInUse' | 'handles' | 'started'>[] {
    return [...this.#terms.existing(({ phase }) => phase === 'serving')]
  }

  async open(text: string, { signal, exclusive = false }: OpenOptions): Promise<OwnedEntity<State>> {
    const entity = this.#terms.get(text as EntityName)?.name ?? parseEntityName(this.#options.membership.fleet, text)
    return this.#open(entity, exclusive ? 'exclusive' : 'shared', signal)
  }

  /**
   * Opens a handle that keeps the entity on this member while an HTTP request for it is handled. Until it is closed,
   * the request handler's own `open` succeeds, even if a handoff has begun. The router has already chosen this member,
   * so an entity without an owner is normally claimed here without running placement again.
   */
  hold(entity: EntityName, signal: AbortSignal | undefined): Promise<OwnedEntity<State>> {
    return this.#open(entity, 'hold', signal)
  }

  async forget(text: string, signal: AbortSignal): Promise<void> {
    const { membership, durables } = this.#options
    const entity = parseEntityName(membership.fleet, text)
    // The fleet's log does not show whether an entity has durable state.
    let mayHaveState = durables !== undefined
    const deadline = { expiresAt: Number.POSITIVE_INFINITY, signal }
    const hasRow = (): boolean => membership.log.view.entities.newest.has(entity)
    if (this.#terms.get(entity) === undefined) await membership.log.readToEnd(deadline)
    do {
      signal.throwIfAborted()
      const owner = membership.log.ownerOf(entity)
      if (this.#terms.get(entity) === undefined) {
        if (owner !== undefined) throw this.#ownedElsewhere(entity, owner)
        if (!hasRow() && !mayHaveState) return
      }
      const served = this.#terms.forget(entity, mayHaveState)
      // Others may have served the entity since that row was committed, so the end of this term is too early to count.
      const isTooLate = served.hasBegunLastRow
      await served.changed(deadline, () => undefined)
      if (isTooLate) {
        await membership.log.readToEnd(deadline)
        continue
      }
      mayHaveState &&= !served.isErased
      // A row that the log shows now is that of a new term, which must not be forgotten too.
      if (served.isRowDeleted && !mayHaveState) return
    } while (hasRow() || mayHaveState)
  }

  handOff(moves: Iterable<Move>, options: HandoffOptions): Promise<void> {
    return this.#terms.handOff(moves, options)
  }

  terms(): Iterable<TermControl> {
    return this.#terms.values()
  }

  /** Returns a function that picks another member for an entity. It counts earlier picks as that member's entities. */
  successors(): (entity: EntityName) => MemberId | undefined {
    const inFlight = new Map<MemberId, number>()
    return (entity) => {
      const successor = placed(this.#options.membership.log.view, entity, { ...this.#amongOthers(), inFlight })
      if (successor !== undefined) inFlight.set(successor.member, (inFlight.get(successor.member) ?? 0) + 1)
      return successor?.member
    }
  }

  /** Hands off the entities in use and releases the others. Resolves when done, or when the signal aborts. */
  async endAll(signal: AbortSignal, graceMs: number, last?: LastDeadlines): Promise<void> {
    this.#sweeper?.stop()
    const next = this.successors()
    await this.#terms.leave(
      (entity, wasInUse) => (wasInUse ? next(entity) : undefined),
      signal,
      graceMs,
      undefined,
      last,
    )
  }

  close(): void {
    for (const { name, over } of this.#terms.existing(({ isParked }) => !isParked)) this.#linger(name, over)
    this.#terms.close()
    this.#turnedDown.clear()
    this.#sweeper?.stop()
    this.#options.durables?.close()
  }

  #linger(name: EntityName, call: Promise<unknown>): void {
    const { lingering } = this.#options
    if (lingering.has(name)) return
    lingering.set(
      name,
      Promise.allSettled([call]).then(() => lingering.delete(name)),
    )
  }

  async #open(entity: EntityName, kind: HandleKind, signal: AbortSignal | undefined): Promise<OwnedEntity<State>> {
    const { membership, runtime } = this.#options
    const calledAt = runtime.monotonicNow()
    for (;;) {
      signal?.throwIfAborted()
      const served = this.#termFor(entity, kind)
      const handle = served.open(kind)
      if (handle !== undefined) return handle
      const moveMs = signal === undefined ? movingMs : Number.POSITIVE_INFINITY
      const expiresAt = calledAt + (served.isEnding ? moveMs : workTimeoutMs(membership.leaseMs))
      await served.changed({ expiresAt, ...(signal && { signal }) }, () => this.#notOwner(entity, 'moving'))
    }
  }

  /** Returns the entity's `ServedEntity`, claiming the entity if needed. @throws `NOT_OWNER` if it belongs elsewhere */
  #termFor(entity: EntityName, kind: HandleKind): ServedEntity<State> {
    const { membership, maxHandles = Number.POSITIVE_INFINITY } = this.#options
    const { ended } = membership
    if (ended !== undefined && ended.code !== 'DECOMMISSIONED' && !this.#terms.isLeaving) throw ended
    const served = this.#terms.get(entity)
    const isFull = membership.traffic.handles >= maxHandles && served?.hasPlaceFor(kind) !== true
    const serve = (): ServedEntity<State> => {
      if (!isFull) return this.#terms.serve(entity)
      throw this.#notOwner(
        entity,
        'full',
        undefined,
        `it has ${maxHandles} open handles; add members, or raise maxHandles`,
      )
    }
    if (served?.isLost === false || membership.termOf(entity) !== undefined) return serve()
    const owner = membership.log.ownerOf(entity)
    if (owner !== undefined) throw this.#ownedElsewhere(entity, owner)
    // Prefer another member if `start` recently threw here after a handoff, or if an earlier `start` or `finish` of the
    // entity is still running here. A defined `served` is such a case: its term was lost but is not over yet.
    const isUnfit = served !== undefined || this.#turnedDown.has(entity) || this.#options.lingering.has(entity)
    if (kind === 'hold' && !isUnfit && !isFull && !this.#terms.isLeaving) return this.#terms.serve(entity)
    const placed = this.#placed(entity, isUnfit || isFull)
    if (placed === undefined) throw this.#notOwner(entity, 'full')
    if (placed.member !== membership.member)
      throw this.#notOwner(entity, 'served', { member: placed.member, address: placed.row.address })
    return serve()
  }

  /** Picks the member for a vacant entity. With `isUnfit`, this member is picked only if no other can take it. */
  #placed(entity: EntityName, isUnfit: boolean): PlacementCandidate | undefined {
    const { membership, placement, runtime } = this.#options
    const { member: self, log } = membership
    if (this.#terms.isLeaving || isUnfit) {
      const other = placed(log.view, entity, this.#amongOthers())
      if (other !== undefined || this.#terms.isLeaving) return other
    }
    // If the last owner released the entity because `start` threw, take the entity here, if this member is eligible.
    // Normal placement could send it back to the member on which it has just failed.
    const isNamed = isTurnedDown(log.view.entities.newest.get(entity)?.row)
    const isOut = (member: MemberId): boolean => member !== self && membership.isExpired(member)
    // The context is written out in full, because spreading a shared object would take longer than `placed` itself.
    return placed(log.view, entity, { policy: placement, asked: self, isNamed, isOut, wallNow: runtime.wallNow() })
  }

  #amongOthers(): PlacementContext {
    const { membership, placement, runtime } = this.#options
    const isOut = (member: MemberId): boolean => membership.receivingSessionOf(member) === undefined
    return { policy: placement, asked: membership.member, isOut, wallNow: runtime.wallNow() }
  }

  #ownedElsewhere(entity: EntityName, { member }: EntityOwner): CoordinationError {
    const { membership } = this.#options
    if (member === undefined) return this.#notOwner(entity, 'moving')
    if (member === membership.member || membership.isExpired(member)) return this.#notOwner(entity, 'expired')
    const address = membership.log.view.members.newest.get(member)?.row?.address
    return this.#notOwner(entity, 'served', { member, address })
  }

  #notOwner(
    entity: EntityName,
    reason: OpenRefusal,
    owner?: { readonly member: MemberId; readonly address: string | undefined },
    why = words[reason],
  ): CoordinationError {
    const { fleet } = this.#options.membership
    const who =
      owner === undefined
        ? why
        : `'${owner.member}' has it${owner.address === undefined ? '' : `, at ${owner.address}`}`
    return coordinationError('NOT_OWNER', `This process does not serve the entity '${entity}' of '${fleet}': ${who}`, {
      fleet,
      entity,
      reason,
      retryAfterMs: reason === 'served' ? 0 : retryAfterMs,
      ...(owner !== undefined && { owner: owner.member }),
      ...(owner?.address !== undefined && { address: owner.address }),
    })
  }
}

const words: { readonly [Reason in OpenRefusal]: string } = {
  served: 'another member has it',
  moving: 'it is being started, or handed over; try again soon',
  expired: "its owner's lease has expired, and it can be taken when that member is evicted; try again soon",
  full: 'no member may take it; start more members',
}
