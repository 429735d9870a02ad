/** Counts the activity of each entity and shard for the balancer. An idle one has no entry. */
import { chargeTo, isLoopWatched, watchLoop } from '../../base/loop-time.js'

export interface Tally {
  /** The sum of handles opened, calls of `send`, and batches of messages that a shard has read. */
  calls: number
  records: number
  bytes: number
  /** The bytes of HTTP requests and responses, for the connections given to `track`. */
  httpBytes: number
  /** For how long the event loop ran its callbacks; 0 unless the loop was timed. */
  loopMs: number
}

export interface Connection {
  readonly bytesRead: number
  readonly bytesWritten: number
  readonly destroyed: boolean
}

export class Traffic {
  /** The open handles of all entities. */
  handles = 0
  #tallies = new Map<string, Tally>()
  readonly #connections = new Map<Connection, { entity: string; counted: number }>()
  #unwatch: (() => void) | undefined

  count(entity: string, records: number, bytes: number): void {
    const tally = this.#tallyOf(entity)
    tally.calls += 1
    tally.records += records
    tally.bytes += bytes
  }

  /** Counts the connection's bytes for the entity, until it closes or carries a request for another. */
  track(entity: string, connection: Connection): void {
    this.#countBytes(connection)
    this.#connections.set(connection, { entity, counted: this.#connections.get(connection)?.counted ?? 0 })
  }

  /** Says that the running callback, and whatever it starts, works for the entity. */
  workFor(entity: string): void {
    if (!isLoopWatched()) return
    chargeTo((ms) => {
      if (this.#unwatch !== undefined) this.#tallyOf(entity).loopMs += ms
    })
  }

  /** Runs the user's `start` so that an interval which it sets is known as the entity's, if the loop is timed later. */
  async starting<T>(entity: string, start: () => T | Promise<T>): Promise<T> {
    const unwatch = watchLoop()
    try {
      this.workFor(entity)
      return await start()
    } finally {
      unwatch()
    }
  }

  timeLoop(isTimed: boolean): void {
    if (isTimed) this.#unwatch ??= watchLoop()
    else {
      this.#unwatch?.()
      this.#unwatch = undefined
    }
  }

  /** Returns what was counted since the previous `take`, and resets the counts. */
  take(): ReadonlyMap<string, Readonly<Tally>> {
    for (const connection of this.#connections.keys()) {
      this.#countBytes(connection)
      if (connection.destroyed) this.#connections.delete(connection)
    }
    const tallies = this.#tallies
    this.#tallies = new Map()
    return tallies
  }

  #countBytes(connection: Connection): void {
    const tracked = this.#connections.get(connection)
    const bytes = connection.bytesRead + connection.bytesWritten
    if (tracked === undefined || !(bytes > tracked.counted)) return
    this.#tallyOf(tracked.entity).httpBytes += bytes - tracked.counted
    tracked.counted = bytes
  }

  #tallyOf(entity: string): Tally {
    let tally = this.#tallies.get(entity)
    if (tally === undefined) {
      tally = { calls: 0, records: 0, bytes: 0, httpBytes: 0, loopMs: 0 }
      this.#tallies.set(entity, tally)
    }
    return tally
  }
}
