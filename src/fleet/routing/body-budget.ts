/**
 * Limits the request bodies that a member's handlers read at the same time. After a stall, thousands of requests can
 * arrive together, and each half-read body lies on the heap. A request that waits here leaves its body in the socket.
 */
import { takeFirst } from '../../base/maps.js'
import type { Runtime } from '../../base/runtime.js'
import type { Stall } from '../../client/internals.js'
import { type HttpExchange, isOver, whenOver } from './exchange.js'

/** A larger body counts as this, because its handler probably streams it. So does a body of unknown length. */
const largestBodyBytes = 1024 * 1024
/** Then the request goes on without room, so that slow uploads cannot keep out all others. */
const longestWaitMs = 10_000

export class BodyBudget {
  readonly #runtime: Runtime
  readonly #stall: Stall
  readonly #waiting = new Set<() => void>()
  #bytes = 0

  constructor(runtime: Runtime, stall: Stall) {
    this.#runtime = runtime
    this.#stall = stall
  }

  /** Counts the body until it has been read. Returns a promise if the request must wait for room first. */
  enter(exchange: HttpExchange): Promise<void> | undefined {
    if (exchange.request.complete || isOver(exchange)) return undefined
    if (!this.#stall.isHeapFilledBy(this.#bytes)) return void this.#count(exchange)
    return new Promise((resolve) => {
      const endWait = (): void => {
        timer.cancel()
        this.#waiting.delete(admit)
        resolve()
      }
      const admit = (): void => {
        endWait()
        if (!isOver(exchange)) this.#count(exchange)
      }
      const timer = this.#runtime.setTimer(longestWaitMs, admit)
      this.#waiting.add(admit)
      whenOver(exchange, endWait)
    })
  }

  #count(exchange: HttpExchange): void {
    const { request } = exchange
    let bytes = Math.min(Number(request.headers['content-length'] ?? largestBodyBytes), largestBodyBytes)
    const free = (): void => {
      this.#bytes -= bytes
      bytes = 0
      while (this.#waiting.size > 0 && !this.#stall.isHeapFilledBy(this.#bytes)) takeFirst(this.#waiting)?.()
    }
    this.#bytes += bytes
    request.once('end', free)
    whenOver(exchange, free)
  }
}
