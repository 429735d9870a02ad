/** Limits the bytes that wait to be sent. Callers that do not fit wait, first come first served. */
import { whenAborted } from '../../base/linked-signal.js'

interface Waiter {
  readonly bytes: number
  readonly enter: () => void
}

/** Admits a caller that fits, or that is alone: a record above the budget would otherwise wait for ever. */
export class ByteBudget {
  readonly #max: number
  #taken = 0
  #holders = 0
  readonly #waiting: Waiter[] = []
  readonly #idleWaiters: (() => void)[] = []

  constructor(max: number) {
    this.#max = max
  }

  /** Takes the bytes now if they fit and nobody waits. */
  tryTake(bytes: number): boolean {
    if (this.#waiting.length > 0 || !this.#fits(bytes)) return false
    this.#taken += bytes
    this.#holders += 1
    return true
  }

  /** Resolves when the bytes are taken, or rejects with the signal's reason. */
  take(bytes: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.tryTake(bytes)) {
        resolve()
        return
      }
      let unlisten: () => void = () => undefined
      const enter = (): void => {
        this.#taken += bytes
        this.#holders += 1
        unlisten()
        resolve()
      }
      const onAbort = (): void => {
        this.#waiting.splice(this.#waiting.indexOf(waiter), 1)
        reject(signal.reason)
        this.#admit()
      }
      const waiter: Waiter = { bytes, enter }
      if (signal.aborted) {
        reject(signal.reason)
        return
      }
      this.#waiting.push(waiter)
      unlisten = whenAborted(signal, onAbort)
    })
  }

  give(bytes: number): void {
    this.#taken -= bytes
    this.#holders -= 1
    this.#admit()
  }

  /** Resolves when no bytes are taken and nobody waits. */
  drained(): Promise<void> {
    if (this.#isIdle) return Promise.resolve()
    return new Promise((resolve) => this.#idleWaiters.push(resolve))
  }

  get #isIdle(): boolean {
    return this.#holders === 0 && this.#waiting.length === 0
  }

  #fits(bytes: number): boolean {
    return this.#taken === 0 || this.#taken + bytes <= this.#max
  }

  #admit(): void {
    for (let next = this.#waiting[0]; next !== undefined && this.#fits(next.bytes); next = this.#waiting[0]) {
      this.#waiting.shift()
      next.enter()
    }
    if (this.#isIdle) for (const resolve of this.#idleWaiters.splice(0)) resolve()
  }
}
