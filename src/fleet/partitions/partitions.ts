/**
 * The partitions of the state topic as a set of shards: which of them this member serves, and which it indexes.
 *
 * Every member computes the same plan. The target of a move reads the partition ahead, and says so in its row. The source
 * serves on until then, so that callers wait only for the handoff.
 */
import { Notifier } from '../../base/notifier.js'
import type { Runtime } from '../../base/runtime.js'
import type { Services } from '../../client/internals.js'
import { type EntityName, partitionSet, partitionShard } from '../../format/fleet/names.js'
import type { MemberId } from '../../format/names.js'
import type { StateStore } from '../durable/state-store.js'
import type { Ownership } from '../entities/handle.js'
import type { ServedEntities } from '../entities/served-entities.js'
import type { Membership } from '../member/membership.js'
import type { Receiver } from '../messages/receiver.js'
import type { MoveRules, SetDefinition, ShardStart } from '../shards/shard-set.js'
import { ServedPartition } from './served-partition.js'
import { StateSilence } from './state-silence.js'

export interface PartitionsOptions<State> {
  readonly membership: Membership
  readonly runtime: Runtime
  readonly store: StateStore
  readonly firstReads: Services['firstReads']
  readonly terms: ServedEntities<State>
  readonly receiver: Pick<Receiver, 'start' | 'stop'>
  readonly isBare: boolean
  warn(entity: EntityName, error: unknown, message: string): void
  alert(message: string): void
}

/** How long the source of a move waits for a target that shows no progress. The deadline of a `leave` can end the wait sooner. */
const longestWaitMs = 30_000
/** How often the target of a move shows progress. A shorter read costs no write. */
const progressEveryMs = 10_000
/** A handoff that began while this member's row showed the partition as ready arrives within this time. */
const longestHandoffMs = 10_000

/** Since when (monotonic ms) a move has this target, and the target shows this progress. */
interface TargetWait {
  readonly at: number
  readonly target: MemberId | undefined
  readonly progress: number | undefined
}

export class Partitions<State> implements SetDefinition, MoveRules {
  readonly name: string = partitionSet
  readonly shards: readonly EntityName[]
  readonly moves: MoveRules = this
  /** Notified when a partition may have got another owner, or has begun to be served. */
  readonly changes: Notifier = new Notifier()
  readonly #options: PartitionsOptions<State>
  /** A partition stays here until it has settled. */
  readonly #served = new Map<number, ServedPartition<State>>()
  /** The served partitions that the plan gives to another member. */
  readonly #unwantedSince = new Map<number, TargetWait>()
  /** The partitions that this member has shown as ready, and has not got yet: when it last showed each, in monotonic ms. */
  readonly #expected = new Map<number, number>()
  readonly #silence: StateSilence
  readonly #lastFinish = { at: Number.NEGATIVE_INFINITY }
  #wanted: ReadonlySet<number> = new Set()
  #ready: readonly number[] = []
  #shownProgress = { count: 0, bytes: 0, at: Number.NEGATIVE_INFINITY }

  constructor(options: PartitionsOptions<State>) {
    const { store, runtime, membership } = options
    this.shards = Array.from({ length: store.partitionCount }, (_, partition) => partitionShard(partition))
    this.#options = options
    this.#silence = new StateSilence(runtime, store, membership.leaseMs)
    store.onIndexed = () => this.#publishReady()
  }

  get isBare(): boolean {
    return this.#options.isBare
  }

  get problem(): string | undefined {
    return this.#silence.problem
  }

  /** The partition if its entities can be opened here. */
  open(partition: number): ServedPartition<State> | undefined {
    const served = this.#served.get(partition)
    return served?.isOpen === true ? served : undefined
  }

  /** Whether the plan gives the partition to this member. */
  isWanted(partition: number): boolean {
    return this.#wanted.has(partition)
  }

  isExpected(partition: number): boolean {
    return this.#expected.has(partition)
  }

  start(ownership: Ownership, { number, isAfterCrash, replan }: ShardStart): ServedPartition<State> {
    const { runtime, terms, isBare, warn, store, receiver } = this.#options
    const closed = (): void => {
      receiver.stop(number)
      this.#silence.unwatch(number)
      this.changes.notify()
    }
    this.#silence.watch(number)
    const shared = { runtime, terms, isBare, warn, lastFinish: this.#lastFinish }
    let finish: ReturnType<Receiver['start']>
    const lastWrite = (): Promise<void> | undefined => finish?.()
    const served = new ServedPartition({ ...shared, ownership, closed, lastWrite, idleFinished: replan })
    store.own(number)
    this.#served.set(number, served)
    if (served.isOpen) finish = receiver.start(number, { name: served.name, term: served.term }, isAfterCrash)
    this.#unwantedSince.delete(number)
    this.#expected.delete(number)
    void served.settled.then(() => {
      this.#served.delete(number)
      store.disown(number)
    })
    this.changes.notify()
    return served
  }

  planned(wanted: ReadonlySet<number>, forecast: readonly number[]): void {
    this.#wanted = wanted
    for (const partition of wanted) if (this.#unwantedSince.delete(partition)) this.#served.get(partition)?.stay()
    const now = this.#options.runtime.monotonicNow()
    for (const [partition, at] of this.#expected) if (now - at >= longestHandoffMs) this.#expected.delete(partition)
    this.#options.store.indexOnly(new Set([...this.#served.keys(), ...wanted, ...this.#expected.keys(), ...forecast]))
    this.#publishReady()
    this.#publishProgress()
    this.changes.notify()
    // A plan is made every second, so the check needs no timer of its own.
    const silence = this.#options.store.ended === undefined ? this.#silence.takeNews() : undefined
    if (silence !== undefined) this.#options.alert(silence)
  }

  mayGo(partition: number, target: MemberId | undefined): boolean {
    const { membership, runtime, store } = this.#options
    const served = this.open(partition)
    if (served === undefined) return true
    const now = runtime.monotonicNow()
    const row = target === undefined ? undefined : membership.log.view.members.newest.get(target)?.row
    const known = this.#unwantedSince.get(partition)
    const keepsWait = known !== undefined && known.target === target && known.progress === row?.readProgress
    const since = keepsWait ? known : { at: now, target, progress: row?.readProgress }
    this.#unwantedSince.set(partition, since)
    const isTargetReady = target === undefined || row?.readyPartitions?.includes(partition)
    // Without its own index this member answers nobody, so waiting would gain nothing.
    const hasWaited = isTargetReady === true || !store.isIndexed(partition) || now - since.at >= longestWaitMs
    return hasWaited && served.finishIdle()
  }

  /** One count serves for all partitions, because a broker may fill its responses from one partition until that is read. */
  #publishProgress(): void {
    const { membership, runtime, store, firstReads } = this.#options
    const read = firstReads.slow.find(({ topic }) => topic === store.topic)
    const { count, bytes, at } = this.#shownProgress
    const now = runtime.monotonicNow()
    if (read === undefined || read.bytes === bytes || Math.min(read.elapsedMs, now - at) < progressEveryMs) return
    this.#shownProgress = { count: count + 1, bytes: read.bytes, at: now }
    void membership.updateRow({ readProgress: count + 1 })
  }

  #publishReady(): void {
    const { membership, runtime, store } = this.#options
    const isComing = (partition: number): boolean => {
      const owner = membership.log.ownerOf(partitionShard(partition))?.member
      return owner !== undefined && owner !== membership.member
    }
    const ready = [...this.#wanted].filter((partition) => store.isIndexed(partition) && isComing(partition))
    for (const partition of ready) this.#expected.set(partition, runtime.monotonicNow())
    if (ready.join() === this.#ready.join()) return
    this.#ready = ready
    void membership.updateRow({ readyPartitions: ready })
  }
}
