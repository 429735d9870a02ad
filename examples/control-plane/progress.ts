// Reports the progress of several loops. `leadership.progress()` restarts one clock for all of them, so a loop that
// called it at each retry would hide another loop's hang.
import type { Leadership } from 'mandate'

/** Calls `leadership.progress()` each time that every loop with a batch has made a step. */
export class Progress {
  readonly #leadership: Pick<Leadership, 'progress'>
  readonly #batches = new Set<symbol>()
  /** The batches that must make a step before the next report. */
  #awaited = new Set<symbol>()

  constructor(leadership: Pick<Leadership, 'progress'>) {
    this.#leadership = leadership
  }

  /** Runs the work on one batch. Long work calls `step` to show that it does not hang. */
  async ofBatch(work: (step: () => void) => Promise<void>): Promise<void> {
    const batch = Symbol()
    this.#batches.add(batch)
    // Busy loops begin batches all the time, so awaiting each at once could put the next report off for ever.
    if (this.#awaited.size === 0) this.#awaited.add(batch)
    await work(() => this.#step(batch))
    this.#batches.delete(batch)
    this.#step(batch)
  }

  #step(batch: symbol): void {
    this.#awaited.delete(batch)
    if (this.#awaited.size > 0) return
    this.#leadership.progress()
    this.#awaited = new Set(this.#batches)
  }
}
