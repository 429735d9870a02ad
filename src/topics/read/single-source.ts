/**
 * Keeps a read from the earliest offset to one replica. Pure.
 *
 * A stale replica gives itself away only by a canary, which may lie behind its stale records. So a read that another
 * broker continues cannot judge what the first one gave.
 */

/** A rolling restart moves a leader about twice. Past this count the read goes on, or it might never end. */
const maxRestarts = 10

export class SingleSource {
  /** The broker that has sent all batches of the current attempt. Undefined before the first one. */
  #broker: number | undefined
  /** How many attempts were given up for a change of the broker. */
  #restarts = 0

  /** Call it when an attempt begins. */
  begin(): void {
    this.#broker = undefined
  }

  /** Call it for each response that has batches. Returns false if the read must begin again. */
  accepts(broker: number): boolean {
    this.#broker ??= broker
    if (broker === this.#broker || this.#restarts >= maxRestarts) return true
    this.#restarts += 1
    return false
  }
}
