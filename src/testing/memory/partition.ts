/**
 * One partition and its replicas: the leader and its epoch, the in-sync replicas, and how far the log is replicated.
 *
 * All replicas share one log. Records above the high watermark stand for those that followers do not have yet.
 */
import type { Runtime } from '../../base/runtime.js'
import { PartitionLog } from './log.js'
import type { ClusterTimings } from './timings.js'

export const noLeader = -1

export interface PartitionOptions {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
  readonly runtime: Runtime
  readonly timings: ClusterTimings
}

/** Options of `MemoryCluster.moveLeader`. */
export interface TakeOver {
  /** Removes the records that were not replicated: the new leader never received them. Default false. */
  readonly losesUnreplicated?: boolean
}

export class Partition {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
  readonly log: PartitionLog = new PartitionLog()
  readonly #runtime: Runtime
  readonly #timings: ClusterTimings
  readonly #listeners = new Set<() => void>()
  readonly #epochStarts: { readonly epoch: number; readonly startOffset: bigint; readonly leaderId: number }[] = []
  #inSyncReplicas: readonly number[]
  #leaderId: number
  #leaderEpoch = 0
  #highWatermark = 0n
  /** The previous high watermark. Followers know only this one, because they learn the new one with the next batch. */
  #followersHighWatermark = 0n
  /**
   * The offset up to which every in-sync replica has the log. After a change of leader the high watermark may be lower
   * for a while.
   */
  #replicatedEnd = 0n

  constructor(options: PartitionOptions) {
    this.topic = options.topic
    this.partition = options.partition
    this.replicas = options.replicas
    this.#runtime = options.runtime
    this.#timings = options.timings
    this.#inSyncReplicas = options.replicas
    this.#leaderId = options.replicas[0] ?? noLeader
    this.#epochStarts.push({ epoch: 0, startOffset: 0n, leaderId: this.#leaderId })
  }

  get leaderId(): number {
    return this.#leaderId
  }

  get leaderEpoch(): number {
    return this.#leaderEpoch
  }

  get inSyncReplicas(): readonly number[] {
    return this.#inSyncReplicas
  }

  get highWatermark(): bigint {
    return this.#highWatermark
  }

  get lastStableOffset(): bigint {
    return this.log.lastStableOffset(this.#highWatermark)
  }

  /**
   * Whether a new leader does not know yet how far the log is replicated. The high watermark may then rise without an
   * append.
   */
  get isEndUncertain(): boolean {
    return (this.#epochStarts.at(-1)?.startOffset ?? 0n) > this.#highWatermark
  }

  /** The broker that led in an epoch; `noLeader` for an epoch that has not begun. */
  leaderIn(leaderEpoch: number): number {
    return this.#epochStarts[leaderEpoch]?.leaderId ?? noLeader
  }

  /** Replicates the log up to its current end, at once or after the cluster's delay. To be called after each append. */
  replicate(): void {
    const delayMs = this.#inSyncReplicas.length > 1 ? this.#timings.replicationMs() : 0
    if (delayMs <= 0) {
      this.#raise(this.log.endOffset)
      return
    }
    const end = this.log.endOffset
    const epoch = this.#leaderEpoch
    this.#runtime.setTimer(delayMs, () => {
      if (epoch === this.#leaderEpoch) this.#raise(end)
    })
  }

  /** Makes a broker the leader; `noLeader` = no replica can lead. */
  lead(leaderId: number, takeOver: TakeOver = {}): void {
    this.#leaderId = leaderId
    if (leaderId === noLeader) {
      this.#notify()
      return
    }
    if (takeOver.losesUnreplicated === true) this.log.truncate(this.#replicatedEnd)
    this.#leaderEpoch += 1
    this.#epochStarts.push({ epoch: this.#leaderEpoch, startOffset: this.log.endOffset, leaderId })
    if (this.#inSyncReplicas.length > 1 && this.#timings.replicationMs() > 0) {
      this.#highWatermark = this.#followersHighWatermark
    }
    this.replicate()
    this.#notify()
  }

  setInSyncReplicas(replicas: readonly number[]): void {
    this.#inSyncReplicas = replicas
  }

  /**
   * The diverging epoch of a Fetch: the reader's last epoch and its end offset, if the reader is past that offset.
   * Undefined if it is not, and 'unknown' if the reader's epoch is newer than the leader's.
   */
  divergence(lastFetchedEpoch: number, offset: bigint): { epoch: number; endOffset: bigint } | 'unknown' | undefined {
    if (lastFetchedEpoch < 0) return undefined
    if (lastFetchedEpoch > this.#leaderEpoch) return 'unknown'
    const next = this.#epochStarts.findIndex(({ epoch }) => epoch > lastFetchedEpoch)
    const endOffset = next < 0 ? this.log.endOffset : (this.#epochStarts[next]?.startOffset ?? this.log.endOffset)
    if (offset <= endOffset) return undefined
    const known = this.#epochStarts.findLast(({ epoch }) => epoch <= lastFetchedEpoch)
    return { epoch: known?.epoch ?? 0, endOffset }
  }

  /** Calls `callback` whenever the high watermark or the leader changes. Returns the function that ends this. */
  onChange(callback: () => void): () => void {
    this.#listeners.add(callback)
    return () => this.#listeners.delete(callback)
  }

  /** The topic was deleted: the partition has no leader from now on. */
  removed(): void {
    this.#leaderId = noLeader
    this.#notify()
  }

  #raise(end: bigint): void {
    if (end > this.#replicatedEnd) this.#replicatedEnd = end
    if (end <= this.#highWatermark) return
    this.#followersHighWatermark = this.#highWatermark
    this.#highWatermark = end
    this.#notify()
  }

  #notify(): void {
    for (const callback of [...this.#listeners]) callback()
  }
}
