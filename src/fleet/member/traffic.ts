/** Counts the activity of each entity and shard for the balancer. An idle one has no entry. */

export interface Tally {
  /** The sum of handles opened, calls of `send`, and batches of messages that a shard has read. */
  calls: number
  records: number
  bytes: number
}

export class Traffic {
  #tallies = new Map<string, Tally>()

  count(entity: string, records: number, bytes: number): void {
    const tally = this.#tallies.get(entity)
    if (tally === undefined) {
      this.#tallies.set(entity, { calls: 1, records, bytes })
      return
    }
    tally.calls += 1
    tally.records += records
    tally.bytes += bytes
  }

  /** Returns what was counted since the previous `take`, and resets the counts. */
  take(): ReadonlyMap<string, Readonly<Tally>> {
    const tallies = this.#tallies
    this.#tallies = new Map()
    return tallies
  }
}
