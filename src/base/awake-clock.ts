/** A clock that stands still while the event loop is blocked, because no response can be read in that time. */
import type { ClosableRuntime } from './closable-runtime.js'
import { whenAborted } from './linked-signal.js'
import { inNoCallersContext } from './reentrancy.js'
import type { Timer } from './runtime.js'

/** A block counts for at most so long. */
const tickMs = 200

export class AwakeClock {
  readonly #runtime: ClosableRuntime
  readonly #isNeeded: () => boolean
  #blockedMs = 0
  #tick: { readonly dueAt: number; readonly timer: Timer } | undefined

  constructor(runtime: ClosableRuntime, isNeeded: () => boolean) {
    this.#runtime = runtime
    this.#isNeeded = isNeeded
    if (runtime.closed?.aborted === false) whenAborted(runtime.closed, () => this.#stop())
  }

  /** In ms. Only differences have a meaning. */
  get now(): number {
    return Math.min(this.#runtime.monotonicNow(), this.#tick?.dueAt ?? Number.POSITIVE_INFINITY) - this.#blockedMs
  }

  /** Blocks are noticed from now on, until a tick at which `isNeeded` is false. Only a client's runtime is watched. */
  watch(): void {
    if (this.#tick === undefined && this.#runtime.closed?.aborted === false) this.#tickLater()
  }

  #tickLater(): void {
    const dueAt = this.#runtime.monotonicNow() + tickMs
    const ticked = (): void => {
      this.#blockedMs += Math.max(0, this.#runtime.monotonicNow() - dueAt)
      this.#tick = undefined
      if (this.#isNeeded()) this.#tickLater()
    }
    this.#tick = { dueAt, timer: inNoCallersContext(() => this.#runtime.setTimer(tickMs, ticked)) }
  }

  #stop(): void {
    this.#tick?.timer.cancel()
    this.#tick = undefined
  }
}
