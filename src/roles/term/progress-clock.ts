/**
 * Measures for how long a leader's function has made no progress. `progress-timeout.ts` acts on the timeout.
 *
 * The clock stands still while the function only waits for records. All its times leave those waits out.
 */
import { inNoCallersContext } from '../../base/reentrancy.js'
import type { Runtime, Timer } from '../../base/runtime.js'
import type { LoopWatch } from '../../consumer/owner.js'

/** After the event loop has stood still, the function gets at most this time to handle the I/O that has piled up. */
const longestGraceMs = 500

export class ProgressClock {
  readonly #runtime: Runtime
  readonly #timeoutMs: number
  readonly #waitingLoops = new Set<LoopWatch>()
  /** The loops that are handling a batch, and since when. The oldest batch comes first. */
  readonly #handlingSince = new Map<LoopWatch, number>()
  #loadingTables = 0
  /** A worker has started, and has not reported progress since. It may never do so. */
  #awaitsProgress = false
  #lastProgress = 0
  /** For how long the clock has stood still in all, without the present wait. */
  #stoodMs = 0
  /** The time that the clock shows while it stands still. */
  #standsAt: number | undefined
  #onTimeout: (() => void) | undefined
  #timer: Timer | undefined

  constructor(runtime: Runtime, timeoutMs: number) {
    this.#runtime = runtime
    this.#timeoutMs = timeoutMs
  }

  get timeoutMs(): number {
    return this.#timeoutMs
  }

  start(onTimeout: () => void, keepsBatches = false): void {
    this.#onTimeout = onTimeout
    // A job's earlier run may have left a loop with a batch, and never return to it.
    if (!keepsBatches) this.#handlingSince.clear()
    this.progress()
    this.#standOrRun()
  }

  /** Does nothing if the clock has been started again with another callback. */
  stop(onTimeout: () => void): void {
    if (this.#onTimeout !== onTimeout) return
    this.#onTimeout = undefined
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /** Leaves the timer alone, so that a call for each record is cheap. The timer sets itself again if it is early. */
  progress(): void {
    this.#lastProgress = this.#now
    if (!this.#awaitsProgress) return
    this.#awaitsProgress = false
    this.#standOrRun()
  }

  /** Until the next `progress`, the clock runs only while a loop handles a batch. */
  standUntilProgress(): void {
    this.#awaitsProgress = true
    this.#standOrRun()
  }

  watchLoop(): LoopWatch {
    const loop: LoopWatch = {
      waits: () => {
        this.#release(loop)
        this.#waitingLoops.add(loop)
        this.#standOrRun()
      },
      handles: () => {
        this.#waitingLoops.delete(loop)
        this.#handlingSince.set(loop, this.#now)
        this.#countFromOldestBatch()
        this.#standOrRun()
      },
      reachedEnd: () => this.#countFromOldestBatch(),
      closed: () => {
        this.#release(loop)
        this.#waitingLoops.delete(loop)
        this.#standOrRun()
      },
    }
    this.#waitingLoops.add(loop)
    this.#standOrRun()
    return loop
  }

  async whileTableLoads<T>(loading: Promise<T>): Promise<T> {
    this.#loadingTables += 1
    this.#standOrRun()
    try {
      return await loading
    } finally {
      this.#loadingTables -= 1
      this.#standOrRun()
    }
  }

  get #now(): number {
    return this.#standsAt ?? this.#runtime.monotonicNow() - this.#stoodMs
  }

  get #restMs(): number {
    return this.#lastProgress + this.#timeoutMs - this.#now
  }

  #release(loop: LoopWatch): void {
    if (this.#handlingSince.delete(loop)) this.#countFromOldestBatch()
  }

  /** A loop's step is progress only up to the oldest batch in a handler, so a busy loop hides no hung one. */
  #countFromOldestBatch(): void {
    const [oldest = this.#now] = this.#handlingSince.values()
    this.#lastProgress = Math.max(this.#lastProgress, oldest)
  }

  #standOrRun(): void {
    const waits = this.#awaitsProgress || this.#waitingLoops.size > 0
    if (this.#loadingTables > 0 || (waits && this.#handlingSince.size === 0)) {
      this.#standsAt = this.#now
      return
    }
    if (this.#standsAt !== undefined) this.#stoodMs = this.#runtime.monotonicNow() - this.#standsAt
    this.#standsAt = undefined
    if (this.#onTimeout !== undefined && this.#timer === undefined) this.#checkIn(this.#restMs)
  }

  /** `gracedAfter` is the last progress, if the check ends a grace. */
  #checkIn(delayMs: number, gracedAfter?: number): void {
    const dueAt = this.#runtime.monotonicNow() + delayMs
    const check = (): void => {
      this.#timer = undefined
      if (this.#standsAt !== undefined) return
      const restMs = this.#restMs
      const lateMs = this.#runtime.monotonicNow() - dueAt
      if (restMs > 0) this.#checkIn(restMs)
      // Each progress earns one grace, because an event loop that is always late must not hide a hang.
      else if (lateMs > 0 && gracedAfter !== this.#lastProgress) {
        this.#checkIn(Math.min(lateMs, longestGraceMs), this.#lastProgress)
      } else this.#onTimeout?.()
    }
    // The caller may run inside `transact`, where the listeners of the signal could not resign.
    this.#timer = inNoCallersContext(() => this.#runtime.setTimer(Math.ceil(Math.max(0, delayMs)), check))
  }
}
