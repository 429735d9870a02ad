/** The entities of a fleet in which each is claimed by itself, and has a row in the log. */
import { type EntityName, isShard, parseEntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { isTurnedDown } from '../log/last-term.js'
import { leastShapeAfter, shapeOf } from '../placement/newest-shape.js'
import { type ClaimPolicy, type PlacementCandidate, type PlacementContext, placed } from '../placement/placement.js'
import { EntityHost, type EntityHostOptions } from './entity-host.js'
import type { HandoffOptions, LastDeadlines, Move } from './entity-terms.js'
import { ExpiryList } from './expiry-list.js'
import type { HandleKind, ServedEntity, TermControl } from './served-entity.js'

// If `start` throws for an entity that was handed to this member, it would probably throw here again. For this long the
// member therefore claims that entity only if no other member can take it.
const leftOutMs = 30_000

export class ClaimedEntities<State> extends EntityHost<State> {
  readonly #placement: ClaimPolicy
  readonly #turnedDown: ExpiryList<EntityName>

  constructor(options: EntityHostOptions<State>, placement: ClaimPolicy) {
    const turnedDown = new ExpiryList<EntityName>(options.runtime, leftOutMs, () => undefined)
    super(options, {
      includes: (name) => !isShard(name),
      ended: (served) => {
        if (served.isTurnedDown && !served.isLost) turnedDown.add(served.name)
      },
    })
    this.#placement = placement
    this.#turnedDown = turnedDown
    this.sweepIds({
      mayBeVacant: true,
      owns: (entity) => options.membership.termOf(entity) !== undefined,
      deleteOwn: (entity) => this.served.get(entity)?.deleteExpiredIds(),
    })
  }

  protected get isLeaving(): boolean {
    return this.served.isLeaving
  }

  serving(): readonly Pick<ServedEntity<State>, 'name' | 'phase' | 'isInUse' | 'handles' | 'started'>[] {
    return [...this.served.existing(({ phase }) => phase === 'serving')]
  }

  async forget(text: string, signal: AbortSignal): Promise<void> {
    const { membership, durables } = this.options
    const entity = parseEntityName(membership.fleet, text)
    // The fleet's log does not show whether an entity has durable state.
    let mayHaveState = durables !== undefined
    const deadline = { expiresAt: Number.POSITIVE_INFINITY, signal }
    const hasRow = (): boolean => membership.log.view.entities.newest.has(entity)
    if (this.served.get(entity) === undefined) await membership.log.readToEnd(deadline)
    do {
      signal.throwIfAborted()
      const owner = membership.log.ownerOf(entity)
      if (this.served.get(entity) === undefined) {
        if (owner !== undefined) throw this.ownedElsewhere(entity, owner)
        if (!hasRow() && !mayHaveState) return
      }
      const served = this.served.forget(entity, mayHaveState)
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
    return this.served.handOff(moves, options)
  }

  terms(): Iterable<TermControl> {
    return this.served.values()
  }

  /** Returns a function that picks another member for an entity. It counts earlier picks as that member's entities. */
  successors(): (entity: EntityName) => MemberId | undefined {
    const inFlight = new Map<MemberId, number>()
    return (entity) => {
      const successor = placed(this.options.membership.log.view, entity, { ...this.#amongOthers(), inFlight })
      if (successor !== undefined) inFlight.set(successor.member, (inFlight.get(successor.member) ?? 0) + 1)
      return successor?.member
    }
  }

  /** Hands off the entities in use and releases the others. Resolves when done, or when the signal aborts. */
  async endAll(signal: AbortSignal, graceMs: number, last?: LastDeadlines): Promise<void> {
    this.stopSweep()
    const next = this.successors()
    await this.served.leave(
      (entity, wasInUse) => (wasInUse ? next(entity) : undefined),
      signal,
      graceMs,
      undefined,
      last,
    )
  }

  override close(): Promise<void> {
    this.#turnedDown.clear()
    return super.close()
  }

  protected mayForget(entity: EntityName): boolean {
    const { membership } = this.options
    return membership.termOf(entity) !== undefined || (membership.log.ownerOf(entity) === undefined && !this.isLeaving)
  }

  /** Claims the entity if needed. */
  protected termFor(entity: EntityName, kind: HandleKind): ServedEntity<State> {
    const { membership } = this.options
    const served = this.served.get(entity)
    const isFull = this.isFullFor(served, kind)
    const serve = (): ServedEntity<State> => {
      if (isFull) throw this.fullError(entity)
      return this.served.serve(entity)
    }
    if (served?.isLost === false || membership.termOf(entity) !== undefined) return serve()
    const owner = membership.log.ownerOf(entity)
    if (owner !== undefined) throw this.ownedElsewhere(entity, owner)
    // Prefer another member if `start` recently threw here after a handoff, or if an earlier `start` or `finish` of the
    // entity is still running here. A defined `served` is such a case: its term was lost but is not over yet.
    const isUnfit = served !== undefined || this.#turnedDown.has(entity) || this.options.lingering.has(entity)
    if (kind === 'hold' && !isUnfit && !isFull && !this.served.isLeaving) return this.served.serve(entity)
    const placed = this.#placed(entity, isUnfit || isFull)
    if (placed === undefined) throw this.notOwner(entity, 'full')
    if (placed.member !== membership.member)
      throw this.notOwner(entity, 'served', { member: placed.member, address: placed.row.address })
    return serve()
  }

  /** Picks the member for a vacant entity. With `isUnfit`, this member is picked only if no other can take it. */
  #placed(entity: EntityName, isUnfit: boolean): PlacementCandidate | undefined {
    const { membership, runtime } = this.options
    const { member: self, log } = membership
    if (this.served.isLeaving || isUnfit) {
      const other = placed(log.view, entity, this.#amongOthers())
      if (other !== undefined || this.served.isLeaving) return other
    }
    // If the last owner released the entity because `start` threw, take the entity here, if this member is eligible.
    // Normal placement could send it back to the member on which it has just failed.
    const isNamed = isTurnedDown(log.view.entities.newest.get(entity)?.row)
    const isOut = (member: MemberId): boolean => member !== self && membership.isExpired(member)
    // The context is written out in full, because spreading a shared object would take longer than `placed` itself.
    return placed(log.view, entity, {
      policy: this.#placement,
      asked: self,
      isNamed,
      isOut,
      wallNow: runtime.wallNow(),
    })
  }

  #amongOthers(): PlacementContext {
    const { membership, runtime } = this.options
    const leastShape = leastShapeAfter(membership.facts)
    const isOut = (member: MemberId): boolean =>
      membership.receivingSessionOf(member) === undefined || shapeOf(membership.log.view, member) < leastShape
    return { policy: this.#placement, asked: membership.member, isOut, wallNow: runtime.wallNow() }
  }
}
