/**
 * Tracks the erasures in one partition of a state topic: the time of the last, and the requests that they served. No
 * I/O.
 */
import { forgetWindowMs, parseReceiptKey } from '../../../format/fleet/erasure.js'
import { keyKind } from '../../../format/fleet/key-kind.js'

/** A request and its receipt have the times of different brokers, and a doubled request comes late. */
const receiptMs = 10 * forgetWindowMs

/** All times are the broker's append times. */
export class Erasures {
  /** Of the last erasure. Negative if there was none. */
  lastAt = -1
  #appendedAt = -1
  /** By the id of the request. Oldest first. */
  readonly #receipts = new Map<bigint, number>()

  takeTombstone(key: Uint8Array, at: number): void {
    const id = parseReceiptKey(key)
    if (id === undefined && keyKind(key) !== 'state') return
    this.lastAt = Math.max(this.lastAt, at)
    for (const [old, oldAt] of this.#receipts) {
      if (oldAt >= at - receiptMs) break
      this.#receipts.delete(old)
    }
    if (id !== undefined) this.#receipts.set(id, at)
  }

  trackAppend(at: number): void {
    if (at > this.#appendedAt) this.#appendedAt = at
  }

  hasReceipt(id: bigint): boolean {
    return this.#receipts.has(id)
  }

  /** Whether the last erasure may still lie in the active segment, if segments end after `segmentMs`. */
  needsRoll(segmentMs: number): boolean {
    return this.lastAt >= 0 && this.#appendedAt <= this.lastAt + segmentMs
  }
}
