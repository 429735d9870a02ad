/**
 * Reads the queues of stuck entities in the background. Only a queue has the text of an error, or the reason of a hold.
 *
 * A queue costs a read of a whole partition. So one is read at a time, and again only when its error has another name
 * or code, or its attempts have doubled. A read that failed, as in an outage, is repeated after a pause.
 */

/** @typedef {import('./fleet-tables.js').Queue} Queue */

const againAfterMs = 10_000

export class StuckQueues {
  #fleet
  #closing = new AbortController()
  /**
   * By entity, the last queue, the failure for which it was read, and when, in ms of `performance.now()`.
   * @type {Map<string, { id: string, failure: string, queue: Queue, at: number }>}
   */
  #read = new Map()
  /** Set while a queue is being read. */
  #isReading = false

  /** @param {string} fleet */
  constructor(fleet) {
    this.#fleet = fleet
  }

  close() {
    this.#closing.abort()
  }

  /**
   * Undefined until the queue has been read.
   * @param {import('./model.js').StuckMessage} stuck
   */
  of({ entity, id, attempts, error, reason }) {
    const failure = JSON.stringify([id, error, reason, Math.floor(Math.log2(attempts))])
    const last = this.#read.get(entity)
    const isDue = last !== undefined && 'problem' in last.queue && performance.now() - last.at > againAfterMs
    if ((last?.failure !== failure || isDue) && !this.#isReading) {
      this.#isReading = true
      void this.#ask(entity).then((queue) => {
        this.#read.set(entity, { id, failure, queue, at: performance.now() })
        this.#isReading = false
      })
    }
    return last?.id === id ? last.queue : undefined
  }

  /**
   * @param {string} entity
   * @returns {Promise<Queue>}
   */
  async #ask(entity) {
    try {
      const query = new URLSearchParams({ fleet: this.#fleet, entity })
      const response = await fetch(`/api/fleet/messages?${query}`, { signal: this.#closing.signal })
      const body = await response.json()
      return response.ok ? { ...body, readAt: Date.now() } : { problem: body.error }
    } catch (error) {
      return { problem: error instanceof Error ? error.message : String(error) }
    }
  }
}
