/**
 * Watches a partition in which an index has found a surviving canary. It ends when the partition is worth reading
 * again: the suspicion was false, a sound replica leads, or an operator has accepted the stale one.
 */
import type { CoordinationError } from '../../../base/errors.js'
import { sleep } from '../../../base/runtime.js'
import type { Canaries } from '../../../format/fleet/canary.js'
import type { Cluster } from '../../../kafka/requests/cluster.js'
import type { PartitionLeader } from '../../../kafka/requests/metadata.js'
import { type ReplicaSource, staleLeader, staleReplicaError } from './stale-replica.js'

export interface ReplicaWatchOptions {
  readonly cluster: Cluster
  readonly topic: string
  readonly partition: number
  /** The index goes on reading into these. */
  readonly canaries: Canaries
  /** Called once for each leader that is proven stale. */
  refused(error: CoordinationError): void
  readAgain(): void
}

/** A check sends no request while the same broker leads. */
const checkMs = 1_000

export class ReplicaWatch {
  /** Set once the replica is proven stale. */
  refusal: CoordinationError | undefined
  readonly #options: ReplicaWatchOptions
  readonly #stopped = new AbortController()
  /** The leader that `refusal` names. */
  #accused: PartitionLeader | undefined
  /** The running check, or else the last one. */
  #check: Promise<void>

  constructor(options: ReplicaWatchOptions) {
    this.#options = options
    // The tailer is still handling a response, so the partition cannot be read again yet.
    this.#check = Promise.resolve().then(() => this.#checkOnce())
    void this.#repeatChecks()
  }

  /** Resolves when the watch has ended. @throws `refusal`, or the error of the last check. */
  async verdict(): Promise<void> {
    if (this.refusal === undefined) await this.#check
    if (this.refusal !== undefined) throw this.refusal
  }

  stop(): void {
    this.#stopped.abort()
  }

  async #repeatChecks(): Promise<void> {
    const { signal } = this.#stopped
    for (;;) {
      await this.#check.catch(() => undefined)
      await sleep(this.#options.cluster.runtime, checkMs, signal).catch(() => undefined)
      if (signal.aborted) return
      this.#check = this.#checkOnce()
    }
  }

  async #checkOnce(): Promise<void> {
    const { cluster, canaries, refused, readAgain } = this.#options
    const { signal } = this.#stopped
    const source: ReplicaSource = { ...this.#options, within: (request) => request(cluster.deadline(2, signal)) }
    const [survivor] = canaries.survivors
    const leader =
      survivor &&
      (await staleLeader(source, survivor, this.#accused).catch((error: unknown) => {
        if (!signal.aborted) throw error
        return undefined
      }))
    if (signal.aborted) return
    if (leader === undefined) return readAgain()
    if (leader === this.#accused) return
    this.#accused = leader
    this.refusal = staleReplicaError(source, leader)
    refused(this.refusal)
  }
}
