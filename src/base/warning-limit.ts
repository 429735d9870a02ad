/** Keeps a warning from flooding the log: allows it once, or once in each interval. */
import type { Runtime } from './runtime.js'

export class WarningLimit {
  readonly #interval: { readonly runtime: Runtime; readonly everyMs: number } | undefined
  readonly #quietUntil = new Map<string | null, number>()

  constructor(interval?: { readonly runtime: Runtime; readonly everyMs: number }) {
    this.#interval = interval
  }

  /** Whether to warn now. If so, the warning counts as given. Each key has its own limit, and is kept until `reset`. */
  allows(key: string | null = null): boolean {
    const now = this.#interval?.runtime.monotonicNow() ?? 0
    if (now < (this.#quietUntil.get(key) ?? now)) return false
    this.#quietUntil.set(key, now + (this.#interval?.everyMs ?? Number.POSITIVE_INFINITY))
    return true
  }

  reset(): void {
    this.#quietUntil.clear()
  }
}
