/**
 * A `transact` that stays behind the earlier sends that wait for a topic, because it may store a checkpoint.
 *
 * Those sends are parked outside the lane, and a transaction that has begun cannot wait for them. So this job keeps
 * its place in the lane while the waits last, and then runs the sends before itself. Renewals go on meanwhile.
 */
import { GroupCommit } from './group-commit.js'
import type { Job } from './lane.js'
import type { ProducerParts } from './parts.js'

export class BehindSends implements Job {
  /** Set when the transaction begins. */
  isDone = false
  readonly #job: Job
  readonly #parts: ProducerParts
  readonly #aborted: AbortSignal
  /** The released sends, while they run. */
  #sends: Job | undefined

  /** After `aborted`, the job only rejects, so it waits for no topic. */
  constructor(job: Job, parts: ProducerParts, aborted: AbortSignal) {
    this.#job = job
    this.#parts = parts
    this.#aborted = aborted
  }

  get isBlocked(): boolean {
    return this.#sends === undefined && !this.#aborted.aborted && this.#parts.parked.awaitsTopic
  }

  run(): Promise<void> {
    const { parked } = this.#parts
    if (parked.hasEndedWait) this.#sends ??= parked.release(new GroupCommit(this.#parts))
    if (this.#sends !== undefined) return this.#runSends(this.#sends)
    this.isDone = true
    return this.#job.run()
  }

  refuse(error: unknown): void {
    this.#sends?.refuse(error)
    this.#job.refuse(error)
  }

  async #runSends(sends: Job): Promise<void> {
    await sends.run()
    if (sends.isDone !== false) this.#sends = undefined
  }
}
