/**
 * Decides how far to read a compacted log so that no key is missed. Pure.
 *
 * A *hole* is an offset whose record the cleaner has removed. The newer record of that key may lie behind the end that
 * the reader asked for, but it lies below the last stable offset of the response that showed the hole. So the reader
 * has every key once it has reached that offset without meeting a later hole.
 */

export class HoleChase {
  readonly #maxExtensions: number
  /** The offset below which the newer record of each hole lies. */
  #needed = 0n
  #extensions = 0
  #hasBegun = false
  #hasLateHole = false
  #isOvertaken = false

  /**
   * The end moves on at most `maxExtensions` times. Without a limit, a cleaner that keeps overtaking the reader holds
   * it.
   */
  constructor(maxExtensions = 4) {
    this.#maxExtensions = maxExtensions
  }

  /** The chase was given up, so a key that was rewritten meanwhile may be missing or old. */
  get isOvertaken(): boolean {
    return this.#isOvertaken
  }

  /** A hole came after the first response, so it may be the tombstone of a key that an earlier response gave. */
  get hasLateHole(): boolean {
    return this.#hasLateHole
  }

  trackHole(lastStableOffset: bigint): void {
    if (lastStableOffset > this.#needed) this.#needed = lastStableOffset
    this.#hasLateHole ||= this.#hasBegun
  }

  /** Retention removes old records as the cleaner does, while their keys may have newer ones. */
  trackJump(logEnd: bigint): void {
    this.#needed = logEnd
  }

  /** The end of a reader that has fetched up to `offset`, and meant to stop at `end`. */
  endAt(offset: bigint, end: bigint): bigint {
    this.#hasBegun = true
    if (offset < end || this.#needed <= end) return end
    if (offset >= this.#needed || this.#extensions++ < this.#maxExtensions) return this.#needed
    this.#isOvertaken = true
    // The rest of the last response is kept, because the cleaner merges segments and so it mostly has the newer
    // records.
    return offset
  }
}
