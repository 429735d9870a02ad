/** The Fetches of a scripted broker that wait for something to read. */
import type { Runtime } from '../../src/base/runtime.js'

export class LongPolls {
  readonly #runtime: Runtime
  readonly #waiting = new Set<() => void>()

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  /** How many Fetches wait, each with a timer of its own. */
  get waiting(): number {
    return this.#waiting.size
  }

  /** Responds as soon as `read` finds something that `isWorthSending`, and with whatever it finds after `maxWaitMs`. */
  answer<T>(maxWaitMs: number, read: () => T, isWorthSending: (found: T) => boolean): Promise<T> {
    const now = read()
    if (isWorthSending(now)) return Promise.resolve(now)
    return new Promise((resolve) => {
      const finish = (found: T): void => {
        this.#waiting.delete(retry)
        timer.cancel()
        resolve(found)
      }
      const retry = (): void => {
        const found = read()
        if (isWorthSending(found)) finish(found)
      }
      const timer = this.#runtime.setTimer(maxWaitMs, () => finish(read()))
      this.#waiting.add(retry)
    })
  }

  /** To be called when a log has grown. */
  retry(): void {
    for (const retry of [...this.#waiting]) retry()
  }
}
