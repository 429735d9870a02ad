/**
 * This member's `ServedEntity` objects: creates them from the log, releases idle ones, and hands others off.
 *
 * While a session runs, every entity that the log assigns to it has exactly one such object (its term). So no `start`
 * begins before the previous `finish` has settled. Placement is decided elsewhere.
 */
import { Deadlines } from '../../base/deadlines.js'
import type { CoordinationError } from '../../base/errors.js'
import { withSignal } from '../../base/linked-signal.js'
import { wallNow } from '../../base/runtime.js'
import { withinTime } from '../../cluster/deadline.js'
import type { EntityReason } from '../../format/fleet/entity.js'
import type { FleetKey } from '../../format/fleet/key.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import { unused } from './ending.js'
import { IdleList } from './idle-list.js'
import { lastTermIn } from './last-term.js'
import { Barrier, Throttle } from './pacing.js'
import { type EntityContext, ServedEntity, type TermKeeper } from './served-entity.js'

export interface ServedEntitiesOptions<State> extends EntityContext<State> {
  /** How long an unused entity is kept, in ms. Infinity keeps it for ever. */
  readonly idleMs: number
  /** Selects the names that this instance manages: entities and shards have separate instances. */
  includes(name: EntityName): boolean
  ended?(served: ServedEntity<State>): void
}

export interface Move {
  readonly entity: EntityName
  /** Picks the next owner when the row is written. If there is none, or it is leaving, the entity is released. */
  readonly to: () => MemberId | undefined
  /** Called once, just before the entity is stopped. Returning false cancels its move. */
  readonly isWanted?: () => boolean
}

export interface HandoffOptions {
  readonly reason: EntityReason
  /** For how long open handles may still be used, in ms. */
  readonly graceMs: number
}

/** The fraction of the grace period that a leaving member waits for its draining row before it stops serving. */
const noticePartOfGrace = 1 / 20

export class ServedEntities<State> {
  readonly #options: ServedEntitiesOptions<State>
  readonly #keeper: TermKeeper<State>
  readonly #served = new Map<EntityName, ServedEntity<State>>()
  /** Terms that ended between two sessions. The log may still assign their entities to this member. */
  readonly #interrupted = new Map<EntityName, ServedEntity<State>>()
  /** Changed keys whose terms are not created yet. `get` and `values` create them first, so none is missed. */
  #backlog: readonly FleetKey[] | undefined
  readonly #idle: IdleList<ServedEntity<State>>
  readonly #starts: Throttle
  readonly #finishes: Throttle
  readonly #graces = new Set<IdleList<ServedEntity<State>>>()
  readonly #unlisten: readonly (() => void)[]
  #unreported = 0
  #isLeaving = false

  constructor(options: ServedEntitiesOptions<State>) {
    const { membership, runtime, idleMs } = options
    this.#options = options
    this.#idle = new IdleList(runtime, idleMs, (served) => served.end(unused))
    this.#starts = new Throttle(runtime)
    this.#finishes = new Throttle(runtime)
    this.#keeper = {
      ...options,
      deadlines: new Deadlines(runtime, (waiter) => waiter.settle({ error: waiter.late() })),
      used: (served) => this.#idle.delete(served),
      unused: (served) => this.#idle.add(served),
      over: (served) => this.#remove(served),
    }
    this.#unlisten = [
      membership.listen({ running: () => this.#takeUpAll(), lost: (error) => this.#lose(error) }),
      membership.log.listen({
        changed: (keys) => (keys === undefined ? this.#takeUpAll() : this.#takeUpChanged(keys)),
        ended: () => undefined,
      }),
    ]
    this.#takeUpAll()
  }

  get isLeaving(): boolean {
    return this.#isLeaving
  }

  /** The entity that has waited longest for its claim, `start` or `finish`, and for how many ms. */
  get longestWait(): { readonly entity: EntityName; readonly ms: number } | undefined {
    const now = this.#options.runtime.monotonicNow()
    let longest: { entity: EntityName; ms: number } | undefined
    for (const { name, waitingSince = now } of this.values()) {
      if (now - waitingSince > (longest?.ms ?? 0)) longest = { entity: name, ms: now - waitingSince }
    }
    return longest
  }

  get(name: EntityName): ServedEntity<State> | undefined {
    this.#takeUpBacklog()
    return this.#served.get(name)
  }

  values(): IterableIterator<ServedEntity<State>> {
    this.#takeUpBacklog()
    return this.#served.values()
  }

  /** Returns the entity's term, starting it if dormant. If there is none, claims the entity with `reason`. */
  serve(name: EntityName, reason: EntityReason = 'placement'): ServedEntity<State> {
    const known = this.get(name)
    if (known !== undefined) {
      if (!this.#isLeaving) void known.wake()
      return known
    }
    const served = new ServedEntity(this.#keeper, name)
    this.#served.set(name, served)
    void served.claim(reason)
    return served
  }

  /** Ends the entity's term without `finish`, and deletes its row. A vacant entity is claimed first, not started. */
  forget(name: EntityName): ServedEntity<State> {
    const served = this.get(name) ?? this.serve(name)
    served.end({ why: 'the entity was forgotten', isForgotten: true })
    served.endHandles()
    return served
  }

  /**
   * Hands entities to other members: aborts their signals, runs `finish` for 16 at a time, and batches their rows into
   * transactions. An entity is served until its turn comes. One that is already ending keeps that ending, with the
   * shorter grace period. Resolves when all terms are over, and never rejects.
   */
  async handOff(moves: readonly Move[], { reason, graceMs }: HandoffOptions): Promise<void> {
    const { runtime } = this.#options
    const moving = moves.flatMap(({ entity, to, isWanted }) => {
      const served = this.get(entity)
      return served === undefined ? [] : [{ served, to, isWanted }]
    })
    const rows = new Barrier(runtime, moving.length)
    const grace = new IdleList<ServedEntity<State>>(runtime, graceMs, (served) => served.endHandles())
    const why = `it moves away from this member (${reason})`
    this.#graces.add(grace)
    for (const { served, to, isWanted } of moving.sort((a, b) => turnOf(a.served) - turnOf(b.served))) {
      if (served.phase === 'serving') await this.#finishes.run(async () => undefined)
      if (isWanted?.() === false || served.isEnding) void rows.arrive()
      else served.end({ why, handoff: { to, reason, rows, finishes: this.#finishes } })
      if (served.isEnding && served.isInUse) grace.add(served)
    }
    await Promise.all(moving.flatMap(({ served }) => (served.isEnding ? served.over : [])))
    grace.clear()
    this.#graces.delete(grace)
  }

  /**
   * Ends every term and starts no new one. Resolves when all are over, or when the signal aborts.
   *
   * Queue the member's draining row first. No handoff is written before that row, so entities are served until the log
   * shows it, and end right after `stopWork` is called. `successorOf` is called like `Move.to`.
   */
  async leave(
    successorOf: (entity: EntityName, wasInUse: boolean) => MemberId | undefined,
    signal: AbortSignal,
    graceMs: number,
    stopWork?: () => void,
  ): Promise<void> {
    const { membership, runtime } = this.#options
    this.#isLeaving = true
    const moveOf = (served: ServedEntity<State>): Move => {
      const { name, isInUse } = served
      // Also hand off an entity opened since: after a release, its caller would need another transaction to claim it.
      return { entity: name, to: () => successorOf(name, isInUse || served.isInUse) }
    }
    const end = (terms: readonly ServedEntity<State>[]): Promise<void> =>
      this.handOff(terms.map(moveOf), { reason: 'drain', graceMs })
    // Dormant terms are entities handed to this member while it leaves, or those whose last row failed to commit.
    const endDormant = (): Promise<void> => end([...this.values()].filter(({ phase }) => phase === 'dormant'))
    const arrived = membership.handoffsArrived(signal)
    void end([...this.values()].filter(({ phase }) => phase !== 'serving'))
    const expiresAt = runtime.monotonicNow() + graceMs * noticePartOfGrace
    await withinTime(runtime, arrived, { expiresAt, signal }).catch(() => undefined)
    stopWork?.()
    const passes = [end([...this.values()]), arrived.then(endDormant)]
    await withSignal(Promise.all(passes).then(endDormant), signal).catch(() => undefined)
    const entity = this.longestWait?.entity
    if (entity === undefined) return
    const message = `The time to leave is up. Entities that are released without a clean end: ${this.#served.size}, such as '${entity}'`
    this.#options.warn(entity, undefined, message)
  }

  close(): void {
    for (const unlisten of this.#unlisten) unlisten()
    for (const grace of this.#graces) grace.clear()
    this.#idle.clear()
    this.#starts.clear()
    this.#finishes.clear()
  }

  #remove(served: ServedEntity<State>): void {
    this.#served.delete(served.name)
    if (this.#options.membership.session === undefined) {
      if (served.term >= 0n) this.#interrupted.set(served.name, served)
    } else this.#takeUp(served.name, served)
    this.#options.ended?.(served)
  }

  /**
   * Creates the term of an entity that the log assigns to this member. It starts at once after a handoff, received or
   * aborted. After a loss or an unanswered claim it stays dormant until it is opened or its idle time ends.
   */
  #takeUp(name: EntityName, former = this.#interrupted.get(name)): void {
    const { membership, includes } = this.#options
    const term = this.#served.has(name) || !includes(name) ? undefined : membership.termOf(name)
    if (term === undefined) return
    const row = membership.log.view.entities.newest.get(name)?.row
    const isResumed = former?.term === term
    const isHandoff = !isResumed && row?.reason !== 'placement'
    const last = isResumed ? former.last : lastTermIn(row, isHandoff)
    const handoffReason = isHandoff ? row?.reason : undefined
    const served = new ServedEntity(this.#keeper, name, { term, last, handoffReason })
    this.#served.set(name, served)
    if (this.#isLeaving) return
    if (isHandoff || (isResumed && former.isHandedOff)) this.#starts.add(() => served.wake())
    else {
      this.#idle.add(served)
      void this.#reportDormant(name, row?.since)
    }
  }

  /** Logs one warning for all entities that become dormant in the same tick, as all do after a lost lease. */
  async #reportDormant(name: EntityName, since = 0n): Promise<void> {
    if (this.#unreported++ > 0) return
    await Promise.resolve()
    const seconds = Math.max(0, Number((wallNow(this.#options.runtime) - since) / 1_000n))
    const example = `such as '${name}', owned for ${seconds} s`
    const message = `This member owns entities that it does not serve: ${this.#unreported}, ${example}. Each starts when it is next opened`
    this.#unreported = 0
    this.#options.warn(name, undefined, message)
  }

  /** Defers creating terms once the start queue is full, so the first entities of a large handoff start sooner. */
  #takeUpChanged(keys: readonly FleetKey[]): void {
    const mayDefer = this.#backlog === undefined && !this.#starts.isFull
    for (const key of keys) {
      if (mayDefer && this.#starts.isFull) {
        this.#backlog = keys
        this.#starts.add(async () => this.#takeUpBacklog())
        return
      }
      if (key.kind === 'entity') this.#takeUp(key.entity)
    }
  }

  #takeUpBacklog(): void {
    const keys = this.#backlog
    if (keys === undefined) return
    this.#backlog = undefined
    for (const key of keys) if (key.kind === 'entity') this.#takeUp(key.entity)
  }

  #takeUpAll(): void {
    const { session, log } = this.#options.membership
    if (session === undefined) return
    for (const [name, { row }] of log.view.entities.newest) if (row?.owner?.session === session) this.#takeUp(name)
    this.#interrupted.clear()
  }

  #lose(error: CoordinationError): void {
    for (const served of [...this.#served.values()]) served.lose(error)
    this.#idle.clear()
  }
}

/** The sort key of a handoff: first terms that are not serving, then those in use, whose grace period takes time. */
function turnOf({ phase, isInUse }: Pick<ServedEntity<unknown>, 'phase' | 'isInUse'>): number {
  if (phase !== 'serving') return 0
  return isInUse ? 1 : 2
}
