/** Which broker a tailed partition is fetched from, and the state of the search for its leader. */
import type { PartitionLeader } from '../../kafka/requests/metadata.js'

export class LeaderLink {
  #leader: PartitionLeader | undefined
  /** The broker that has sent all batches from the offset `from` on. */
  #source: { readonly broker: number; readonly from: bigint } | undefined
  #isSearching = false
  #attempts = 0

  /** The broker whose Fetch requests include the partition. Undefined during a search. */
  get leader(): PartitionLeader | undefined {
    return this.#leader
  }

  /** How often the leader was looked up since the last good Fetch response. The backoff grows with it. */
  get attempts(): number {
    return this.#attempts
  }

  /** Drops the leader. Returns false if a search runs already, so that the caller starts no second one. */
  beginSearch(): boolean {
    this.#leader = undefined
    if (this.#isSearching) return false
    this.#isSearching = true
    return true
  }

  countAttempt(): void {
    this.#attempts += 1
  }

  resetAttempts(): void {
    this.#attempts = 0
  }

  /** Ends the search. The leader is asked for the batches from `position` on. */
  endSearch(leader: PartitionLeader, position: bigint): void {
    this.#leader = leader
    if (this.#source?.broker !== leader.node.id) this.#source = { broker: leader.node.id, from: position }
    this.#isSearching = false
  }

  /** Whether one broker has sent all batches from this offset on. */
  hasOneSourceFrom(offset: bigint): boolean {
    return offset >= (this.#source?.from ?? 0n)
  }

  /** Call it when the partition is read again from its earliest offset. */
  forgetSource(): void {
    this.#source = undefined
  }
}
