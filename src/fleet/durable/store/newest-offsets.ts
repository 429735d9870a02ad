/**
 * The offset of each key's newest committed record in one partition. No I/O.
 *
 * Records come in the order of their markers. Compaction keeps the highest offset, so that one counts here too.
 */
import { keyText } from '../../../topics/table/judge.js'
import { forgetBelow } from '../../../topics/table/rows.js'
import { KeyHashTable } from './key-hash-table.js'

export class NewestOffsets extends KeyHashTable {
  highest = -1
  /** The tombstones that lie above a record whose transaction is still open, in the order in which they settled. */
  readonly #tombstones = new Map<string, number>()

  isOutdated(key: Uint8Array, offset: number): boolean {
    return offset < this.highest && offset < (this.get(key) ?? this.#tombstones.get(keyText(key)) ?? -1)
  }

  /** Takes a record that is not outdated. Returns the offset that its key had. */
  take(key: Uint8Array, offset: number, isTombstone: boolean): number | undefined {
    if (offset > this.highest) this.highest = offset
    if (!isTombstone) return this.set(key, offset)
    const text = keyText(key)
    this.#tombstones.delete(text)
    this.#tombstones.set(text, offset)
    return this.delete(key)
  }

  /** Call it when no transaction is open below the offset. */
  settleBelow(offset: number): void {
    forgetBelow(this.#tombstones, offset)
  }
}
