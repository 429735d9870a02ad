/**
 * Limits the request bodies that a member's handlers read at the same time. After a stall, thousands of requests can
 * arrive together, and each half-read body lies on the heap. A request that waits here leaves its body in the socket.
 */
import { whenAborted } from '../../base/linked-signal.js'
import { takeFirst } from '../../base/maps.js'
import type { Runtime, Timer } from '../../base/runtime.js'
import type { Stall } from '../../client/internals.js'
import { type HttpExchange, isOver, whenOver } from './exchange.js'

/** So small a body has usually left its socket with the headers, so a wait would save nothing. */
const smallBodyBytes = 8 * 1024
/** A larger body counts as this, because its handler probably streams it. So does a body of unknown length. */
const largestBodyBytes = 1024 * 1024
/** Then the request goes on without room, so that slow uploads cannot keep out all others. */
const longestWaitMs = 10_000
/** A garbage collection can make room too. */
const checkEveryMs = 250

export class BodyBudget {
  readonly #runtime: Runtime
  readonly #stall: Stall
  readonly #closing: AbortSignal
  readonly #waiting = new Set<() => void>()
  #bytes = 0
  #nextCheck: Timer | undefined

  constructor(runtime: Runtime, stall: Stall, closing: AbortSignal) {
    this.#runtime = runtime
    this.#stall = stall
    this.#closing = closing
  }

  /** Counts the body until it has been read. Returns a promise if the request must wait for room first. */
  enter(exchange: HttpExchange): Promise<void> | undefined {
    const { complete, headers } = exchange.request
    const bytes = Math.min(Number(headers['content-length']) || largestBodyBytes, largestBodyBytes)
    if (complete || bytes <= smallBodyBytes || isOver(exchange) || this.#closing.aborted) return undefined
    if (!this.#stall.isHeapFilledBy(this.#bytes)) return void this.#count(exchange, bytes)
    return new Promise((resolve) => {
      const endWait = (): void => {
        timer.cancel()
        unlink()
        this.#waiting.delete(admit)
        this.#checkLater()
        resolve()
      }
      const admit = (): void => {
        endWait()
        if (!isOver(exchange)) this.#count(exchange, bytes)
      }
      const timer = this.#runtime.setTimer(longestWaitMs, admit)
      const unlink = whenAborted(this.#closing, endWait)
      this.#waiting.add(admit)
      this.#checkLater()
      whenOver(exchange, endWait)
    })
  }

  #count(exchange: HttpExchange, bytes: number): void {
    let counted = bytes
    const free = (): void => {
      this.#bytes -= counted
      counted = 0
      this.#admitWaiting()
    }
    this.#bytes += counted
    exchange.request.once('end', free)
    whenOver(exchange, free)
  }

  #admitWaiting(): void {
    while (this.#waiting.size > 0 && !this.#stall.isHeapFilledBy(this.#bytes)) takeFirst(this.#waiting)?.()
  }

  #checkLater(): void {
    if (this.#waiting.size === 0) {
      this.#nextCheck?.cancel()
      this.#nextCheck = undefined
      return
    }
    this.#nextCheck ??= this.#runtime.setTimer(checkEveryMs, () => {
      this.#nextCheck = undefined
      this.#admitWaiting()
      this.#checkLater()
    })
  }
}
