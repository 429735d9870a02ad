/**
 * Limits the bytes of durable state that idle entities keep in memory. Those that were idle longest drop theirs.
 *
 * The term goes on, so neither `finish` nor a row is needed, and the next update loads the state again.
 */
import type { Runtime } from '../../base/runtime.js'
import { ExpiryList } from './expiry-list.js'

export interface StateHolder {
  readonly heldBytes: number
  readonly hasIdRecords: boolean
  /** Returns false if a load, a function or a write still needs the state. */
  dropState(): boolean
}

const leastBudgetBytes = 64 * 1024 * 1024
/** A smaller state takes less memory than its term, so counting it would cost each request time and gain little. */
const leastCountedBytes = 512
/** A busy entity is idle between any two requests, and must not read all its id records for each of them. */
const idRecordsGraceMs = 1_000

export class IdleStateCache {
  readonly #budget: number
  /** The bytes of each holder. The one that has been idle longest comes first. */
  readonly #counted = new Map<StateHolder, number>()
  readonly #inGrace: ExpiryList<StateHolder>
  #bytes = 0

  constructor(runtime: Runtime, cacheBytes: number) {
    this.#budget = Math.max(leastBudgetBytes, cacheBytes / 4)
    this.#inGrace = new ExpiryList(runtime, idRecordsGraceMs, (holder) => this.#count(holder))
  }

  add(holder: StateHolder): void {
    this.delete(holder)
    if (holder.heldBytes < leastCountedBytes) return
    if (holder.hasIdRecords) this.#inGrace.add(holder)
    else this.#count(holder)
  }

  delete(holder: StateHolder): void {
    this.#inGrace.delete(holder)
    this.#bytes -= this.#counted.get(holder) ?? 0
    this.#counted.delete(holder)
  }

  clear(): void {
    this.#inGrace.clear()
    this.#counted.clear()
    this.#bytes = 0
  }

  #count(added: StateHolder): void {
    const bytes = added.heldBytes
    this.#counted.set(added, bytes)
    this.#bytes += bytes
    if (this.#bytes <= this.#budget) return
    // Several are dropped at once, because finding the oldest entry of a Map is slow.
    for (const holder of this.#counted.keys()) {
      if (this.#bytes <= 0.95 * this.#budget) return
      if (holder.dropState()) this.delete(holder)
    }
  }
}
