/** The callers that wait until a partition has been read up to an offset. */
import type { Runtime } from '../../base/runtime.js'
import { type Deadline, type Waiting, waitWithin } from '../../kafka/requests/deadline.js'
import type { EndReached } from './partition-reader.js'

export interface ReadGoal {
  /** Undefined stands for the end offset of the read from earliest, which is not known yet. */
  readonly end: EndReached | undefined
  /** If set, the caller also waits for the marker of what this producer wrote below the end. */
  readonly producerId: bigint | undefined
}

/** What the waiters need of their partition. */
export interface AwaitedPartition {
  hasReached(end: bigint, producerId: bigint | undefined): boolean
  timeoutError(goal: ReadGoal): unknown
  /** Called when a caller begins to wait, so that the next Fetch is sent without delay. */
  onWait(): void
}

export class EndWaiters {
  readonly #runtime: Runtime
  readonly #partition: AwaitedPartition
  readonly #waiters = new Set<ReadGoal & { readonly wait: Waiting<EndReached> }>()

  constructor(runtime: Runtime, partition: AwaitedPartition) {
    this.#runtime = runtime
    this.#partition = partition
  }

  get size(): number {
    return this.#waiters.size
  }

  /** Resolves when the goal is reached. Rejects at the deadline, at its signal, or at `rejectAll`. */
  async wait(goal: ReadGoal, deadline: Deadline): Promise<EndReached> {
    const { end, producerId } = goal
    if (end !== undefined && this.#partition.hasReached(end.end, producerId)) return end
    const wait = waitWithin<EndReached>(this.#runtime, deadline, () => this.#partition.timeoutError(goal))
    const waiter = { end, producerId, wait }
    this.#waiters.add(waiter)
    this.#partition.onWait()
    try {
      return await wait.ended
    } finally {
      this.#waiters.delete(waiter)
    }
  }

  /** Resolves the waits whose goals are reached. `caughtUp` is set if the read from earliest has just ended. */
  resolveReached(caughtUp: EndReached | undefined): void {
    for (const { end = caughtUp, producerId, wait } of [...this.#waiters]) {
      if (end !== undefined && this.#partition.hasReached(end.end, producerId)) wait.resolve(end)
    }
  }

  rejectAll(error: unknown): void {
    for (const { wait } of this.#waiters) wait.reject(error)
  }
}
