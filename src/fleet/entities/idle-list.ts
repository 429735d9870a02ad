/** Items that expire a fixed time after they were added. They share one timer, because there may be 100,000. */
import type { Runtime, Timer } from '../../base/runtime.js'

export class IdleList<T> {
  readonly #runtime: Runtime
  readonly #idleMs: number
  readonly #expire: (item: T) => void
  /** When each item expires, in monotonic ms. All items wait equally long, so the first entry expires first. */
  readonly #dueAt = new Map<T, number>()
  #timer: Timer | undefined

  constructor(runtime: Runtime, idleMs: number, expire: (item: T) => void) {
    this.#runtime = runtime
    this.#idleMs = idleMs
    this.#expire = expire
  }

  add(item: T): void {
    if (this.#idleMs === Number.POSITIVE_INFINITY) return
    this.#dueAt.delete(item)
    this.#dueAt.set(item, this.#runtime.monotonicNow() + this.#idleMs)
    this.#timer ??= this.#runtime.setTimer(this.#idleMs, () => this.#expireDue())
  }

  has(item: T): boolean {
    return this.#dueAt.has(item)
  }

  delete(item: T): void {
    this.#dueAt.delete(item)
  }

  clear(): void {
    this.#dueAt.clear()
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #expireDue(): void {
    const now = this.#runtime.monotonicNow()
    for (const [item, dueAt] of this.#dueAt) {
      if (dueAt > now) {
        this.#timer = this.#runtime.setTimer(dueAt - now, () => this.#expireDue())
        return
      }
      this.#dueAt.delete(item)
      this.#expire(item)
    }
    this.#timer = undefined
  }
}
