/** Notices when the event loop was blocked for half a lease, which is long enough to lose the lease. */
import type { ClosableRuntime } from './closable-runtime.js'
import { whenAborted } from './linked-signal.js'
import { inNoCallersContext } from './reentrancy.js'
import type { Timer } from './runtime.js'

interface BlockWatchOptions {
  readonly leaseMs: number
  readonly checkEveryMs: number
  /** The watch stops at the first check at which this is false. */
  isNeeded?(): boolean
  onBlock?(): void
}

export class BlockWatch {
  readonly #runtime: ClosableRuntime
  readonly #options: BlockWatchOptions
  #blocks = 0
  #check: { readonly setAt: number; readonly timer: Timer; readonly unlink: (() => void) | undefined } | undefined

  constructor(runtime: ClosableRuntime, options: BlockWatchOptions) {
    this.#runtime = runtime
    this.#options = options
  }

  /** Starts the watch, unless it runs. Returns the argument of `hasBlockedSince`. */
  begin(): number {
    if (this.#check === undefined) inNoCallersContext(() => this.#checkLater())
    return this.#blocks
  }

  hasBlockedSince(blocks: number): boolean {
    return this.#blocks > blocks || this.#isLate
  }

  /** A block that the timer has not noticed yet still counts. */
  stop(): void {
    if (this.#isLate) {
      this.#blocks += 1
      this.#options.onBlock?.()
    }
    this.#check?.timer.cancel()
    this.#check?.unlink?.()
    this.#check = undefined
  }

  get #isLate(): boolean {
    return this.#check !== undefined && this.#runtime.monotonicNow() - this.#check.setAt >= this.#options.leaseMs / 2
  }

  #checkLater(): void {
    // The timer may outlast the work, and must not keep the process alive once the client has closed.
    const { closed } = this.#runtime
    if (closed?.aborted) return
    const unlink = closed && whenAborted(closed, () => this.stop())
    const timer = this.#runtime.setTimer(this.#options.checkEveryMs, () => {
      this.stop()
      if (this.#options.isNeeded?.() ?? true) this.#checkLater()
    })
    this.#check = { setAt: this.#runtime.monotonicNow(), timer, unlink }
  }
}
