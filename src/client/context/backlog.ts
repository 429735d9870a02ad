/** Counts the memory of all calls of `send` of one client that have not settled, and refuses calls above its limit. */
import { coordinationError } from '../../base/errors.js'
import type { Runtime } from '../../base/runtime.js'

export class Backlog {
  bytes = 0
  readonly #runtime: Runtime
  readonly #maxBytes: number
  #refusedAt = Number.NEGATIVE_INFINITY

  constructor(runtime: Runtime, maxBytes: number) {
    this.#runtime = runtime
    this.#maxBytes = maxBytes
  }

  /** @throws a retriable `TRANSPORT`. */
  throwIfFull(): void {
    if (this.bytes < this.#maxBytes) return
    this.#refusedAt = this.#runtime.monotonicNow()
    const message = `The backlog of send() holds ${this.bytes} bytes, and maxBacklogBytes is ${this.#maxBytes}. Nothing of this call was written; repeat it when earlier calls have settled, or raise that option`
    throw coordinationError('TRANSPORT', message, { retriable: true })
  }

  problemWithin(ms: number): string | undefined {
    if (this.#runtime.monotonicNow() - this.#refusedAt > ms) return undefined
    return `sends were refused, because the client's backlog reached maxBacklogBytes (${this.#maxBytes})`
  }
}
