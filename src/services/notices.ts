/** The `notices` of a client's health: events that an operator should know of, and that no restart would mend. */
import type { Runtime } from '../base/runtime.js'

/** Long enough for someone to look after a night. */
const keptMs = 24 * 60 * 60_000
const maxNotices = 100

export class Notices {
  readonly #runtime: Runtime
  /** By subject, oldest first. `at` is in monotonic ms. */
  readonly #newest = new Map<string, { readonly text: string; readonly at: number }>()

  constructor(runtime: Runtime) {
    this.#runtime = runtime
  }

  get texts(): readonly string[] {
    const now = this.#runtime.monotonicNow()
    return [...this.#newest.values()].filter(({ at }) => now - at < keptMs).map(({ text }) => text)
  }

  /** Replaces an earlier notice of the same subject. */
  add(subject: string, text: string): void {
    this.#newest.delete(subject)
    this.#newest.set(subject, { text, at: this.#runtime.monotonicNow() })
    const [oldest = subject] = this.#newest.keys()
    if (this.#newest.size > maxNotices) this.#newest.delete(oldest)
  }
}
