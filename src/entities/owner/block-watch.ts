/** Tells a lease that was lost to a blocked event loop from one that was lost to an outage of Kafka. */
import type { ClosableRuntime } from '../../base/closable-runtime.js'
import { inNoCallersContext } from '../../base/reentrancy.js'
import { sleep } from '../../base/runtime.js'

export class BlockWatch {
  readonly #runtime: ClosableRuntime
  readonly #stepMs: number
  readonly #isNeeded: () => boolean
  #blocks = 0
  /** When the timer should fire. Undefined while none is set. */
  #dueAt: number | undefined

  constructor(runtime: ClosableRuntime, leaseMs: number, isNeeded: () => boolean) {
    this.#runtime = runtime
    this.#stepMs = leaseMs / 4
    this.#isNeeded = isNeeded
  }

  /** Watches while `isNeeded`. Returns the argument of `hasBlockedSince`. */
  begin(): number {
    if (this.#dueAt === undefined) inNoCallersContext(() => this.#setTimer())
    return this.#blocks
  }

  hasBlockedSince(blocks: number): boolean {
    return this.#blocks > blocks || this.#isLate
  }

  get #isLate(): boolean {
    return this.#dueAt !== undefined && this.#runtime.monotonicNow() > this.#dueAt + this.#stepMs
  }

  #setTimer(): void {
    this.#dueAt = this.#runtime.monotonicNow() + this.#stepMs
    const check = (): void => {
      if (this.#isLate) this.#blocks += 1
      this.#dueAt = undefined
      if (this.#isNeeded()) this.#setTimer()
    }
    // The timer outlasts the last call, and must not keep the process alive once the client has closed.
    sleep(this.#runtime, this.#stepMs, this.#runtime.closed).then(check, () => undefined)
  }
}
