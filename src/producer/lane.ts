/**
 * The one lane of a leadership, because its transactional id has one transaction at a time: jobs run one after the
 * other, an urgent one first. After an urgent job, one waiting job runs. Otherwise renewals that take longer
 * than their interval would keep all writes waiting.
 */

import { Notifier } from '../base/notifier.js'

/** A job settles the promises of its callers and never rejects. */
export interface Job {
  run(): Promise<void>
  /**
   * False after a run that left something: the job runs again before the others, but after an urgent one. Default true.
   */
  readonly isDone?: boolean
  /** While true, the job keeps its place, and only urgent jobs run. It is asked again after each `wake`. */
  readonly isBlocked?: boolean
  /** Called instead of `run` when the lane was stopped first. */
  refuse(error: unknown): void
}

export class Lane {
  readonly #urgent: () => Job | undefined
  readonly #holdsBack: (job: Job) => boolean
  /** The queue is `#front` from its end, then `#back`. `shift` would take time that grows with the length. */
  #front: Job[] = []
  readonly #back: Job[] = []
  readonly #idle = new Notifier()
  readonly #woken = new Notifier()
  #running = false
  #stopped: { readonly error: unknown } | undefined

  /**
   * `urgent` gives a job that is to go first, if there is one. It is asked before each job, but not twice in a row
   * while others wait. `holdsBack` may keep a job waiting until the next `wake`. It is asked only if that delays no
   * other job.
   */
  constructor(urgent: () => Job | undefined, holdsBack: (job: Job) => boolean = () => false) {
    this.#holdsBack = holdsBack
    this.#urgent = urgent
  }

  /** The job at the end of the queue, which has not begun. */
  get last(): Job | undefined {
    return this.#back.at(-1) ?? this.#front[0]
  }

  get stopped(): { readonly error: unknown } | undefined {
    return this.#stopped
  }

  add(job: Job): void {
    if (this.#stopped !== undefined) {
      job.refuse(this.#stopped.error)
      return
    }
    this.#back.push(job)
    this.wake()
  }

  /** Makes a lane with no job in progress ask for an urgent job, and about the job that is held back. */
  wake(): void {
    this.#woken.notify()
    if (this.#running) return
    this.#running = true
    void this.#run()
  }

  /** Resolves when no job is in progress or waiting. */
  drained(): Promise<void> {
    return this.#running ? this.#idle.wait() : Promise.resolve()
  }

  /** Refuses all waiting and later jobs; the one in progress goes on. */
  stop(error: unknown): void {
    this.#stopped ??= { error }
    for (let job = this.#take(); job !== undefined; job = this.#take()) job.refuse(error)
    this.#woken.notify()
  }

  get #isHeldBack(): boolean {
    const only = this.#front.length + this.#back.length === 1 ? this.last : undefined
    return only !== undefined && this.#holdsBack(only)
  }

  #take(): Job | undefined {
    if (this.#front.length === 0) this.#front = this.#back.splice(0).reverse()
    return this.#front.pop()
  }

  async #run(): Promise<void> {
    // Calls of the same tick can then share a transaction.
    await Promise.resolve()
    let wasUrgent = false
    for (;;) {
      const isBlocked = (this.#front.at(-1) ?? this.#back[0])?.isBlocked === true
      const isOtherNext: boolean = wasUrgent && this.last !== undefined && !isBlocked
      const urgent: Job | undefined = this.#stopped === undefined && !isOtherNext ? this.#urgent() : undefined
      // An urgent job may be due while an ordinary job is next. It must not wait for a job that is held back.
      if (urgent === undefined && !isOtherNext && (isBlocked || this.#isHeldBack)) {
        await this.#woken.wait()
        continue
      }
      const job = urgent ?? this.#take()
      if (job === undefined) break
      wasUrgent = urgent !== undefined
      await job.run()
      if (job.isDone !== false) continue
      if (this.#stopped === undefined) this.#front.push(job)
      else job.refuse(this.#stopped.error)
    }
    this.#running = false
    this.#idle.notify()
  }
}
