/**
 * Tells when the owner of a partition may load a key without asking for the partition's end. No I/O.
 *
 * While a member owns a partition, no other member writes to it. So one end that was asked for during its term covers
 * all earlier owners, and after that only the member's own commits can be missing from the index. EndTxn returns
 * before the marker is written, so they often are.
 */

export class SoleWriter {
  /** Tells the owner that the inbox may have new work. */
  readonly wake: () => void
  /** Counts the events after which an earlier end proves nothing. */
  #doubts = 0
  /** The keys whose transactions were open at the last end that counts. Undefined until there is such an end. */
  #openAtEnd: Pick<ReadonlySet<string>, 'has'> | undefined
  /** By key, the offset of an own commit that the index may lack. Oldest first. */
  readonly #unindexed = new Map<string, number>()

  constructor(wake: () => void) {
    this.wake = wake
  }

  /** Whether the index, if it is complete, has the key's newest committed record. */
  isIndexed(key: string): boolean {
    return this.#openAtEnd?.has(key) === false && !this.#unindexed.has(key)
  }

  /** Whether this member has committed a record of the key above this offset, which the index may lack. */
  hasReplaced(key: string, offset: number): boolean {
    return (this.#unindexed.get(key) ?? -1) > offset
  }

  /** Call it before an end is asked for. Call the result when that end was read, with the keys of open transactions. */
  endAsked(): (open: Pick<ReadonlySet<string>, 'has'>) => void {
    const doubts = this.#doubts
    return (open) => {
      if (doubts === this.#doubts) this.#openAtEnd = open
    }
  }

  committed(key: string, offset: number): void {
    this.#unindexed.delete(key)
    this.#unindexed.set(key, offset)
  }

  /** Call it after a write that failed, because it may have been committed, and when the partition is read again. */
  doubt(): void {
    this.#doubts += 1
    this.#openAtEnd = undefined
  }

  /** The index has all records below this offset. */
  indexedBelow(offset: number): void {
    for (const [key, own] of this.#unindexed) {
      if (own >= offset) return
      this.#unindexed.delete(key)
    }
  }
}
