/**
 * Lets many callers share a few requests.
 *
 * A caller never joins a request in flight, because its response may be older than the call. It joins the next one.
 */
import type { Runtime } from '../../base/runtime.js'
import { type Deadline, type Waiting, waitWithin } from './deadline.js'
import { OperatingFailure } from './failures.js'

/** With two, a request to a broker that has just died does not hold up the one to its successor. */
const maxInFlight = 2
/** More would delay other requests on the channel. */
export const maxItemsAtOnce = 500

/** Sends one request for the items. A shared request has no deadline of a caller, so it must limit its own time. */
type Send<Item, Result> = (items: readonly Item[], deadline: Deadline) => Promise<Result>

export class SharedRequests<Result, Item = void> {
  readonly #runtime: Runtime
  readonly #send: Send<Item, Result>
  readonly #waiting = new Map<Waiting<Result>, Item>()
  #inFlight = 0

  constructor(runtime: Runtime, send: Send<Item, Result>) {
    this.#runtime = runtime
    this.#send = send
  }

  /** Sends in this tick if few requests are in flight. @throws what the request threw; else as `withinTime`. */
  async ask(deadline: Deadline, item: Item): Promise<Result> {
    if (this.#inFlight < maxInFlight) return await this.#run([item], deadline)
    const wait = waitWithin<Result>(this.#runtime, deadline, () => new OperatingFailure('the request timed out'))
    this.#waiting.set(wait, item)
    return await wait.ended.finally(() => this.#waiting.delete(wait))
  }

  async #run(items: readonly Item[], deadline: Deadline): Promise<Result> {
    this.#inFlight += 1
    try {
      return await this.#send(items, deadline)
    } finally {
      this.#inFlight -= 1
      this.#sendNext()
    }
  }

  #sendNext(): void {
    const waits: Waiting<Result>[] = []
    const items = new Set<Item>()
    for (const [wait, item] of this.#waiting) {
      if (items.size === maxItemsAtOnce) break
      waits.push(wait)
      items.add(item)
      this.#waiting.delete(wait)
    }
    if (waits.length === 0) return
    const response = this.#run([...items], { expiresAt: Number.POSITIVE_INFINITY })
    for (const { resolve, reject } of waits) response.then(resolve, reject)
  }
}
