/**
 * One partition of the state topic while this member serves it, with its entities, its mailboxes and the wait for its
 * move.
 *
 * A former owner that lives still has a valid token. So the partition's row is written only after `settled`, when no
 * entity can be opened any more, and all their writes and erasures have ended.
 */

import { deferred } from '../../base/deferred.js'
import { whenAborted } from '../../base/linked-signal.js'
import type { Notifier } from '../../base/notifier.js'
import type { Runtime, Timer } from '../../base/runtime.js'
import { longPollMs } from '../../client/internals.js'
import type { EntityName } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { LossKind } from '../../telemetry/losses.js'
import type { StateStore } from '../durable/store/state-store.js'
import type { Membership } from '../member/membership.js'
import type { Mailboxes } from '../messages/mailboxes.js'
import type { Scheduler } from '../messages/scheduler.js'
import type { EntityTerms, Move } from '../serving/entity-terms.js'
import type { Ownership } from '../serving/handle.js'
import type { EntityPartition, ServedEntity } from '../serving/served-entity.js'
import type { ShardStart, ShardWorker } from '../shards/shard-set.js'

/** The context that the partitions of one member share. */
export interface PartitionContext<State> {
  readonly membership: Membership
  readonly runtime: Runtime
  readonly terms: EntityTerms<State>
  readonly store: StateStore
  readonly scheduler: Scheduler
  /** The fleet has neither `start` nor `finish`. */
  readonly isBare: boolean
  /**
   * When an idle entity of any partition last ended in time, in monotonic ms. They all share one queue for `finish`.
   */
  readonly lastFinish: { at: number }
  /** Notified when a partition takes no further entity. */
  readonly changes: Notifier
  warn(entity: EntityName, error: unknown, message: string, loss?: LossKind): void
}

/** Since when (monotonic ms) a move has this target, and the target shows this progress. */
interface TargetWait {
  readonly at: number
  readonly target: MemberId | undefined
  readonly progress: number | undefined
}

/**
 * How long the source of a move waits for a target that shows no progress. The deadline of a `leave` can end the wait
 * sooner.
 */
const longestWaitMs = 30_000
// Callers of all entities wait while a partition ends, and an `open` gives up after 2 s.
const handlesGraceMs = 1_000
const haltAfterMs = 1_500
/** `finishIdle` waits this long for the next entity to end. */
const longestStallMs = 5_000

export class ServedPartition<State> implements ShardWorker, EntityPartition {
  readonly name: EntityName
  readonly term: bigint
  readonly isBare: boolean
  readonly #settled = deferred<void>()
  readonly settled: Promise<void> = this.#settled.promise
  /** Undefined if the state topic can no longer be used. */
  readonly mailboxes: Mailboxes | undefined
  readonly #options: PartitionContext<State>
  readonly #number: number
  readonly #replan: () => void
  /** In monotonic ms. */
  readonly #servedSince: number
  readonly #entities = new Set<ServedEntity<State>>()
  #isOpen = true
  #isEmptied = false
  #haltTimer: Timer | undefined
  /** Set while the plan gives the partition to another member. */
  #targetWait: TargetWait | undefined
  /** The entities that were idle when `finishIdle` was first called, and have not ended. */
  #idle: { readonly left: Set<ServedEntity<State>>; progressAt: number } | undefined

  constructor(options: PartitionContext<State>, { name, term, signal }: Ownership, start: ShardStart) {
    const { membership, runtime, store, scheduler } = options
    const { number: partition, isAfterCrash, replan } = start
    this.name = name as EntityName
    this.term = term
    this.isBare = options.isBare
    this.#options = options
    this.#number = partition
    this.#replan = replan
    this.#servedSince = runtime.monotonicNow()
    const inbox = store.own(partition, () => scheduler.wake())
    const uncleanAt = isAfterCrash ? membership.brokerNow() : undefined
    this.mailboxes = inbox && scheduler.add({ partition, term: { name: this.name, term }, inbox, uncleanAt })
    whenAborted(signal, () => this.stop())
  }

  /** Whether entities may be added. */
  get isOpen(): boolean {
    return this.#isOpen
  }

  /**
   * Set if Kafka does not respond to the partition's Fetches. The lease is still renewed, so nothing else shows that.
   */
  get problem(): string | undefined {
    const { membership, runtime, store } = this.#options
    const since = this.#servedSince
    const silentMs = runtime.monotonicNow() - Math.max(since, store.lastResponseAt(this.#number) ?? since)
    // An idle partition responds only once in a long poll, and a poll begins anew when a partition is added to it.
    if (!this.#isOpen || silentMs <= Math.max((2 * membership.leaseMs) / 3, 2 * longPollMs)) return undefined
    return `No Fetch of ${store.topic}-${this.#number} has succeeded for ${Math.round(silentMs)} ms, so this member sees no new messages there, and loads of state may fail; check the partition's leader and the network to it, or drain this member`
  }

  add(entity: EntityName): ServedEntity<State> {
    const served = this.#options.terms.addWithin(this, entity)
    this.#entities.add(served)
    return served
  }

  ended(served: ServedEntity<State>): void {
    this.#entities.delete(served)
    if (this.#idle?.left.has(served) === true) this.#options.lastFinish.at = this.#options.runtime.monotonicNow()
    this.#trackProgress(served)
    this.#settleIfDone()
  }

  /** Whether the move may begin. The partition is served on while the target reads it ahead. */
  mayGoTo(target: MemberId | undefined): boolean {
    const { membership, runtime, store } = this.#options
    const now = runtime.monotonicNow()
    const row = target === undefined ? undefined : membership.log.view.members.newest.get(target)?.row
    const known = this.#targetWait
    const keepsWait = known !== undefined && known.target === target && known.progress === row?.readProgress
    const since = keepsWait ? known : { at: now, target, progress: row?.readProgress }
    this.#targetWait = since
    const isTargetReady = target === undefined || row?.readyPartitions?.includes(this.#number)
    // Without its own index this member serves nobody, so waiting would gain nothing.
    const hasWaited = isTargetReady === true || !store.isIndexed(this.#number) || now - since.at >= longestWaitMs
    return hasWaited && this.#finishIdle()
  }

  /**
   * Calls `finish` for the idle entities while the partition is still served, so that few are left when callers have to
   * wait. Returns whether that is done, or was given up.
   */
  #finishIdle(): boolean {
    if (this.isBare) return true
    const now = this.#options.runtime.monotonicNow()
    if (this.#idle === undefined) {
      const left = new Set([...this.#entities].filter(({ isInUse }) => !isInUse))
      this.#idle = { left, progressAt: now }
      this.#handOff(left, (served) => {
        if (served.isInUse) this.#trackProgress(served)
        return !served.isInUse
      })
    }
    const { left, progressAt } = this.#idle
    if (now - progressAt >= longestStallMs) {
      // While calls succeed in other partitions, the entities here may only be waiting in the queue.
      const isHopeless = now - this.#options.lastFinish.at >= longestStallMs
      const stalled = [...left].filter(({ isEnding, finishCalledAt = now }) =>
        isHopeless ? isEnding : now - finishCalledAt >= longestStallMs,
      )
      for (const served of isHopeless ? left : stalled) left.delete(served)
      this.#force(stalled)
    }
    return left.size === 0
  }

  /** Call it when the plan leaves the partition here. */
  stay(): void {
    this.#targetWait = this.#idle = undefined
  }

  stop(): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    if (this.mailboxes !== undefined) this.#options.scheduler.remove(this.mailboxes)
    this.#options.changes.notify()
    this.#haltTimer = this.#options.runtime.setTimer(haltAfterMs, () => this.#force([...this.#entities]))
    if (this.isBare) for (const served of this.#entities) if (served.isSpare) served.end({ why: 'its partition moves' })
    this.#handOff(this.#entities, () => true)
    this.#settleIfDone()
  }

  async halt(): Promise<void> {
    this.stop()
    this.#force([...this.#entities])
    await this.settled
  }

  #handOff(entities: ReadonlySet<ServedEntity<State>>, isWanted: (served: ServedEntity<State>) => boolean): void {
    // `handOff` takes the moves in slices. A lost lease stops all partitions in one tick of the event loop.
    function* moves(): Generator<Move> {
      for (const served of entities)
        yield { entity: served.name, to: () => undefined, isWanted: () => isWanted(served) }
    }
    if (entities.size > 0) void this.#options.terms.handOff(moves(), { reason: 'share', graceMs: handlesGraceMs })
  }

  #force(left: readonly ServedEntity<State>[]): void {
    const unfinished = left.filter(({ stall, isLost }) => !isLost && stall !== 'kafka')
    for (const served of left) served.force('its partition moves')
    if (unfinished[0] === undefined) return
    const { name } = unfinished[0]
    const message = `The handover of the partition '${this.name}' timed out. Entities released before their work had ended: ${unfinished.length}, such as '${name}'. Look for work of that entity that is slow or hangs`
    this.#options.warn(name, undefined, message, 'cut-work')
  }

  #trackProgress(served: ServedEntity<State>): void {
    if (this.#idle?.left.delete(served) !== true) return
    this.#idle.progressAt = this.#options.runtime.monotonicNow()
    if (this.#idle.left.size === 0) this.#replan()
  }

  #settleIfDone(): void {
    if (this.#isOpen || this.#entities.size > 0 || this.#isEmptied) return
    this.#isEmptied = true
    this.#haltTimer?.cancel()
    const end = (): void => {
      this.#options.store.disown(this.#number)
      this.#settled.resolve()
    }
    const writing = this.mailboxes?.writeLast()
    if (writing === undefined) end()
    else void writing.then(end)
  }
}
